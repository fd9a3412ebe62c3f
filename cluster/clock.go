package cluster

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster/bus"
)

// A node whose clock is far from the others' would expire keys early or late: it
// does not lead until its clock is right. Each node compares its clock with all
// others now and then; the median decides, so one wrong clock among three is
// found by itself and by nobody else.

const (
	clockBound   = 500 * time.Millisecond
	clockSamples = 5 // peers asked in one round
)

func (n *Node) serveClock(r bus.Request) {
	r.Reply(binary.LittleEndian.AppendUint64(nil, uint64(n.wallClock().UnixNano())))
}

// wallClock is this node's time of day.
func (n *Node) wallClock() time.Time { return n.options.WallClock().Add(time.Duration(n.skew.Load())) }

func (n *Node) clockIsOff() bool {
	off := time.Duration(n.clockOff.Load())
	return max(off, -off) > clockBound
}

// checkClock asks some peers for the time; the last of the answers decides.
func (n *Node) checkClock() {
	peers := n.peers()
	if len(peers) > clockSamples {
		peers = peers[:clockSamples] // of a map: others each time
	}
	answers := make(chan time.Duration, len(peers))
	for _, peer := range peers {
		sent, at := time.Now(), n.wallClock()
		n.bus.CallAsync(peer, kindClock, nil, time.Second, func(b []byte, err error) {
			if err != nil || len(b) != 8 {
				return
			}
			trip := time.Since(sent)
			if trip > clockBound/2 {
				return
			}
			theirs := time.Unix(0, int64(binary.LittleEndian.Uint64(b)))
			answers <- theirs.Sub(at.Add(trip / 2))
		})
	}
	if len(peers) == 0 {
		return
	}
	time.AfterFunc(1100*time.Millisecond, func() { n.judgeClock(answers) })
}

// judgeClock takes the median of what the others said, this node's own zero
// included.
func (n *Node) judgeClock(answers chan time.Duration) {
	offs := []time.Duration{0}
	for len(answers) > 0 {
		offs = append(offs, <-answers)
	}
	if len(offs) < 2 {
		return
	}
	slices.Sort(offs)
	median := offs[len(offs)/2]
	if len(offs)%2 == 0 {
		median = offs[len(offs)/2-1]
	}
	was := n.clockIsOff()
	n.clockOff.Store(int64(median))
	if is := n.clockIsOff(); is != was {
		if is {
			n.log.Error("clock skew is too large; this node will not act as a leader until its clock is synchronized with the other nodes", "behind", median.Round(time.Millisecond))
		} else {
			n.log.Info("clock skew is back within the limit")
		}
		n.applyMayLead()
	}
}
