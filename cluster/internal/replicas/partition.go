package replicas

import "github.com/cachedserver/cached/cluster/internal/wire"

// Propose hands an entry to the partition's group. done is called once, from
// any goroutine, and must be quick: nil means committed and applied here;
// ErrNotLeader and ErrBusy surely not logged; ErrUnknown that it may be
// committed later. The entry belongs to the cluster from now on, unless done gets ErrBusy,
// before Propose returns: then the Machine's method Room(p), if it has one, is called when
// entries are taken again. The caller keeps its own reference to an entry from bufpool.
func (h *Host) Propose(p int, entry []byte, done func(error)) {
	r := h.replicaOf(p)
	if r == nil {
		done(wire.ErrNotLeader)
		return
	}
	if err := r.group.Propose(entry, func(err error) { done(wire.Outcome(err)) }); err != nil {
		done(wire.Outcome(err))
	}
}

// Readable says whether this node leads p and has applied its term's first
// entry: read, then ask LeaseHolds.
func (h *Host) Readable(p int) bool {
	r := h.replicaOf(p)
	return r != nil && r.group.Readable()
}

// LeaseHolds says, after a read, whether no other leader can have acknowledged
// a write of p before the read ended.
func (h *Host) LeaseHolds(p int) bool {
	r := h.replicaOf(p)
	return r != nil && r.group.LeaseHolds()
}

// Leads is the term in which this node leads p and may read; 0: it does not.
func (h *Host) Leads(p int) uint64 {
	r := h.replicaOf(p)
	if r == nil {
		return 0
	}
	return r.group.Leads()
}

// Term is the term of p's group as this node knows it, 0 where it has no replica.
func (h *Host) Term(p int) uint64 {
	r := h.replicaOf(p)
	if r == nil {
		return 0
	}
	return r.group.Term()
}

// Epoch is that of this node's replica of p, 0 where it has none.
func (h *Host) Epoch(p int) uint64 {
	r := h.replicaOf(p)
	if r == nil {
		return 0
	}
	return r.epoch
}

// Applied is the index of the last entry that this node's Machine has seen of p.
func (h *Host) Applied(p int) uint64 {
	r := h.replicaOf(p)
	if r == nil || r.mayBeOutdated() || !r.permitted() { // clients must not read the values of a previous run or epoch
		return 0
	}
	return r.group.Applied()
}

// Barrier calls done with nil once a majority has confirmed, after the call,
// that this node leads p: a read that begins then is linearizable.
func (h *Host) Barrier(p int, done func(error)) {
	r := h.replicaOf(p)
	if r == nil {
		done(wire.ErrNotLeader)
		return
	}
	r.group.Barrier(func(err error) { done(wire.Outcome(err)) })
}

// Broken tells that the Machine's state of p is not what the log says: the
// replica answers nobody any more and is rebuilt under a new generation.
func (h *Host) Broken(p int, why error) {
	if r := h.replicaOf(p); r != nil {
		r.group.Break(why)
	}
}
