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
func (n *Node) resetPeriod() time.Duration {
	if !n.options.ResetOnLoss {
		return 0
	}
	return max(n.options.DeadAfter, 10*n.options.Heartbeat)
}

func (n *Node) holdsLease() bool {
	until := n.lease.until.Load()
	return until == 0 || int64(n.Now()) < until
}

// permitted reports whether the replica may run: it is not isolated, and it is certain that its partition
// has not been reset. It reads the lease before the epoch, because a renewal is visible only after the
// metadata that precedes it.
func (r *replica) permitted() bool {
	n := r.node
	return !r.isolated.Load() && (!n.options.ResetOnLoss || n.holdsLease() && n.Meta().Partitions[r.p].Epoch == r.epoch)
}

// leaseLoop renews the lease until the node stops.
func (n *Node) leaseLoop() {
	for held := true; n.ctx.Err() == nil; {
		s := n.Meta()
		self := s.Nodes[n.me.Node]
		if self == nil || self.Incarnation != n.me.Incarnation || s.Feature < meta.FeatureRelease6 {
			n.sleepOrStop(reportSoon)
			continue
		}
		if self.Lease.Renewal == 0 || n.Now()-time.Duration(n.lease.renewed.Load()) >= n.resetPeriod()/10 {
			n.renewLease(self.Lease.Renewal != 0 && s.Feature >= meta.FeatureRelease7)
		}
		holds := n.holdsLease()
		if held && !holds {
			n.log.Warn("this node cannot reach a majority of the cluster and has stopped serving its partitions. Restore the connection soon, or their keys may be discarded (partition-loss-policy is 'reset')")
		}
		held = holds
		n.sleepOrStop(n.options.Heartbeat)
	}
}

// renewLease starts a renewal without waiting for it, because the metadata leader may hang. An extension
// needs no disk. The metadata log is used only for the first lease and after a lease has expired.
func (n *Node) renewLease(extend bool) {
	now, period := n.Now(), n.resetPeriod()
	until := int64(now + period/10*7)
	n.lease.until.CompareAndSwap(0, until) // the promise binds even if the reply is lost
	done := func(err error) {
		if err == nil && until >= n.lease.until.Load() { // a race between replies can only shorten the lease
			n.lease.renewed.Store(int64(now))
			n.lease.until.Store(until)
		}
	}
	commit := func() {
		n.ProposeMeta(meta.Command{Kind: meta.RenewLease, ID: n.me.Node, Generation: n.me.Incarnation, Period: period}, done)
	}
	if !extend {
		commit()
		return
	}
	n.requestExtension(func(e extension) {
		if !e.Granted {
			commit()
		} else if n.Meta().Resets >= e.Resets {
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
func (n *Node) requestExtension(done func(extension)) {
	switch leader := n.metadata.leader(); leader {
	case "":
	case n.me.Node:
		n.extendLease(n.me.Node, n.me.Incarnation, func(e extension, err error) {
			if err == nil {
				done(e)
			}
		})
	default:
		n.bus.CallAsync(leader, kindExtendLease, nil, 0, func(b []byte, err error) {
			var e extension
			if err == nil && json.Unmarshal(b, &e) == nil {
				done(e)
			}
		})
	}
}

func (n *Node) serveExtendLease(r bus.Request) {
	n.extendLease(r.From, r.Peer.Incarnation, func(e extension, err error) {
		if err != nil {
			r.Refuse("this node does not lead the metadata group")
			return
		}
		r.Reply(encode(e))
	})
}

// extendLease restarts the controller's wait for a lease. The barrier proves that no later leader had
// started its own wait when the request was sent.
func (n *Node) extendLease(id NodeID, incarnation uint64, done func(extension, error)) {
	if !n.metadata.leads() {
		done(extension{}, ErrNotLeader)
		return
	}
	m := n.Meta().Nodes[id]
	if m == nil || m.Incarnation != incarnation || m.State == meta.Removed || !n.controller.extend(id, m.Lease.Renewal) {
		done(extension{}, nil)
		return
	}
	n.metadata.group.Load().Barrier(func(err error) { done(extension{Granted: true, Resets: n.Meta().Resets}, err) })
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
