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

// turn is the next number of a transaction; 0: there is none now.
func (n *sequencer) turn() uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	var b batch
	if !n.number(&b) {
		return 0
	}
	return transactionSeq | b.Seq
}

// release takes a number back, and returns a batch that has got one now.
func (n *sequencer) release(seq uint64) (next []*batch) {
	n.mu.Lock()
	defer n.mu.Unlock()
	i := seq % replyCacheSize
	n.busy[i/64] &^= 1 << (i % 64)
	for len(n.waiting) > 0 && n.number(n.waiting[0]) {
		next = append(next, n.waiting[0])
		n.waiting = n.waiting[1:]
	}
	return next
}

// overdue tells whether a batch has waited for a number past its deadline. They come in
// the order of their deadlines.
func (n *sequencer) overdue(now int64) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.waiting) > 0 && n.waiting[0].deadline <= now
}

// takeOverdue returns those that have; they get none.
func (n *sequencer) takeOverdue(now int64) (list []*batch) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for len(n.waiting) > 0 && n.waiting[0].deadline <= now {
		list = append(list, n.waiting[0])
		n.waiting = n.waiting[1:]
	}
	return list
}
