package shard

import (
	"slices"
	"sync"
	"time"
)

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

// await returns the next number of a transaction, in order of arrival. After each timeout, it returns 0
// unless keepWaiting is true. It also returns 0 when quit is closed. The caller must return any other number with pass.
func (n *sequencer) await(timeout time.Duration, keepWaiting func() bool, quit <-chan struct{}) uint64 {
	var b batch
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.waiting) == 0 && n.number(&b) {
		return b.Seq
	}
	numbered := make(chan struct{})
	waiter := &batch{done: func(*batch, error) { close(numbered) }}
	n.waiting = append(n.waiting, waiter)
	n.mu.Unlock()
	for again := true; again; {
		again = false
		select {
		case <-numbered:
		case <-quit:
		case <-time.After(timeout):
			again = keepWaiting()
		}
	}
	if n.mu.Lock(); waiter.Seq == 0 {
		n.waiting = slices.DeleteFunc(n.waiting, func(other *batch) bool { return other == waiter })
	}
	return waiter.Seq
}

// pass releases a number from await, and wakes the transactions that get one as a result.
func (n *sequencer) pass(seq uint64) {
	for _, b := range n.release(seq) {
		b.done(b, nil)
	}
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
		n.waiting[0], n.waiting = nil, n.waiting[1:]
	}
	return list
}
