package control

import (
	"time"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
)

func (c *Controller) serveExtendLease(r bus.Request) {
	c.ExtendLease(r.From, r.Peer.Incarnation, len(r.Body) > 0, func(e wire.Extension, err error) {
		if err != nil {
			r.Refuse("this node does not lead the metadata group")
			return
		}
		r.Reply(wire.Encode(e))
	})
}

// ExtendLease restarts the controller's wait for a lease. The barrier proves that no later leader had
// started its own wait when the request was sent.
func (c *Controller) ExtendLease(id meta.NodeID, incarnation uint64, cache bool, done func(wire.Extension, error)) {
	if !c.metadata.Leads() {
		done(wire.Extension{}, wire.ErrNotLeader)
		return
	}
	if cache {
		c.extendCacheLease(id, incarnation, done)
		return
	}
	m := c.metadata.Meta().Nodes[id]
	if m == nil || m.Incarnation != incarnation || m.State == meta.Removed || !c.extend(id, m.Lease.Renewal) {
		done(wire.Extension{}, nil)
		return
	}
	c.metadata.Group().Barrier(func(err error) { done(wire.Extension{Granted: true, Resets: c.metadata.Meta().Resets}, err) })
}

// seenRenewal records when the controller first saw a renewal, or last extended it.
type seenRenewal struct {
	renewal uint64
	at      time.Time
	expired bool // a reset that names this renewal may be in flight
}

// extend reports whether a lease was extended, which is impossible once it has been considered expired.
func (c *Controller) extend(id meta.NodeID, renewal uint64) bool {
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
func (c *Controller) expiredLeases(s *meta.State, now time.Time) map[meta.NodeID]uint64 {
	expired := map[meta.NodeID]uint64{}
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
