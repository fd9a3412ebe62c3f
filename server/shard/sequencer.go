package shard

import "sync"

// sequencer gives the batches that go from this node to a partition their numbers. No
// two that are in flight are replyCacheSize or more apart: who would be first is to wait.
type sequencer struct {
	mu      sync.Mutex
	last    uint64                      // guarded by mu
	busy    [replyCacheSize / 64]uint64 // guarded by mu; numbers in flight, modulo replyCacheSize
	waiting []*batch                    // guarded by mu
}

// next numbers a batch; false: it will be sent by whoever makes room.
func (n *sequencer) next(b *batch) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.waiting) > 0 || !n.number(b) {
		n.waiting = append(n.waiting, b)
		return false
	}
	return true
}

func (n *sequencer) number(b *batch) bool {
	i := (n.last + 1) % replyCacheSize
	if n.busy[i/64]>>(i%64)&1 != 0 {
		return false
	}
	n.last++
	n.busy[i/64] |= 1 << (i % 64)
	b.Seq = n.last
	return true
}

// release takes a number back, and returns a batch that has got one now.
func (n *sequencer) release(seq uint64) (next []*batch) {
	n.mu.Lock()
	defer n.mu.Unlock()
	i := seq % replyCacheSize
	n.busy[i/64] &^= 1 << (i % 64)
	for len(n.waiting) > 0 && n.number(n.waiting[0]) {
		next = append(next, n.waiting[0])
		n.waiting[0], n.waiting = nil, n.waiting[1:]
	}
	return next
}

// takeOverdue removes the batches that have waited for a number past their deadlines, which are in order.
func (n *sequencer) takeOverdue(now int64) (list []*batch) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for len(n.waiting) > 0 && n.waiting[0].deadline <= now {
		list = append(list, n.waiting[0])
		n.waiting[0], n.waiting = nil, n.waiting[1:]
	}
	return list
}
