package group

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/cluster/alarm"
)

// A group is quiet while all of its log is committed and its followers know that. Raft's timers
// end at random times, and each wakes a node that has nothing else to do. So in a quiet group
//
//   - a follower's Raft is not woken for heartbeats, nor by its own timer (campaign.go);
//   - the appends without entries, by which a leader's Raft repeats its commit index, wait for a
//     moment at which those of all groups leave together.
//
// Heartbeats are still sent and answered (heartbeat.go).

// quiet tells those who wait in a quiet group of its end.
type quiet struct {
	ended atomic.Pointer[chan struct{}] // nil: nobody waits
}

// watch returns a channel that the next end closes.
func (q *quiet) watch() <-chan struct{} {
	for {
		if c := q.ended.Load(); c != nil {
			return *c
		}
		c := make(chan struct{})
		if q.ended.CompareAndSwap(nil, &c) {
			return c
		}
	}
}

// end is called when entries were logged, or leadership may be lost.
func (q *quiet) end() {
	if q.ended.Load() == nil {
		return
	}
	if c := q.ended.Swap(nil); c != nil {
		close(*c)
	}
}

// quietCommit is the time between the appends of a quiet group. Raft asks for each after one to
// two times Commit.
func (t Timings) quietCommit() time.Duration { return 6 * t.Commit }

// holdWhileQuiet keeps Raft's replication of a follower, which is about to send args, while the
// group is quiet. True: it still is, and args are due. They tell the commit index to a follower that
// has been restarted unnoticed.
func (g *Group) holdWhileQuiet(p *peer, args *raft.AppendEntriesRequest) (due bool) {
	last := args.PrevLogEntry
	if len(args.Entries) > 0 || args.LeaderCommitIndex < last || p.committed.Load() < last || p.end() < last {
		return false
	}
	ended := g.quiet.watch() // first, so that no end is missed
	if logged, _ := g.log.LastIndex(); logged != last || !g.ready() || g.Leads() != args.Term {
		return false
	}
	select {
	case <-time.After(alarm.UntilNext(g.opts.Timings.quietCommit())):
		return true
	case <-ended:
	case <-g.wire.stop:
	}
	return false
}

// bringsNothingNew reports whether a heartbeat of Raft's term would only tell this follower's Raft
// that its leader lives, and Raft will not look at that for long.
func (g *Group) bringsNothingNew(heartbeat *raft.AppendEntriesRequest) bool {
	r, long := g.raft(), g.opts.Timings.followerTimeout()
	_, leader := r.LeaderWithID()
	return string(leader) == string(heartbeat.ID) && heartbeat.PrevLogTerm == r.LastIndex() &&
		g.snapshots.filling.Load() == 0 && g.raftTimeout() == long && time.Since(r.LastContact()) < long/2
}
