package replicas

import (
	"time"

	"github.com/cachedserver/cached/cluster/internal/status"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
)

// FillAccount sets the fields of an account that describe the node's replicas.
func (h *Host) FillAccount(a *status.Account) {
	var led []int
	h.each(func(r *replica) {
		if r.group.Readable() {
			a.Led, led = append(a.Led, r.account()), append(led, r.p)
		} else if leader, _ := r.group.Leader(); leader == "" {
			a.LogEnds = append(a.LogEnds, r.reportLeaderless())
		}
	})
	a.Copies, a.Room, a.Disk = h.copies(), h.reportRoom(led), h.Space()
	for _, r := range h.reportRecoverable(h.metadata.Meta()) {
		if r.Withheld {
			a.Withheld = append(a.Withheld, r.Partition)
		} else if r.Index == 0 {
			a.Unreadable = append(a.Unreadable, r.Partition)
		}
	}
}

func (r *replica) account() status.GroupAccount {
	g := status.GroupAccount{Partition: r.p, Epoch: r.epoch, Term: r.group.Term(), Index: r.group.Applied()}
	if size := r.host.options.Size; size != nil {
		g.Bytes, g.Keys = size(r.p)
	}
	if evictions := r.host.options.Evictions; evictions != nil {
		g.Evicted = evictions(r.p)
	}
	for _, p := range r.group.Progress() {
		_, generation := wire.ServerOf(p.ID)
		g.Others = append(g.Others, status.PeerAccount{Generation: generation, Lag: p.Lag, CaughtUp: p.CaughtUp, Filling: p.Filling, Filled: p.Filled, Waits: p.Waits})
	}
	return g
}

// Behind is how far a node's copies are behind the leaders here.
type Behind struct {
	Entries uint64        // of all their logs together
	Silent  time.Duration // since the copy answered that has not for longest; below 0: not yet in this term
}

// Replication is how many entries this node's copies have applied, of all partitions
// together, and what other nodes' copies lack of those that are led here.
func (h *Host) Replication() (applied uint64, behind map[meta.NodeID]Behind) {
	behind = map[meta.NodeID]Behind{}
	h.each(func(r *replica) {
		applied += r.group.Applied()
		if !r.group.Readable() {
			return
		}
		for _, p := range r.group.Progress() {
			node, _ := wire.ServerOf(p.ID)
			b := behind[node]
			b.Entries += p.Lag
			if p.Contact < 0 || b.Silent >= 0 && p.Contact > b.Silent {
				b.Silent = p.Contact
			}
			behind[node] = b
		}
	})
	return applied, behind
}

// Totals summarizes the open replicas of a node.
type Totals struct {
	Replicas, Led int
	Lag           uint64 // entries, of the follower that is furthest behind a leader here
	Behind        int    // followers of the leaders here that are not caught up
}

// Totals counts the open replicas and the followers of those that lead.
func (h *Host) Totals() (t Totals) {
	h.each(t.add)
	return t
}

func (t *Totals) add(r *replica) {
	t.Replicas++
	if !r.group.Readable() {
		return
	}
	t.Led++
	for _, p := range r.group.Progress() {
		t.Lag = max(t.Lag, p.Lag)
		if !p.CaughtUp {
			t.Behind++
		}
	}
}

// FuturePartitions returns how far ahead of this node's time its replicas are, if they are.
func (h *Host) FuturePartitions() map[int]time.Duration {
	if h.options.TimeAhead == nil || !h.options.Clock.Status().Settled {
		return nil
	}
	var future map[int]time.Duration
	h.each(func(r *replica) {
		if ahead := h.options.TimeAhead(r.p); ahead > 0 {
			if future == nil {
				future = map[int]time.Duration{}
			}
			future[r.p] = ahead
		}
	})
	return future
}
