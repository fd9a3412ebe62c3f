package localread

import (
	"sync"
	"sync/atomic"
	"time"
)

// A lease holder forwards the reads of a marked key until it learns that the entry is committed. The commit index
// normally arrives with a later entry, so a hot key that is the only one to change would be marked almost always.
// The holder therefore asks for the commit index, with a read that it forwards anyway.

// minStall is how long marks must refuse reads, without a new entry, before the holder asks. The leader's message costs
// as much as a forwarded read, and is wasted if the key is rarely read or the next entry is about to mark it again.
const minStall = 500 * time.Microsecond

// commitStall tracks the reads that marks have refused since the last entry.
type commitStall struct {
	due atomic.Bool // the next forwarded read asks for the commit index

	mu    sync.Mutex
	index uint64        // guarded by mu; the last entry with marks
	since time.Duration // guarded by mu; when the first read was refused
}

// noteRefusal records a read that a mark has refused while the marks ended at index.
func (s *commitStall) noteRefusal(index uint64, now time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if index != s.index {
		s.index, s.since = index, now
	}
	s.due.Store(now-s.since >= minStall)
}

// WantsCommitIndex reports whether a read that is being forwarded to the leader of p should ask for its commit index.
func (r *Reader) WantsCommitIndex(p int) bool {
	t := r.sources[p].pending.Load()
	return t != nil && t.stall.due.Load() && t.stall.due.Swap(false)
}
