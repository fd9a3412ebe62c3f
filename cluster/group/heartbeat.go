package group

import (
	"time"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/cluster/alarm"
)

// Raft sends each follower of each group its heartbeats at random times of its own, so an idle node would
// wake for every one. Here all leaders of a node send theirs at the same moment, in one write to each peer.
// VerifyLeader is Raft's way to ask for heartbeats at once.
//
// Raft's own timer stays. It fires only where this one is late, as when Raft's main thread waits for a disk.
//
// In an idle group, one that has had no new entry for long, heartbeats are a third further apart. Their
// interval is then a multiple of alarm.Tick, so they, and Raft's check of the leader's majority, wake no node.
// Leases and timeouts are as long as ever.

// idleAfter is how long a group has had no new entry when it is idle.
func (t Timings) idleAfter() time.Duration { return 20 * t.Heartbeat }

// heartbeatInterval is the time between two heartbeats.
func (l *leadership) heartbeatInterval() time.Duration {
	timeout := l.group.opts.Timings.Heartbeat
	if l.idle.Load() {
		return timeout * 4 / 10
	}
	return timeout * 3 / 10
}

// leaderTimeout is Raft's HeartbeatTimeout on a leader. Raft sends a heartbeat when there was
// none for one to two tenths of it.
func (l *leadership) leaderTimeout() time.Duration { return 10 * l.heartbeatInterval() }

// scheduleHeartbeats sets the timer of heartbeatLoop.
func (l *leadership) scheduleHeartbeats() {
	l.heartbeatTimer.Reset(alarm.UntilNext(l.heartbeatInterval()))
}

// heartbeatLoop has Raft send heartbeats while this replica leads, and releases the log that is held
// for peers that do not answer them. It is a goroutine of its own, since VerifyLeader may wait for
// Raft's main thread, which may wait for watch.
func (l *leadership) heartbeatLoop(stop <-chan struct{}) {
	defer l.wg.Done()
	var last uint64         // the last entry of the log,
	var since time.Duration // and since when it is that
	for {
		select {
		case <-l.heartbeatTimer.C:
		case <-stop:
			return
		}
		g, r := l.group, l.group.raft()
		if r.State() != raft.Leader {
			continue
		}
		now := g.opts.Now()
		if index := r.LastIndex(); index != last {
			last, since = index, now
			l.lastEntryAt.Store(int64(now))
		}
		l.setIdle(now-since >= g.opts.Timings.idleAfter() && !g.HasReadLeases()) // read leases end before the leader's
		if g.DiskWait() < l.heartbeatInterval() {                                // Raft's queue would fill up and block this loop
			r.VerifyLeader() // the future is of no use: it counts answers to older requests too
		}
		l.scheduleHeartbeats()
		g.peers.expire(now)
		g.endRefusedTerm()
	}
}

// setIdle notes whether the group is idle, and has Raft's own timer follow.
func (l *leadership) setIdle(idle bool) {
	if l.idle.Swap(idle) == idle {
		return
	}
	g := l.group
	g.setRaftTimeout(l.leaderTimeout())
	if g.raft().State() != raft.Leader { // lost may have set a follower's timeout just before
		g.setRaftTimeout(g.opts.Timings.Heartbeat)
	}
}
