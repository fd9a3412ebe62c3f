package group

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// Lazy followers. A write is acknowledged when a majority has it, so of three replicas the
// third could have it later. Where each entry takes but little time the messages cost
// more than what is in them: so the followers that a majority needs (the quorum followers) get
// every entry at once, and the others what has gathered since their last message.
//
// Nothing that Raft promises changes: a lazy follower's replication thread, having sent, comes
// back to Raft a little later, as one does whose way is longer. So a lazy follower is held
// only while that does not matter to anybody:
//
//   - the quorum followers answer heartbeats, have the log, and are not much further away;
//   - what it is held back from is committed all the same: else a quorum follower is slow or
//     gone, and nobody is held for a while;
//   - the log in memory keeps many times what gathers meanwhile.
const (
	// lazyInterval is the pace of messages to a lazy follower.
	lazyInterval = 15 * time.Millisecond
	// leastPatience and mostPatience bound how much longer a lazy follower is held to see
	// something committed.
	leastPatience = 2500 * time.Microsecond
	mostPatience  = 20 * time.Millisecond
	// eagerFor is how long nobody is held when quorum followers do not suffice.
	eagerFor = 200 * time.Millisecond
	// slackTrip is what a quorum follower may be away more than the nearest follower, beside half as much again.
	slackTrip = 300 * time.Microsecond
	// lazyBytes and unsplitLazyBytes are the values of Budget.batchLimit.
	lazyBytes        = 32 << 10
	unsplitLazyBytes = 256 << 10
)

// roundTripper is a transport that knows how long a follower's answers to appends take.
type roundTripper interface {
	RoundTrip(id raft.ServerID) time.Duration // 0: not known
}

// follower is what tells quorum followers from lazy ones.
type follower struct {
	id   ServerID
	peer *peer
	trip time.Duration
	fit  bool // it answers, has the log, and is healthy

	inQuorum bool
	eager    bool // it is in the quorum, or holds a read lease
}

// chooseQuorumFollowers finds out which followers are lazy: all but as many as make a majority with
// the leader. Those are the next ones by name behind the leader's, the same for all
// groups of a node, so that their messages travel together.
func (g *Group) chooseQuorumFollowers(term uint64, now time.Duration) {
	list, needed := g.followers(term, now)
	nearest := nearestTrip(list)
	var quorum []*peer
	for i := range list {
		f := &list[i]
		if f.inQuorum = f.fit && needed > 0 && f.trip <= nearest+nearest/2+slackTrip; f.inQuorum {
			needed--
		}
		f.eager = f.inQuorum || !f.peer.silent.Load() && g.holds.wantsEntries(f.id, now)
		if f.eager {
			quorum = append(quorum, f.peer)
		}
	}
	g.fastPath.start(term, quorum)
	patience := leastPatience
	for _, f := range list {
		f.peer.eager.Store(f.eager)
		f.peer.lazy.Store(needed == 0 && !f.eager)
		if f.inQuorum {
			patience = max(patience, min(4*f.trip, mostPatience))
		}
	}
	g.patience.Store(int64(patience))
}

// nearestTrip returns the shortest round trip of a fit follower.
func nearestTrip(list []follower) (nearest time.Duration) {
	for _, f := range list {
		if f.fit && (nearest == 0 || f.trip < nearest) {
			nearest = f.trip
		}
	}
	return nearest
}

// followers lists the other voters in their order behind this one, and how many of them
// a majority needs.
func (g *Group) followers(term uint64, now time.Duration) (list []follower, needed int) {
	way, known := g.opts.Transport.(roundTripper)
	if !known {
		return nil, 0
	}
	voters := 0
	for _, s := range g.raft().GetConfiguration().Configuration().Servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		if ServerID(s.ID) == g.opts.Local {
			continue
		}
		f := follower{id: ServerID(s.ID), peer: g.peers.get(s.ID, term), trip: way.RoundTrip(s.ID)}
		f.fit = f.trip > 0 && f.peer.follows(now-2*g.opts.Timings.Heartbeat) && (g.opts.Avoid == nil || !g.opts.Avoid(f.id))
		list = append(list, f)
	}
	slices.SortFunc(list, func(a, b follower) int { return behind(g.opts.Local, a.id, b.id) })
	return list, voters / 2
}

// batchInterval counts in units of lazyInterval, and tells what is left of the present one. Groups with the
// same voters have it together. The voters take turns, so that those who share a machine do
// not all apply what has gathered at one moment, while clients wait.
func (g *Group) batchInterval() (n, left time.Duration) {
	now := g.opts.Now() + time.Duration(g.phase.Load())
	return now / lazyInterval, lazyInterval - now%lazyInterval
}

// setPhase finds this replica's place among the voters.
func (g *Group) setPhase(c Configuration) {
	voters, before := 0, 0
	for _, s := range c.Servers {
		if s.Voter {
			voters++
			if s.ID < g.opts.Local {
				before++
			}
		}
	}
	g.phase.Store(int64(lazyInterval) * int64(before) / int64(max(voters, 1)))
}

// delayLazyFollower keeps a lazy follower's replication thread, which has just sent args, until the next
// message is due. All of a node's groups send then, so that it is one for the system.
func (g *Group) delayLazyFollower(args *raft.AppendEntriesRequest) {
	now := g.opts.Now()
	n := len(args.Entries)
	if n == 0 || n > maxAppend/2 || int64(now) < g.eagerUntil.Load() || g.nearLargeEntry() || !g.log.mayDelay(args.Entries) {
		return
	}
	sent := args.Entries[n-1].Index
	_, left := g.batchInterval()
	time.Sleep(left)
	if g.committedBeyond(sent) {
		return
	}
	// It may have been logged a moment ago. Where all are slow, for processors are
	// scarce, more messages make it worse.
	if time.Sleep(time.Duration(g.patience.Load())); !g.committedBeyond(sent) {
		g.eagerUntil.Store(int64(g.opts.Now() + eagerFor))
	}
}

// batchedCommit is the commit index that followers are sent. It advances once per lazyInterval unless much has been
// sent, so that a follower applies many entries together, and none while a client waits for its answer.
type batchedCommit struct {
	index    uint64
	interval time.Duration // in which it last advanced; see batchInterval
	bytes    int64         // sent since then
}

// advance updates the index for a message with entries.
func (c *batchedCommit) advance(g *Group, committed uint64, entries []*raft.Log) {
	limit := g.log.budget.batchLimit()
	if now, _ := g.batchInterval(); now != c.interval || c.bytes > limit || g.nearLargeEntry() {
		*c = batchedCommit{index: g.announced(committed), interval: now}
	}
	for _, e := range entries {
		if c.bytes += cost(e); cost(e) > limit {
			g.log.budget.largeUntil.Store(int64(g.opts.Now() + lazyInterval))
		}
	}
}

// nearLargeEntry reports whether a group of this node has just sent a large entry. Followers apply those without delay.
// They must then not wait for small entries either, which may be the evictions that have made room for the large ones.
func (g *Group) nearLargeEntry() bool { return int64(g.opts.Now()) < g.log.budget.largeUntil.Load() }

// committedBeyond reports whether something was committed that a lazy follower has not, unless it has all.
func (g *Group) committedBeyond(sent uint64) bool {
	return g.raft().LastIndex() <= sent || g.committed() > sent
}

// mayDelay tells whether what gathered for a replica is little beside what the log keeps.
func (l *log) mayDelay(entries []*raft.Log) bool {
	var bytes int64
	for _, e := range entries {
		bytes += cost(e)
	}
	return bytes <= l.mostDelayed()
}

// batchLimit returns how many bytes of entries a follower may receive or apply late. Many partitions need a small
// limit, because each may hold back the evictions that make room for the writes of the others. A cluster that has not
// split can also batch values of the size of a web page.
func (b *Budget) batchLimit() int64 {
	const unsplitGroups = 3 // the metadata, a durable partition and a cache partition
	if b.groups.Load() > unsplitGroups {
		return lazyBytes
	}
	return min(max(b.idleLimit()/8, lazyBytes), unsplitLazyBytes)
}

// mostDelayed is what may gather for a replica at most.
func (l *log) mostDelayed() int64 { return min(l.budget.batchLimit(), l.budget.idleLimit()/8) }

// heavy reports whether Raft is to count at once: the log has more than it keeps when calm and than
// may gather, or has dropped from memory what only Raft can apply now.
func (l *log) heavy() bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.bytes > l.budget.idleLimit()+l.mostDelayed() || l.disk != nil && l.entries.n > 0 && l.first > l.applied+1
}
