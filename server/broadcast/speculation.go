package broadcast

import "slices"

// A partition's changes are held back while they are uncommitted. A client that was told earlier could
// read the old value from a follower with a read lease, and would never be told again.
//
// For the same reason, a subscriber that arrives during a speculation must learn of the changes that
// were not recorded before it came. It is sent a gap, which makes its clients forget the partition.

// heldChanges is the state of a partition's speculation.
type heldChanges struct {
	open    bool
	gains   uint64       // Broker.gains when it began
	runs    []changeList // of the runs in flight, oldest first
	current changeList
}

// BeginSpeculation starts holding back the changes of a partition.
func (b *Broker) BeginSpeculation(p int) {
	h := &b.parts[p]
	h.mu.Lock()
	defer h.mu.Unlock()
	h.held.open, h.held.gains = true, b.gains.Load()
}

// EndRun assigns the changes since the last call to one log entry.
func (b *Broker) EndRun(p int) {
	h := &b.parts[p]
	h.mu.Lock()
	defer h.mu.Unlock()
	h.held.runs, h.held.current = append(h.held.runs, h.held.current), changeList{}
}

// CommitRun publishes the changes of the oldest run.
func (b *Broker) CommitRun(p int) {
	h := &b.parts[p]
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.held.runs) > 0 {
		h.release(b, p, &h.held.runs[0])
		h.held.runs = slices.Delete(h.held.runs, 0, 1)
	}
}

// EndSpeculation publishes all remaining changes. It is harmless if they were rolled back.
func (b *Broker) EndSpeculation(p int) {
	h := &b.parts[p]
	h.mu.Lock()
	defer h.mu.Unlock()
	for i := range h.held.runs {
		h.release(b, p, &h.held.runs[i])
	}
	h.release(b, p, &h.held.current)
	h.held = heldChanges{runs: slices.Delete(h.held.runs, 0, len(h.held.runs))}
}

// release numbers held changes and queues them. It must be called with mu held.
func (h *publisher) release(b *Broker, p int, c *changeList) {
	idle := h.pending.isEmpty()
	switch {
	case h.term == 0:
	case c.lost || h.held.gains != b.gains.Load() || len(h.pending.bytes) > maxPending:
		h.number++
		h.pending.reset(true)
	case c.n > 0:
		h.number += c.n
		h.pending.bytes, h.pending.n = append(h.pending.bytes, c.bytes...), h.pending.n+c.n
		h.pending.sealed = true
	}
	if idle && !h.pending.isEmpty() {
		b.sendSoon(p)
	}
}
