package route

import (
	"bytes"
	"slices"
	"sync"

	"github.com/cachedserver/cached/server/shard/replica"
)

// Equal reads that wait for reply turns run once, when the first turn starts, and share the answer. That is
// linearizable, because the read is sent after all of them have arrived and before any of them is answered.

// readKey is equal for batches that have the same answer. The zero value stands for a read that cannot be shared.
type readKey struct {
	partition, db, flags int
	body                 string
}

// maxSharedRead limits the commands that a readKey copies.
const maxSharedRead = 4 << 10

// deferredRead is an inflight that waits for a reply turn.
type deferredRead struct {
	calls *inflight
	key   readKey
	taken bool // its wait is over; guarded by deferredReads.mu
}

// deferredReads groups the waiting reads of a node.
type deferredReads struct {
	mu     sync.Mutex // a leaf lock
	groups map[readKey]map[*deferredRead]struct{}
}

// readKey returns the key of deferred calls. A split read has none, because its parts are checked together.
func (f *inflight) readKey() readKey {
	b := f.batches[0]
	if len(f.batches) > 1 || hasWrites(b) || wantsCheck(b) || len(b.Body) > maxSharedRead {
		return readKey{}
	}
	for args := range b.Commands() {
		if cmd, err := f.router.host.Table.Resolve(args); err != nil || slices.Contains(cmd.Tips, "nondeterministic_output") {
			return readKey{}
		}
	}
	return readKey{b.Partition, b.DB, int(b.Flags), string(b.Body)}
}

// add lets an equal read take r along, unless the wait of r is over.
func (d *deferredReads) add(r *deferredRead) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if r.taken || r.key == (readKey{}) {
		return
	}
	if d.groups[r.key] == nil {
		d.groups[r.key] = map[*deferredRead]struct{}{}
	}
	d.groups[r.key][r] = struct{}{}
}

// take ends the wait of r. If r has a turn, the equal reads become its sharers. take returns false if another
// read has taken r along, and r.calls must then not be used.
func (d *deferredReads) take(r *deferredRead, hasTurn bool) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if r.taken {
		return false
	}
	r.taken = true
	group := d.groups[r.key]
	if delete(group, r); hasTurn {
		for other := range group {
			other.taken, r.calls.sharers = true, append(r.calls.sharers, other.calls)
		}
	}
	if hasTurn || len(group) == 0 {
		delete(d.groups, r.key)
	}
	return true
}

// completeWithSharers completes f, and the reads that share its answer.
func (f *inflight) completeWithSharers() {
	if len(f.sharers) > 0 {
		answer := f.batches[0].Answer
		if !f.batches[0].donatesAnswer() {
			answer = bytes.Clone(answer)
		}
		for _, other := range f.sharers {
			if b := other.batches[0]; len(answer) > replica.MaxKeptBuffer {
				b.SharedAnswer = answer
			} else {
				b.Answer = bytes.Clone(answer)
			}
			other.notify()
		}
		f.sharers = nil
	}
	f.notify()
}
