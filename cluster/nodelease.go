package cluster

import (
	"sync/atomic"
	"time"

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

// permitted reports whether the replica is certain that its partition has not been reset. It reads
// the lease first, because a renewal is visible only after the metadata that precedes it.
func (r *replica) permitted() bool {
	n := r.node
	return !n.options.ResetOnLoss || n.holdsLease() && n.Meta().Partitions[r.p].Epoch == r.epoch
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
			n.renewLease()
		}
		holds := n.holdsLease()
		if held && !holds {
			n.log.Warn("this node cannot reach a majority of the cluster and has stopped serving its partitions. Restore the connection soon, or their keys may be discarded (partition-loss-policy is 'reset')")
		}
		held = holds
		n.sleepOrStop(n.options.Heartbeat)
	}
}

// renewLease proposes a renewal without waiting for it, because the metadata leader may hang.
func (n *Node) renewLease() {
	now, period := n.Now(), n.resetPeriod()
	until := int64(now + period/10*7)
	n.lease.until.CompareAndSwap(0, until) // the promise binds even if the reply is lost
	n.ProposeMeta(meta.Command{Kind: meta.RenewLease, ID: n.me.Node, Generation: n.me.Incarnation, Period: period}, func(err error) {
		if err == nil && until >= n.lease.until.Load() { // a race between replies can only shorten the lease
			n.lease.renewed.Store(int64(now))
			n.lease.until.Store(until)
		}
	})
}

// seenRenewal records when the controller first saw a renewal.
type seenRenewal struct {
	renewal uint64
	at      time.Time
}

// expiredLeases returns the last renewal of each node whose lease has certainly expired.
// The caller must hold c.mu, and must have read s before now.
func (c *controller) expiredLeases(s *meta.State, now time.Time) map[NodeID]uint64 {
	expired := map[NodeID]uint64{}
	for id, n := range s.Nodes { // order: each by itself
		switch seen := c.renewals[id]; {
		case n.Lease.Renewal == 0:
		case n.Lease.Renewal != seen.renewal:
			c.renewals[id] = seenRenewal{n.Lease.Renewal, now}
		case now.Sub(seen.at) >= n.Lease.Period:
			expired[id] = seen.renewal
		}
	}
	return expired
}
