package cluster

import (
	"encoding/json"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/meta"
)

// nodeLease limits how long a node with Options.ResetOnLoss runs its replicas without the metadata
// group. See ARBITRATION.md.
type nodeLease struct {
	renewed atomic.Int64 // when the last applied renewal was proposed, on the clock Node.Now
	until   atomic.Int64 // on the same clock; 0 until the first renewal is proposed
}

// resetPeriod returns how long a partition has no majority before it is reset, or 0 if it is never
// reset. The minimum lets a lease outlast an election of the metadata group.
func (p *process) resetPeriod() time.Duration {
	if !p.options.ResetOnLoss {
		return 0
	}
	return max(p.options.DeadAfter, 10*p.options.Heartbeat)
}

func (h *replicaHost) holdsLease() bool {
	until := h.lease.until.Load()
	return until == 0 || int64(h.proc.Now()) < until
}

// permitted reports whether the replica may run: it is not isolated, and it is certain that its partition
// has not been reset. It reads the lease before the epoch, because a renewal is visible only after the
// metadata that precedes it.
func (r *replica) permitted() bool {
	h := r.host
	return !r.isolated.Load() && (!h.options.ResetOnLoss || h.holdsLease() && h.metadata.Meta().Partitions[r.p].Epoch == r.epoch)
}

// leaseLoop renews the lease until the node stops.
func (h *replicaHost) leaseLoop() {
	for held := true; h.proc.Context().Err() == nil; {
		s := h.metadata.Meta()
		self := s.Nodes[h.me.Node]
		if self == nil || self.Incarnation != h.me.Incarnation || s.Feature < meta.FeatureRelease6 {
			h.proc.sleepOrStop(reportSoon)
			continue
		}
		if self.Lease.Renewal == 0 || h.proc.Now()-time.Duration(h.lease.renewed.Load()) >= h.proc.resetPeriod()/10 {
			h.renewLease(self.Lease.Renewal != 0 && s.Feature >= meta.FeatureRelease7)
		}
		holds := h.holdsLease()
		if held && !holds {
			h.log.Warn("this node cannot reach a majority of the cluster and has stopped serving its partitions. Restore the connection soon, or their keys may be discarded (partition-loss-policy is 'reset')")
		}
		held = holds
		h.proc.sleepOrStop(h.options.Heartbeat)
	}
}

// renewLease starts a renewal without waiting for it, because the metadata leader may hang. An extension
// needs no disk. The metadata log is used only for the first lease and after a lease has expired.
func (h *replicaHost) renewLease(extend bool) {
	now, period := h.proc.Now(), h.proc.resetPeriod()
	until := int64(now + period/10*7)
	h.lease.until.CompareAndSwap(0, until) // the promise binds even if the reply is lost
	done := func(err error) {
		if err == nil && until >= h.lease.until.Load() { // a race between replies can only shorten the lease
			h.lease.renewed.Store(int64(now))
			h.lease.until.Store(until)
		}
	}
	commit := func() {
		h.metadata.ProposeMeta(meta.Command{Kind: meta.RenewLease, ID: h.me.Node, Generation: h.me.Incarnation, Period: period}, done)
	}
	if !extend {
		commit()
		return
	}
	h.requestExtension(func(e extension) {
		if !e.Granted {
			commit()
		} else if h.metadata.Meta().Resets >= e.Resets {
			done(nil)
		}
	})
}

// extension is the metadata leader's reply to a request to extend a lease.
type extension struct {
	Granted bool `json:"granted"`
	Resets  int  `json:"resets"` // the node must have applied this many resets before it uses the lease
}

// requestExtension calls done if the metadata leader replies.
func (h *replicaHost) requestExtension(done func(extension)) {
	switch leader := h.metadata.leader(); leader {
	case "":
	case h.me.Node:
		h.hooks.ExtendLease(h.me.Node, h.me.Incarnation, func(e extension, err error) {
			if err == nil {
				done(e)
			}
		})
	default:
		h.proc.Bus().CallAsync(leader, kindExtendLease, nil, 0, func(b []byte, err error) {
			var e extension
			if err == nil && json.Unmarshal(b, &e) == nil {
				done(e)
			}
		})
	}
}

func (c *controller) serveExtendLease(r bus.Request) {
	c.extendLease(r.From, r.Peer.Incarnation, func(e extension, err error) {
		if err != nil {
			r.Refuse("this node does not lead the metadata group")
			return
		}
		r.Reply(encode(e))
	})
}

// extendLease restarts the controller's wait for a lease. The barrier proves that no later leader had
// started its own wait when the request was sent.
func (c *controller) extendLease(id NodeID, incarnation uint64, done func(extension, error)) {
	if !c.metadata.leads() {
		done(extension{}, ErrNotLeader)
		return
	}
	m := c.metadata.Meta().Nodes[id]
	if m == nil || m.Incarnation != incarnation || m.State == meta.Removed || !c.extend(id, m.Lease.Renewal) {
		done(extension{}, nil)
		return
	}
	c.metadata.raftGroup().Barrier(func(err error) { done(extension{Granted: true, Resets: c.metadata.Meta().Resets}, err) })
}

// seenRenewal records when the controller first saw a renewal, or last extended it.
type seenRenewal struct {
	renewal uint64
	at      time.Time
	expired bool // a reset that names this renewal may be in flight
}

// extend reports whether a lease was extended, which is impossible once it has been considered expired.
func (c *controller) extend(id NodeID, renewal uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	seen := c.renewals[id]
	if c.since.IsZero() || renewal == 0 || renewal < seen.renewal || renewal == seen.renewal && seen.expired {
		return false
	}
	c.renewals[id] = seenRenewal{renewal: renewal, at: time.Now()}
	return true
}

// expiredLeases returns the last renewal of each node whose lease has certainly expired.
// The caller must hold c.mu, and must have read s before now.
func (c *controller) expiredLeases(s *meta.State, now time.Time) map[NodeID]uint64 {
	expired := map[NodeID]uint64{}
	for id, n := range s.Nodes { // order: each by itself
		switch seen := c.renewals[id]; {
		case n.Lease.Renewal == 0 || n.Lease.Renewal < seen.renewal:
		case n.Lease.Renewal > seen.renewal:
			c.renewals[id] = seenRenewal{renewal: n.Lease.Renewal, at: now}
		case now.Sub(seen.at) >= n.Lease.Period:
			seen.expired = true
			c.renewals[id], expired[id] = seen, seen.renewal
		}
	}
	return expired
}
