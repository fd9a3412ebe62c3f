package pubsub

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/protocol/pack"
)

const (
	// StaleAfter is how long a node's subscribers are counted after its last update. By then, a node that is
	// cut off has disconnected its subscribers.
	StaleAfter = 4 * time.Second
	// forgetAfter is how long stale counts are kept, so that a short stall needs no new snapshot.
	forgetAfter = 10 * time.Second
)

// remotes holds the subscriber counts that other nodes have reported.
type remotes struct {
	mu    sync.Mutex
	nodes map[string]*remote       // guarded by mu
	live  atomic.Pointer[[]*table] // the tables that count; written under mu
}

// remote is the receiving end of one node's stream. remotes.mu guards its fields.
type remote struct {
	seq      uint64
	current  *table // nil before the first complete snapshot
	snapshot *table // nil unless a snapshot is arriving
	updated  time.Time
	stale    bool
	expiry   *time.Timer
}

// ApplyReport applies an update that a node's Report has sent. It returns false if the update is
// malformed or out of sequence; the sender then starts again with a snapshot.
func (h *Hub) ApplyReport(node string, update []byte) bool {
	u := pack.Reader{Rest: update}
	flags, seq := u.Byte(), u.Uvarint()
	rs := &h.remotes
	rs.mu.Lock()
	defer rs.mu.Unlock()
	r := rs.nodes[node]
	switch {
	case u.Bad:
		return false
	case flags&snapshotBegins != 0:
		r = h.beginSnapshot(node)
	case r == nil || seq != r.seq+1:
		return false
	}
	target := r.snapshot
	if target == nil {
		target = r.current
	}
	before := target.memory()
	ok := target.apply(&u)
	h.o.ChargeRemote(target.memory() - before)
	if !ok {
		return false
	}
	if flags&snapshotComplete != 0 && r.snapshot != nil {
		h.o.ChargeRemote(-r.current.memory())
		r.current, r.snapshot = r.snapshot, nil
	}
	r.seq, r.updated, r.stale = seq, time.Now(), false
	r.expiry.Reset(StaleAfter)
	rs.refresh()
	return true
}

// Completes reports whether the counts of a node are complete after an update that ApplyReport has accepted.
func Completes(update []byte) bool { return update[0]&snapshotComplete != 0 }

// beginSnapshot gives a node an empty table to fill. The caller holds remotes.mu.
func (h *Hub) beginSnapshot(node string) *remote {
	r := h.remotes.nodes[node]
	if r == nil {
		r = &remote{expiry: time.AfterFunc(StaleAfter, func() { h.expire(node) })}
		h.remotes.nodes[node] = r
	}
	if r.stale { // the counts may be those of a process that has died
		h.o.ChargeRemote(-r.current.memory())
		r.current = nil
	}
	h.o.ChargeRemote(-r.snapshot.memory())
	r.snapshot = new(table)
	return r
}

// expire stops counting the subscribers of a node that sends no updates, and later frees its tables.
func (h *Hub) expire(node string) {
	rs := &h.remotes
	rs.mu.Lock()
	defer rs.mu.Unlock()
	r := rs.nodes[node]
	if r == nil {
		return
	}
	switch age := time.Since(r.updated); {
	case age >= forgetAfter:
		h.o.ChargeRemote(-r.current.memory() - r.snapshot.memory())
		delete(rs.nodes, node)
	case age >= StaleAfter:
		r.stale = true
		r.expiry.Reset(forgetAfter - age)
	}
	rs.refresh()
}

// Forget stops counting the subscribers of a node that has shut down.
func (h *Hub) Forget(node string) {
	rs := &h.remotes
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if r := rs.nodes[node]; r != nil {
		r.stale = true
		rs.refresh()
	}
}

// refresh rebuilds live. The caller holds mu.
func (rs *remotes) refresh() {
	var live []*table
	for _, r := range rs.nodes { // order: counts are summed
		if !r.stale && r.current.memory() > 0 {
			live = append(live, r.current)
		}
	}
	rs.live.Store(&live)
}

func (rs *remotes) tables() []*table {
	if live := rs.live.Load(); live != nil {
		return *live
	}
	return nil
}
