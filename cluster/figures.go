package cluster

import (
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/cluster/health"
	"github.com/cachedserver/cached/cluster/internal/quorum"
	"github.com/cachedserver/cached/cluster/meta"
)

// Figures are what this node alone knows of its cluster, for its metrics: cheap,
// nobody is asked.
type Figures struct {
	Ready              bool
	Nodes, Alive       int
	Leaderless         int    // partitions that have no leader as far as this node knows
	Led, Replicas      int    // here
	Filling            int    // copies being filled here
	Lag                uint64 // entries, of the copy that is furthest behind a leader here
	Behind             int    // copies of partitions led here that are not caught up
	Elections          uint64 // won
	LeadsMeta          bool
	MetaLeader         bool // there is one
	Lost               int  // partitions recreated, empty, in the cluster's life
	Resets             int  // how many of those were reset by partition-loss-policy
	CacheResets        int  // how often cache partitions restarted empty after a failure
	CacheOneCopy       int  // cache partitions with one replica that should have two
	LogBytes, LogBound int64
	ClockOff           time.Duration
	Clock              clock.Condition
	FuturePartitions   int // replicas here whose time is in the future
	Health             health.State
	Disk               health.Space
	NoRoom             int // partitions that need a replica for which no node has room
	AwaitingCopy       int // leaderless partitions that may recover from a log on a member's disk
	Bus                bus.Stats
	Wanted, Fewest     int // copies wanted of each durable partition; the fewest that one has
}

// MetaLeader is the node that leads the meta group, "" if this one knows of none.
func (n *Node) MetaLeader() NodeID { return n.metadata.Leader() }

// Figures reads them.
func (n *Node) Figures() Figures {
	s := n.Meta()
	f := Figures{
		Nodes: len(s.Nodes), Elections: n.replicas.ElectionsWon(), LeadsMeta: n.metadata.Leads(), MetaLeader: n.metadata.Leader() != "",
		Lost: len(s.Lost), LogBytes: n.proc.Budget().Used(), LogBound: n.proc.Budget().Total(),
		Bus: n.proc.Bus().Stats(), Wanted: s.Replicas, Resets: s.Resets, CacheResets: s.CacheResets, Health: n.Health(n.me.Node), Disk: n.DiskSpace(),
	}
	clockStatus := n.options.Clock.Status()
	f.Clock, f.ClockOff, f.FuturePartitions = clockStatus.Condition(), clockStatus.Behind, len(n.replicas.FuturePartitions())
	f.Ready, _ = n.Ready()
	for _, m := range n.Topology().Nodes {
		if m.Alive {
			f.Alive++
		}
	}
	for _, p := range n.Topology().All() {
		if p.Leader == "" {
			f.Leaderless++
		}
	}
	f.copies(s, n.me.Node)
	f.CacheOneCopy = cachePartitionsWithOneCopy(s)
	t := n.replicas.Totals()
	f.Replicas, f.Led, f.Lag, f.Behind = t.Replicas, t.Led, t.Lag, t.Behind
	return f
}

// Held is how many of the cluster's durable partitions this node has whole copies of.
func (n *Node) Held() (held, of int) {
	s := n.Meta()
	for p, part := range s.DurablePartitions() {
		if r := part.Find(n.me.Node); r != nil && r.Role != meta.Learner && !s.Dead(r) && n.replicas.Hosts(p) {
			held++
		}
	}
	return held, len(s.DurablePartitions())
}

func (f *Figures) copies(s *meta.State, self NodeID) {
	for p, part := range s.All() {
		votes := 0
		for i := range part.Replicas {
			if r := &part.Replicas[i]; r.Role == meta.Learner {
				if r.Node == self {
					f.Filling++
				}
			} else if !s.Dead(r) {
				votes++
			}
		}
		if quorum.LacksRoom(s, part) {
			f.NoRoom++
		}
		if quorum.AwaitsCopy(s, part) {
			f.AwaitingCopy++
		}
		if p == 0 || votes < f.Fewest && !part.Cache {
			f.Fewest = votes
		}
	}
}

// cachePartitionsWithOneCopy returns Figures.CacheOneCopy. It is 0 if the cache is unused or cannot have two replicas.
func cachePartitionsWithOneCopy(s *meta.State) (count int) {
	members := slices.DeleteFunc(s.NodeIDs(), func(id NodeID) bool { return s.Nodes[id].State == meta.Removed })
	if len(members) < 2 || s.Replicas < 2 || len(s.Cache.Databases) == 0 {
		return 0
	}

	for _, part := range s.CachePartitions() {
		if len(quorum.Holders(s, part)) == 1 {
			count++
		}
	}
	return count
}
