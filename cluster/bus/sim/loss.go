package sim

import (
	"math"
	"time"

	"github.com/cachedserver/cached/cluster/bus"
)

// retransmissionTimeout is the minimum that TCP on Linux uses.
const retransmissionTimeout = 200 * time.Millisecond

// DropPackets loses a share of the packets to and from a node. The share must be less than 1.
// Unlike with Options.Loss, a stream loses no data but waits for retransmissions, as TCP does.
func (s *Sim) DropPackets(node bus.NodeID, share float64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.node(node).loss = share
	for _, l := range s.links {
		s.updateLoss(l)
	}
}

// updateLoss must be called with mu held.
func (s *Sim) updateLoss(l *link) {
	if l.from != l.to {
		l.loss.Store(math.Float64bits(max(s.node(l.from).loss, s.node(l.to).loss)))
	}
}

func (l *link) drops(d *dice) bool { return d.happens(math.Float64frombits(l.loss.Load())) }

// retransmissionDelay returns how long a segment is delayed by lost packets.
func (l *link) retransmissionDelay(d *dice) (delay time.Duration) {
	for timeout := retransmissionTimeout; l.drops(d); timeout *= 2 {
		delay += timeout
	}
	return delay
}
