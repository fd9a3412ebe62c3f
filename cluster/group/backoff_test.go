package group_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/bus"
)

func TestWritesContinueWhenAFollowerFailsRightAfterTheOtherReturned(t *testing.T) {
	// With the small budget, the returning follower needs a snapshot.
	for _, budget := range []int64{8 << 20, 64 << 10} {
		for _, away := range []time.Duration{12 * time.Second, 25 * time.Second, 61 * time.Second, 97 * time.Second} {
			t.Run(fmt.Sprintf("log of %d bytes, away for %v", budget, away), func(t *testing.T) {
				bubble(t, func(t *testing.T, l *lab) {
					l.budget = budget
					all := l.found(abc...)
					lead := l.leader(all)
					first, second := others(all, lead)[0], others(all, lead)[1]

					l.sim.Partition([]bus.NodeID{first.node}, []bus.NodeID{lead.node, second.node})
					writes := 0
					for end := time.Now().Add(away); time.Now().Before(end); writes++ {
						l.write(lead, writes, writes+1, 1000)
						time.Sleep(200 * time.Millisecond)
					}

					l.sim.HealAll()
					l.eventually("the follower answers", 5*time.Second, func() bool {
						for _, p := range lead.Progress() {
							if p.ID == first.id {
								return p.Contact >= 0 && p.Contact < time.Second
							}
						}
						return false
					})
					l.eventually("the follower catches up", 500*time.Millisecond, func() bool { return first.hasAll(writes) })

					second.kill()
					if took := l.write(lead, writes, writes+1, 10); took > 500*time.Millisecond {
						t.Errorf("a write took %v although two replicas were up", took)
					}
				})
			})
		}
	}
}
