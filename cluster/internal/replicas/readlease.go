package replicas

import (
	"time"

	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/meta"
)

// ReadLease lets a follower serve linearizable reads. See cluster/group/READS.md.
type ReadLease = group.ReadLease

// LogObserver is a Machine that sees entries before they are committed. Only such a Machine can use read leases.
type LogObserver interface {
	// Stored is called for each entry that a local replica adds to its log, before the entry is acknowledged.
	Stored(p int, index uint64, entry []byte)
}

func (r *replica) stored(index uint64, entry []byte) {
	if m, ok := r.host.options.Machine.(LogObserver); ok {
		m.Stored(r.p, index, entry)
	}
}

// GrantReadLease grants or extends the lease of a follower of p that is in the given epoch and term.
// Before it starts a new lease, it calls fresh, which may refuse and must not block.
func (h *Host) GrantReadLease(p int, to meta.NodeID, epoch, term uint64, fresh func() bool) (ReadLease, bool) {
	r := h.replicaOf(p)
	if r == nil || r.epoch != epoch {
		return ReadLease{}, false
	}
	return r.group.GrantReadLease(to, term, fresh)
}

// AnnounceTo sends the commit index of p to a node that holds a read lease, unless the node already has it.
func (h *Host) AnnounceTo(p int, to meta.NodeID) {
	if r := h.replicaOf(p); r != nil {
		r.group.AnnounceTo(to)
	}
}

// HasReadLeases reports whether a follower may be serving reads of p under a lease from this node.
func (h *Host) HasReadLeases(p int) bool {
	r := h.replicaOf(p)
	return r != nil && r.group.HasReadLeases()
}

// WithoutReadLeases waits until all leases that this node has granted have ended, and grants none while f runs.
func (h *Host) WithoutReadLeases(f func()) {
	var longest time.Duration
	var resumes []func()
	h.each(func(r *replica) {
		wait, resume := r.group.RevokeReadLeases()
		longest, resumes = max(longest, wait), append(resumes, resume)
	})
	time.Sleep(longest)
	f()
	for _, resume := range resumes {
		resume()
	}
}
