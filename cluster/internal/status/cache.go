package status

import (
	"cmp"
	"slices"
	"strings"

	"github.com/cachedserver/cached/cluster/internal/quorum"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/placement"
	"github.com/cachedserver/cached/internal/layout"
)

// CacheStatus describes the cache partitions.
type CacheStatus struct {
	Databases []int       `json:"databases"`
	Count     int         `json:"partitions"`
	Copies    int         `json:"copies"` // wanted of each partition
	Led       int         `json:"led"`
	Healthy   int         `json:"healthy"`
	Data      *DataStatus `json:"data,omitempty"`     // nil if no partition has a leader
	Capacity  int64       `json:"capacity,omitempty"` // the bytes that fit beside the present durable data; 0 if unknown
	Resets    int         `json:"resets"`             // how often cache partitions restarted empty after a failure
	Risk      CacheRisk   `json:"risk"`

	Split *SplitStatus `json:"split,omitempty"` // nil if the cache is fixed to one partition
}

// CacheRisk is the largest part of the cache that a second failure could lose.
type CacheRisk struct {
	Failures int     `json:"node_failures"` // 1 if a node is down or a partition has one replica, and otherwise 2
	Share    float64 `json:"share"`         // of the cache partitions, which that many further failures could empty

	// Databases could lose all of their values, because a partition at risk may have their tag sets or counters.
	Databases []int `json:"databases,omitempty"`
}

// cache returns nil if there are no cache partitions. The caller adds the partitions to the result.
func (g *View) cache() *CacheStatus {
	if g.state.Cache.First == 0 {
		return nil
	}
	only, _ := g.state.Only(layout.Cache)
	c := &CacheStatus{Databases: append([]int{}, g.state.Cache.Databases...), Count: len(only.Partitions), Copies: only.Replicas, Resets: g.state.CacheResets}
	c.Capacity = g.cacheCapacity(placement.Current(only))
	c.Risk = g.cacheRisk()
	return c
}

func (g *View) cacheRisk() CacheRisk {
	parts, risk := g.state.CachePartitions(), CacheRisk{Failures: 2}
	holders := make([][]meta.NodeID, len(parts))
	for i, part := range parts {
		holders[i] = slices.DeleteFunc(quorum.Holders(g.state, part), g.unreachable)
	}

	nodeDown := slices.ContainsFunc(g.state.NodeIDs(), func(id meta.NodeID) bool { return g.unreachable(id) && g.state.Nodes[id].State != meta.Removed })
	if nodeDown || slices.ContainsFunc(holders, func(nodes []meta.NodeID) bool { return len(nodes) < 2 }) {
		risk.Failures = 1
	}

	// Partitions are lost together if the same nodes hold them.
	shares := map[string]float64{}
	for i, nodes := range holders {
		if len(nodes) != risk.Failures {
			continue
		}
		key := strings.Join(nodes, " ")
		shares[key] += 1 / float64(len(parts))
		risk.Share = max(risk.Share, shares[key])

		for _, db := range g.state.Cache.Databases {
			mayHaveRecords := !parts[i].RecordsKnown || slices.Contains(parts[i].RecordDatabases, db)
			if mayHaveRecords && !slices.Contains(risk.Databases, db) {
				risk.Databases = append(risk.Databases, db)
			}
		}
	}
	slices.Sort(risk.Databases)
	return risk
}

func (g *View) unreachable(id meta.NodeID) bool {
	_, answers := g.accounts[id]
	return !answers
}

// cacheCapacity returns CacheStatus.Capacity for a placement of the cache partitions.
func (g *View) cacheCapacity(table [][]meta.NodeID) (capacity int64) {
	for id, replicas := range placement.CountReplicas(table) { // order: the minimum
		memory := g.accounts[id].Memory
		for p, part := range g.state.DurablePartitions() {
			if part.Find(id) != nil {
				memory -= g.led[p].group.Bytes
			}
		}
		if bytes := memory / int64(replicas) * int64(len(table)); bytes > 0 {
			capacity = min(cmp.Or(capacity, bytes), bytes)
		}
	}
	return capacity
}

// judgeCache reports the cache partitions without a leader, and those that lack a replica although its node runs.
func (g *View) judgeCache() {
	c := g.out.Cache
	if c == nil || g.state.Partitions[0].Epoch == 0 {
		return
	}
	short, active := 0, g.activeNodes()
	for _, p := range g.out.Partitions[g.out.Count:] {
		if g.copiesOf(p) < min(c.Copies, len(active)) {
			short++
		}
	}

	const wait = "wait; a partition fails over within seconds, or restarts empty if its replicas are lost or stay unreachable for 30 s. " + keepRunning
	switch {
	case c.Led < c.Count:
		g.problem(true, cmp.Or(g.clockRemedy(), g.waitUnlessBlocked(wait)),
			"%d of %d cache partitions have no leader: reads and writes of their keys fail with CLUSTERDOWN", c.Count-c.Led, c.Count)
	case short > 0 && len(g.silent(active)) == 0:
		g.problem(false, g.resyncRemedy(), "%d of %d cache partitions have fewer than %d caught-up replicas", short, c.Count, c.Copies)
	}
}
