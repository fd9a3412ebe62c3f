package sim

import (
	"time"

	"github.com/cachedserver/cached/cluster/bus"
)

// drift is a node's clock since its rate was last set.
type drift struct {
	from, at time.Duration // at the network's time from, the clock showed at
	rate     float64
}

// SetClockRate sets how fast a node's bus.Options.Now runs from now on, also after a restart. That is
// the clock of leases. The node's timers keep their pace.
func (s *Sim) SetClockRate(id bus.NodeID, rate float64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n, now := s.node(id), time.Since(s.start)
	n.drift.Store(&drift{from: now, at: n.clock(now), rate: rate})
}

// clock converts the network's time to the node's.
func (n *node) clock(now time.Duration) time.Duration {
	d := n.drift.Load()
	if d == nil {
		return now
	}
	return d.at + time.Duration(float64(now-d.from)*d.rate)
}
