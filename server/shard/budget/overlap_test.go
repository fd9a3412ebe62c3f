package budget

import (
	"fmt"
	"testing"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/store"
)

const (
	rivalMemory = 128 * mib
	rivalFloor  = 96 * mib
	rivalVictim = 4 << 10
)

// rivals is a cluster whose nodes store all partitions and lead one each. Every leader finds its own partition
// colder than the reported ones, so all turns overlap.
type rivals struct {
	planners []*Planner
	locals   []Local
	stored   []int64
	silent   int // the node that neither reports nor evicts; 0: none
}

func newRivals(leaders int, stored int64) *rivals {
	c, topology := &rivals{}, &cluster.Topology{}
	var replicas []cluster.Replica
	for i := range leaders {
		replicas = append(replicas, cluster.Replica{Node: cluster.NodeID(rune('a' + i)), Role: meta.Voter})
	}
	for i, r := range replicas {
		topology.Nodes = append(topology.Nodes, cluster.NodeInfo{ID: r.Node})
		topology.Partitions = append(topology.Partitions, cluster.Partition{Leader: r.Node, Replicas: replicas})
		c.planners, c.stored = append(c.planners, New(r.Node, uint64(i+1), leaders)), append(c.stored, stored/int64(leaders))
		c.locals = append(c.locals, Local{Now: 1000, Topology: topology, Groups: []store.Group{{Evicts: true}},
			MaxMemory: rivalMemory, Capacity: rivalMemory, Floor: rivalFloor + Ahead(rivalMemory)})
	}
	c.exchange()
	return c
}

func (c *rivals) update(i int, coldness uint64) {
	c.locals[i].Led = []Partition{{i, []Usage{{Stored: c.stored[i], Evictable: c.stored[i], Coldness: coldness}}}}
	c.planners[i].Update(c.locals[i])
}

// exchange lets 10 ms pass, and delivers one report of each node.
func (c *rivals) exchange() {
	for i, pl := range c.planners {
		c.locals[i].Now += 10
		c.update(i, 1)
		for _, m := range pl.Reports(true) {
			if i == 0 || i != c.silent {
				_, _ = c.planners[m.To[0]-'a'].Receive(pl.self.id, m.Body, c.locals[i].Now)
			}
		}
	}
}

// evict lets a leader evict for as long as it may without a new report.
func (c *rivals) evict(i int) {
	for range 1000 {
		c.update(i, 2)
		x, ours := c.planners[i].NextEviction()
		if !ours {
			return
		}
		freed := (x.Bytes + rivalVictim - 1) / rivalVictim * rivalVictim
		c.stored[i] -= freed
		c.locals[i].Evicted += freed
		c.planners[i].Evicted()
	}
}

// run alternates between reports and evictions, and returns the size of the data.
func (c *rivals) run(rounds int) (total int64) {
	for range rounds {
		c.exchange()
		for i := range c.planners {
			if i == 0 || i != c.silent {
				c.evict(i)
			}
		}
	}
	for _, bytes := range c.stored {
		total += bytes
	}
	return total
}

func expectAtFloor(t *testing.T, total int64, leaders int) {
	t.Helper()
	if above := total - rivalFloor; above < -int64(leaders)*rivalVictim || above > Ahead(rivalMemory) {
		t.Errorf("data minus floor = %d bytes, want about 0", above)
	}
}

func TestOverlappingTurnsStopAtTheFloor(t *testing.T) {
	for _, leaders := range []int{1, 2, 3, 7} {
		for _, stored := range []int64{rivalFloor + mib, 120 * mib} {
			t.Run(fmt.Sprint(leaders, " leaders, ", stored/mib, " MiB"), func(t *testing.T) {
				c := newRivals(leaders, stored)
				c.locals[0].Capacity = 0
				expectAtFloor(t, c.run(20), leaders)
			})
		}
	}
}

func TestEvictionReachesTheFloorWithoutAnUnresponsiveLeader(t *testing.T) {
	c := newRivals(3, 120*mib)
	c.locals[0].Capacity, c.silent = 0, 2
	expectAtFloor(t, c.run(2*peerTimeout/10), 3)
}

func TestEvictionFarAboveTheFloorNeedsNoAcknowledgement(t *testing.T) {
	c := newRivals(3, rivalMemory)
	if c.evict(0); c.planners[0].Short() || c.planners[0].self.round != 0 {
		t.Errorf("short: %t after %d rounds; want the reserve restored without a round", c.planners[0].Short(), c.planners[0].self.round)
	}
}
