package replica

import (
	"sync"

	"github.com/cachedserver/cached/internal/bufpool"
)

// A proposal holds a reference to its entry while it is in flight, and a speculation holds one until it ends.
// cluster/BUFFERS.md lists all owners.

// retire releases the entry of a proposal that has left inflight. The goroutine that works on the queue reads entries
// without mu, so the release waits for its next step. It must be called with mu held.
func (r *Replica) retire(pr *proposal) {
	if r.working {
		r.retired = append(r.retired, pr.entry)
	} else {
		bufpool.Release(pr.entry)
	}
}

// retain keeps an entry until the speculation ends. It must be called with applyMu held.
func (s *speculation) retain(entry []byte) {
	if cap(entry) >= bufpool.Smallest {
		bufpool.Retain(entry)
		s.retained = append(s.retained, entry)
	}
}

// replyMaps holds empty uncommittedReplies.
var replyMaps = sync.Pool{New: func() any { return uncommittedReplies{} }}

// maxRecycledReplies limits the cost of clearing a recycled map, which never shrinks.
const maxRecycledReplies = 512

// releaseEntries is called with applyMu held when a speculation is dropped.
func (r *Replica) releaseEntries(s *speculation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s.open { // a run has yielded, and will still look up replies
		s.detachEntries()
	} else if s.replies != nil && len(s.replies) <= maxRecycledReplies {
		clear(s.replies)
		replyMaps.Put(s.replies)
		s.replies = nil
	}
	releaseAll(&s.retained)
}

func (s *speculation) detachEntries() {
	for _, entry := range s.retained {
		bufpool.Detach(entry)
	}
	s.retained = nil
}

// releaseAll releases the buffers of a list, and empties it.
func releaseAll(list *[][]byte) {
	for _, b := range *list {
		bufpool.Release(b)
	}
	clear(*list)
	*list = (*list)[:0]
}

// newEffects returns a buffer for the effects of a run, which usually repeat the arguments of its requests.
func newEffects(requests []*Request) []byte {
	size := int64(bufpool.Smallest)
	for _, b := range requests {
		size += b.needs() - b.growth
	}
	if size > bufpool.Largest {
		return nil
	}
	return bufpool.Get(int(size))
}
