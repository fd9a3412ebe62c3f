package status

import (
	"cmp"
	"math"
	"slices"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/placement"
	"github.com/cachedserver/cached/internal/layout"
)

// Capacity estimates how much durable data the cluster can hold with its current placement, if the keys that are not
// colocated are spread evenly over the partitions. Like DataStatus, it counts one replica of each partition.
type Capacity struct {
	Bytes     int64         `json:"bytes"`
	LimitedBy []meta.NodeID `json:"limited_by"`      // the nodes with the least memory per replica
	Floor     int64         `json:"floor,omitempty"` // the data, with its index, that only new data can displace; 0 if unknown
	Disk      bool          `json:"disk,omitempty"`  // the limit is the disk of the first node in LimitedBy, not its memory
}

// capacity returns nil if the memory of a node with replicas is unknown.
func (g *View) capacity() *Capacity {
	durable, _ := g.state.Only(layout.Durable)
	return g.capacityWith(placement.Current(durable), g.colocatedShare())
}

// colocatedShare returns 0 for a dataset that is too small to predict the share in a full cluster.
func (g *View) colocatedShare() float64 {
	if g.out.Data == nil || g.out.Data.Bytes.Total < SubstantialBytes {
		return 0
	}
	return g.ShareOf(g.ColocatedBytes())
}

// SpreadCapacity is the capacity after any split, if a share of the data is colocated.
func (g *View) SpreadCapacity(colocated float64) *Capacity {
	durable, _ := g.state.Only(layout.Durable)
	if durable.CanSplit() {
		return g.capacityWith(placement.DesiredAfterSplit(durable), colocated)
	}
	return g.capacityWith(placement.Current(durable), colocated)
}

// capacityWith is capacity for any placement and colocated share.
func (g *View) capacityWith(table [][]meta.NodeID, colocated float64) (c *Capacity) {
	shares := placement.DataShares(table, colocated)
	var floors []int64
	for _, id := range g.state.NodeIDs() {
		n := g.state.Nodes[id]
		if shares[id] == 0 || n.Silent || n.State == meta.Removed {
			continue
		}
		if floor := g.accounts[id].Room.Floor; floor > 0 {
			floors = append(floors, int64(min(float64(floor)/shares[id], math.MaxInt64/2)))
		}
		memory := cmp.Or(g.accounts[id].Memory, n.Memory)
		disk := g.accounts[id].Disk
		byDisk := (disk.TooSmall() || g.out.Cache != nil && disk.Holds > 0) && disk.Holds < memory
		if byDisk {
			memory = disk.Holds
		}
		switch bytes := int64(min(float64(memory)/shares[id], math.MaxInt64/2)); {
		case memory == 0:
			return nil
		case c == nil || bytes < c.Bytes:
			c = &Capacity{Bytes: bytes, LimitedBy: []meta.NodeID{id}, Disk: byDisk}
		case bytes == c.Bytes:
			c.LimitedBy = append(c.LimitedBy, id)
		}
	}
	if len(floors) > 0 {
		c.Floor = slices.Min(floors)
		if c.Disk {
			c.Floor = min(c.Floor, c.Bytes)
		}
	}
	return c
}

// noteNewestNode reports if the member that joined last adds no capacity.
func (g *View) noteNewestNode() {
	if len(g.state.Nodes) == 0 {
		return
	}
	newest := slices.MaxFunc(g.state.NodeIDs(), func(a, b meta.NodeID) int { return cmp.Compare(g.state.Nodes[a].Number, g.state.Nodes[b].Number) })
	if why := placement.WhyNoCapacity(g.state, g.Memory(), newest); why != "" {
		g.note("node %s adds no capacity, because %s", newest, why)
	}
}

// SubstantialBytes is the dataset size from which the share of a set of keys predicts their share in a full cluster.
const SubstantialBytes = 16 << 20
