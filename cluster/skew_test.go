package cluster

import (
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
)

// TestClocksApart: of three nodes one has a clock that is off by two seconds. It
// finds that out by itself, and leads nothing until its clock is right.
func TestClocksApart(t *testing.T) {
	suite.Extended(t)
	virtual(t, func(t *testing.T) {
		all := trio(t, fast(Options{}))
		fill(t, all)
		off := all[0]
		off.skew.Store(int64(2 * time.Second))
		leads := func(n *peer) (led int) {
			for _, part := range n.Topology().Partitions {
				if part.Leader == n.ID() {
					led++
				}
			}
			return led
		}
		eventually(t, 30*time.Second, "the node whose clock is off leads nothing", func() string {
			if n := leads(off); n > 0 || !off.clockIsOff() {
				return "it leads"
			}
			return ""
		})
		for _, n := range all[1:] {
			if n.clockIsOff() {
				t.Errorf("%s takes its own clock for wrong", n.ID())
			}
		}
		checkKept(t, all, 1)
		fill(t, all) // the others go on
		off.skew.Store(0)
		eventually(t, 30*time.Second, "its clock is right again", func() string {
			if off.clockIsOff() {
				return "it still thinks that it is off"
			}
			return ""
		})
		checkKept(t, all, 2)
	})
}
