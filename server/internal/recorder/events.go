package recorder

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/health"
	"github.com/cachedserver/cached/cluster/overload"
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/internal/outage"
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
func (r *Recorder) noteEvents(was, now *counters) {
	r.noteEvictions(now)
	r.noteRefusals(now)
	r.readSizes()
	r.noteOverload(now.at, now.usage.Overload)
	if node := r.o.Member.Node(); node != nil {
		topology := node.Topology()
		noteTopology(&r.events, now.at, node.ID(), r.topology, topology, r.unreachable)
		r.topology = topology
		r.failovers.note(&r.events, now.at, node.Failovers())
		if leader := node.MetaLeader(); leader != "" && len(topology.Partitions) > 0 {
			r.losses.note(&r.events, now.at, node.Meta().Lost, leader == node.ID())
		}
		r.noteCacheResets(now.at, node.Meta().CacheResets)
		r.noteOutages(was.at, now.at, r.o.Outages.Failing(now.at), r.o.Outages.TakeEnded())
		r.noteDiskSpace(now.at, node.DiskSpace())
		r.mirrors.note(&r.events, now.at, r.o.Mirrors())
	}
	r.noteWaits(was, now)
	if r.o.Shards == nil || r.topology != nil && len(r.topology.Partitions) > 0 { // otherwise the node is still joining
		r.noteReadiness(now.at, r.o.Node.TakesClients())
	}
}

// noteEvictions records the evictions that this node has decided. A replica also counts those that it
// replays from a log, which may be days old, and it may be elected before its replay ends.
func (r *Recorder) noteEvictions(now *counters) {
	policy := r.o.Keyspace.LastEvictionPolicy()
	if policy == "" {
		r.evicting.counted = now.led.evicted
		return
	}

	began, ended, n := r.evicting.look(now.at, now.led.evicted)
	if began {
		r.events.Record(now.at, report(activity.KindEviction, "started evicting keys (%s)", policy))
	} else if ended {
		r.events.Record(now.at, counted(report(activity.KindEviction, "stopped evicting"), n, "key"))
	}
}

// noteCacheResets records that a cache partition was emptied, which is an eviction and not a loss. Until the node has been
// ready once, it may be replaying old metadata.
func (r *Recorder) noteCacheResets(at time.Time, resets int) {
	if r.wasReady && resets > r.cacheResets {
		r.events.Record(at, report(activity.KindEviction, "a cache partition restarted empty after a failure"))
	}
	r.cacheResets = resets
}

// noteDiskSpace records when the disk begins to limit the cache.
func (r *Recorder) noteDiskSpace(at time.Time, space health.Space) {
	if space.Evicts && !r.evictsForDisk {
		r.events.Record(at, report(activity.KindEviction, "keys are evicted for disk space: %s", space.Describe("this node")))
	}
	r.evictsForDisk = space.Evicts || r.evictsForDisk && space.TooSmall()
}

func report(kind, text string, args ...any) activity.Report {
	return activity.Report{Event: activity.Event{Kind: kind, Text: fmt.Sprintf(text, args...)}}
}

// problem returns a report of something that clients may have noticed.
func problem(kind, text string, args ...any) activity.Report {
	r := report(kind, text, args...)
	r.Problem = true
	return r
}

func counted(r activity.Report, n uint64, unit string) activity.Report {
	r.Count, r.Unit = int64(n), unit
	return r
}

// refusals are the error codes with which a node refuses valid commands.
var refusals = [...]struct{ code, text string }{
	{"OOM", "writes were refused with OOM, because they did not fit in maxmemory or a prefix quota"},
	{"MISCONF", "writes were refused with MISCONF, because the node cannot write to its disk"},
	{"NOREPLICAS", "writes were refused with NOREPLICAS, because min-replicas-to-write was not met"},
	{"READONLY", "writes were refused with READONLY, because they were sent to a replica"},
	{"CLUSTERDOWN", "commands were refused with CLUSTERDOWN, because their partition was unavailable"},
	{"UNKNOWNOUTCOME", "writes failed with UNKNOWNOUTCOME, and may or may not have been applied"},
	{"BUSY", "commands were refused with BUSY, because a script ran too long"},
}

// noteRefusals records refused commands and connections. The timeline joins consecutive seconds into a period.
func (r *Recorder) noteRefusals(now *counters) {
	note := func(last *uint64, total uint64, text, unit string) {
		if n := growth(total, *last); n > 0 {
			r.events.Record(now.at, counted(problem(activity.KindRefusal, "%s", text), n, unit))
		}
		*last = total
	}
	for i, refusal := range refusals {
		note(&r.refused[i], r.o.Stats.Errors.Of(refusal.code), refusal.text, "error")
	}
	note(&r.rejected, now.usage.Network.Rejected, "connections were refused, because maxclients was reached", "connection")
}

// noteOverload records when a CPU overload begins, changes its source or ends.
func (r *Recorder) noteOverload(at time.Time, source overload.Source) {
	switch source {
	case r.overload:
	case overload.None:
		r.events.Record(at, report(activity.KindLatency, "this node is no longer overloaded"))
	default:
		r.events.Record(at, problem(activity.KindLatency, "%s", source.Describe("this node")))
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
	r.wasReady = r.wasReady || r.ready
}

const (
	// frozenAfter is the time between two calls of Record that shows that the process did not run.
	frozenAfter = 1500 * time.Millisecond
	// catchUpTime is how long a node that was frozen may take to reconnect and find the leaders.
	catchUpTime = 3 * time.Second
)

// noteOutages records partitions without a leader, and the duration of outages that have ended. was is the time of the
// previous call. A node that has just resumed reports no new outage, because only its own view is out of date.
func (r *Recorder) noteOutages(was, at time.Time, unserved int, ended outage.Ended) {
	if !was.IsZero() && at.Sub(was) > frozenAfter && at.Sub(r.resumed) > 2*catchUpTime { // repeated stalls must not hide an outage
		r.resumed = at
	}
	if r.unserved == 0 && at.Sub(r.resumed) < catchUpTime {
		return
	}

	if unserved > r.unserved {
		e := problem(activity.KindFailover, "no leader for %s (of %d in total)", partitions(unserved), r.topology.Layout().Total())
		e.Topic = "outage"
		r.events.Record(at, e)
	}
	r.unserved = unserved
	if ended.Partitions > 0 {
		e := problem(activity.KindFailover, "%s had no leader", partitions(ended.Partitions))
		e.Topic, e.Longest, r.lastOutage = "outage ended", ended.Longest.Milliseconds(), at
		r.events.Record(at, e)
	}
}

// noteTopology records the differences between two topologies. was is nil on the first call.
func noteTopology(events *activity.Events, at time.Time, self cluster.NodeID, was, now *cluster.Topology, unreachable map[cluster.NodeID]bool) {
	if was == nil || was.Version == now.Version || len(now.Partitions) == 0 {
		return
	}
	if len(was.Partitions) == 0 {
		events.Add(at, "%s joined", self)
		return
	}
	noteLayout(events, at, was.Layout(), now.Layout())
	noteNodes(events, at, was, now, unreachable)
}

func noteLayout(events *activity.Events, at time.Time, was, now *layout.Cluster) {
	if n := now.Durable().Count(); n != was.Durable().Count() && now.Cache().Count() == 0 {
		events.Add(at, "the cluster was split into %s", partitions(n))
	} else if n != was.Durable().Count() {
		events.Add(at, "the durable data was split into %s", partitions(n))
	}
	if n := now.Cache().Count(); n > max(was.Cache().Count(), 1) {
		events.Add(at, "the cache was split into %s", partitions(n))
	}
	for _, db := range slices.Concat(was.CacheDatabases(), now.CacheDatabases()) {
		if kind := now.KindIn(db); kind != was.KindIn(db) {
			events.Add(at, "database %d became a %s database, and started empty", db, kind)
		}
	}
}

// noteNodes records changes of the members, and updates unreachable. A node that has just joined may not be
// reachable yet, which is no failure.
func noteNodes(events *activity.Events, at time.Time, was, now *cluster.Topology, unreachable map[cluster.NodeID]bool) {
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
			unreachable[n.ID] = true
			events.Record(at, problem(activity.KindFailover, "%s is unreachable", n.ID))
		case !old.Alive && n.Alive && unreachable[n.ID]:
			events.Record(at, report(activity.KindFailover, "%s is reachable again", n.ID))
		}
		if n.Alive {
			delete(unreachable, n.ID)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(before)) {
		delete(unreachable, id)
		events.Add(at, "%s left the cluster", id)
	}
}

func partitions(n int) string {
	if n == 1 {
		return "1 partition"
	}
	return strconv.Itoa(n) + " partitions"
}
