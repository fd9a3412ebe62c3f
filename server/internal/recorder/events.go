package recorder

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/overload"
	"github.com/cachedserver/cached/server/activity"
)

// episodeEnds is the quiet time that ends an episode. An event for each eviction would flood the list.
const episodeEnds = time.Minute

// episode is a period in which a counter keeps growing.
type episode struct {
	counted uint64 // the counter's latest value
	before  uint64 // its value before the episode
	last    time.Time
	on      bool
}

// look reports whether an episode has begun or ended, and by how much the counter grew in it.
func (s *episode) look(now time.Time, counter uint64) (began, ended bool, n uint64) {
	switch {
	case counter < s.counted: // CONFIG RESETSTAT
		s.counted, s.before = counter, 0
	case counter > s.counted:
		if began = !s.on; began {
			s.before = s.counted
		}
		s.on, s.last, s.counted = true, now, counter
	case s.on && now.Sub(s.last) >= episodeEnds:
		s.on, ended = false, true
	}
	return began, ended, s.counted - s.before
}

// noteEvents records the events of the last second.
func (r *Recorder) noteEvents(now *counters) {
	if began, ended, n := r.evicting.look(now.at, uint64(now.usage.Keyspace.Evicted)); began {
		r.events.Add(now.at, "started evicting keys (%s)", r.o.Config.String("maxmemory-policy"))
	} else if ended {
		r.events.Add(now.at, "stopped evicting; %d keys were evicted", n)
	}
	if began, ended, n := r.full.look(now.at, r.o.Stats.Errors.Of("OOM")); began {
		r.events.AddProblem(now.at, "rejecting writes with OOM because they do not fit in memory")
	} else if ended {
		r.events.Add(now.at, "accepting writes again; %d writes were rejected with OOM", n)
	}
	if began, ended, n := r.refusing.look(now.at, now.usage.Network.Rejected); began {
		r.events.AddProblem(now.at, "rejecting connections because maxclients is reached")
	} else if ended {
		r.events.Add(now.at, "accepting connections again; %d connections were rejected", n)
	}
	r.noteOverload(now.at, now.usage.Overload)
	if node := r.o.Member.Node(); node != nil {
		topology := node.Topology()
		noteTopology(&r.events, now.at, r.topology, topology)
		r.topology = topology
		r.noteOutages(now.at)
	}
	if r.o.Shards == nil || r.topology != nil && len(r.topology.Partitions) > 0 { // otherwise the node is still joining
		r.noteReadiness(now.at, r.o.Node.TakesClients())
	}
}

// noteOverload records when a CPU overload begins, changes its source or ends.
func (r *Recorder) noteOverload(at time.Time, source overload.Source) {
	switch source {
	case r.overload:
	case overload.None:
		r.events.Add(at, "this node is no longer overloaded")
	default:
		r.events.AddProblem(at, "%s", source.Describe("this node"))
	}
	r.overload = source
}

// noteReadiness records when the node stops or starts being ready for clients.
func (r *Recorder) noteReadiness(at time.Time, why error) {
	if why != nil && r.ready {
		r.events.AddProblem(at, "this node is not ready: %s", why)
	} else if why == nil && !r.ready {
		r.events.Add(at, "this node is ready")
	}
	r.ready = why == nil
}

// shortestOutage is the shortest outage that becomes an event. Every election leaves partitions
// without a leader for a few milliseconds.
const shortestOutage = 100 * time.Millisecond

// noteOutages records partitions without a leader, and the duration of outages that have ended.
func (r *Recorder) noteOutages(at time.Time) {
	_, unserved := r.o.Outages.Total(at)
	if unserved > r.unserved {
		r.events.AddProblem(at, "no leader for %s (of %d in total)", partitions(unserved), len(r.topology.Partitions))
	}
	r.unserved = unserved
	if ended := r.o.Outages.TakeEnded(); ended.Longest >= shortestOutage {
		r.events.AddProblem(at, "%s had no leader for up to %.1f s", partitions(ended.Partitions), ended.Longest.Seconds())
	}
}

// noteTopology records the differences between two topologies. was is nil on the first call.
func noteTopology(events *activity.Events, at time.Time, was, now *cluster.Topology) {
	if was == nil || was.Version == now.Version || len(now.Partitions) == 0 {
		return
	}
	if len(was.Partitions) == 0 {
		events.Add(at, "this node joined the cluster (members: %d)", len(now.Nodes))
		return
	}
	if len(now.Partitions) != len(was.Partitions) {
		events.Add(at, "the cluster was split into %s", partitions(len(now.Partitions)))
	}
	noteNodes(events, at, was, now)
	noteLeaders(events, at, was, now)
}

func noteNodes(events *activity.Events, at time.Time, was, now *cluster.Topology) {
	before := make(map[cluster.NodeID]*cluster.NodeInfo, len(was.Nodes))
	for i := range was.Nodes {
		before[was.Nodes[i].ID] = &was.Nodes[i]
	}
	for i := range now.Nodes {
		n := &now.Nodes[i]
		old := before[n.ID]
		delete(before, n.ID)
		switch {
		case old == nil:
			events.Add(at, "%s joined", n.ID)
		case old.Incarnation != n.Incarnation:
			events.Add(at, "%s restarted", n.ID)
		case old.Alive && !n.Alive:
			events.AddProblem(at, "%s is unreachable", n.ID)
		case !old.Alive && n.Alive:
			events.Add(at, "%s is reachable again", n.ID)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(before)) {
		events.Add(at, "%s left the cluster", id)
	}
}

// noteLeaders records how many partitions each node took over from each other node.
func noteLeaders(events *activity.Events, at time.Time, was, now *cluster.Topology) {
	type change struct{ from, to cluster.NodeID }
	moved := map[change]int{}
	for p := range now.Partitions {
		from, to := was.Partition(p).Leader, now.Partitions[p].Leader
		if to != "" && from != to {
			moved[change{from, to}]++
		}
	}
	order := func(a, b change) int { return cmp.Or(cmp.Compare(a.from, b.from), cmp.Compare(a.to, b.to)) }
	for _, c := range slices.SortedFunc(maps.Keys(moved), order) {
		if c.from == "" {
			events.Add(at, "%s became leader of %s", c.to, partitions(moved[c]))
		} else {
			events.Add(at, "%s took over %s from %s", c.to, partitions(moved[c]), c.from)
		}
	}
}

func partitions(n int) string {
	if n == 1 {
		return "1 partition"
	}
	return strconv.Itoa(n) + " partitions"
}
