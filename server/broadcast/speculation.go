package broadcast

// Speculating holds back a partition's changes while they are uncommitted. A client that was told
// earlier could read the old value from a follower with a read lease, and would never be told again.
//
// For the same reason, a subscriber that arrives during the hold must learn of the changes that were
// not recorded before it came. It is sent a gap, which makes its clients forget the partition.
func (b *Broker) Speculating(p int, open bool) {
	h := &b.parts[p]
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.holding = open; open {
		h.gains = b.gains.Load()
		return
	}
	idle := h.pending.isEmpty()
	switch {
	case h.term == 0:
	case h.held.lost || h.gains != b.gains.Load() || len(h.pending.bytes) > maxPending:
		h.number++
		h.pending.reset(true)
	case h.held.n > 0:
		h.number += h.held.n
		h.pending.bytes, h.pending.n = append(h.pending.bytes, h.held.bytes...), h.pending.n+h.held.n
		h.pending.sealed = true
	}
	h.held.reset(false)
	if idle && !h.pending.isEmpty() {
		b.sendSoon(p)
	}
}
