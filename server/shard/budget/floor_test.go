package budget

import (
	"testing"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/store"
)

const mib = 1 << 20

// trio is three nodes with one partition, which the first leads.
type trio struct {
	planners [3]*Planner
	locals   [3]Local
	stored   int64
	prefix   string // of the stored keys
	down     int    // the node that sends no reports; 0: none
}

func newTrio(stored int64, megabytes ...int64) *trio {
	c, topology := &trio{stored: stored}, &cluster.Topology{Partitions: []cluster.Partition{{Leader: "a"}}}
	for i, id := range []cluster.NodeID{"a", "b", "c"} {
		topology.Nodes = append(topology.Nodes, cluster.NodeInfo{ID: id})
		topology.Partitions[0].Replicas = append(topology.Partitions[0].Replicas, cluster.Replica{Node: id, Role: meta.Voter})
		c.planners[i], c.locals[i] = New(id, uint64(i+1), 1), Local{Topology: topology, Groups: []store.Group{{Evicts: true}}}
		c.resize(i, megabytes[i])
	}
	c.run(1000)
	return c
}

func (c *trio) resize(i int, megabytes int64) {
	l := &c.locals[i]
	l.MaxMemory, l.Capacity, l.Floor = megabytes*mib, megabytes*mib*9/10, megabytes*mib*8/10
}

// run exchanges reports and evicts for the given time in ms.
func (c *trio) run(duration int64) {
	for range duration / 100 {
		c.locals[0].Led = []Partition{{0, []Usage{{Prefix: c.prefix, Stored: c.stored, Evictable: c.stored, Coldness: 1}}}}
		for _, i := range []int{2, 1, 0} {
			c.locals[i].Now += 100
			c.planners[i].Update(c.locals[i])
			for _, m := range c.planners[i].Reports(true) {
				if i == 0 || i != c.down {
					_, _ = c.planners[m.To[0]-'a'].Receive(c.planners[i].self.id, m.Body, c.locals[i].Now)
				}
			}
		}
		if x, ours := c.planners[0].NextEviction(); ours {
			c.stored -= x.Bytes
		}
	}
}

func (c *trio) expect(t *testing.T, when string, megabytes int64, admits bool) {
	t.Helper()
	if got := c.planners[0].Admit(Write{Bytes: 1}); c.stored > megabytes*mib || c.stored < (megabytes-1)*mib || got != admits {
		t.Errorf("%s: %.1f MiB are stored and admission is %t, want %d and %t", when, float64(c.stored)/mib, got, megabytes, admits)
	}
}

func TestEvictionForAFollowerStopsAtItsFloor(t *testing.T) {
	c := newTrio(88*mib, 100, 100, 100)
	c.locals[2].Capacity, c.locals[2].Shortage = 10*mib, 70*mib
	c.run(2000)
	c.expect(t, "during the shortage", 80, false)
	if p := c.planners[2].Pressure(); !p.Blocked || !p.Outlier || !c.planners[0].Feasible(Write{Bytes: mib}) {
		t.Errorf("writes must wait for the follower, whose pressure is %+v", p)
	}
	c.resize(2, 100)
	c.run(100)
	c.expect(t, "afterwards", 80, true)
}

func TestCacheShrinksOnlyWithHalfOfItsNodes(t *testing.T) {
	c := newTrio(70*mib, 100, 100, 100)
	c.resize(2, 30)
	c.run(misfitGrace / 2)
	if c.expect(t, "one node has shrunk", 70, true); !c.planners[2].Pressure().Misfit {
		t.Error("the small node does not give up its replica")
	}
	c.run(2 * shrinkWindow)
	c.expect(t, "its replica could not be removed", 70, false)
	c.resize(1, 90)
	c.run(2000)
	c.expect(t, "two nodes have shrunk", 27, true)
}

func TestSmallNodeLimitsGrowthAlsoWhileItRestarts(t *testing.T) {
	c := newTrio(0, 100, 100, 30)
	for _, c.down = range []int{0, 2} {
		c.run(2 * reportLifetime)
		c.stored = 40 * mib
		c.run(2000)
		c.expect(t, "after writes", 27, true)
	}
	c.run(absenceLimit)
	c.stored = 40 * mib
	c.run(2000)
	c.expect(t, "after a long absence", 40, true)
}

func TestNothingIsEvictedForAFollowerThatReturnsSmaller(t *testing.T) {
	c := newTrio(70*mib, 100, 100, 100)
	c.resize(2, 25)
	c.locals[2].Floor = 0 // it does not have the eviction rules yet
	c.run(2000)
	if c.expect(t, "after the restart", 70, true); !c.planners[2].Pressure().Misfit {
		t.Error("the small node does not give up its replica")
	}
}
