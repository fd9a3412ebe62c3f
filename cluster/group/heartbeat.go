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

// leaderTimeout is Raft's HeartbeatTimeout on a leader. Raft sends a heartbeat when there was
// none for one to two tenths of it.
func (t Timings) leaderTimeout() time.Duration { return 3 * t.Heartbeat }

// heartbeatInterval is the time between two heartbeats.
func (t Timings) heartbeatInterval() time.Duration { return t.leaderTimeout() / 10 }

// scheduleHeartbeats sets the timer of heartbeatLoop.
func (l *leadership) scheduleHeartbeats() {
	l.heartbeatTimer.Reset(alarm.UntilNext(l.group.opts.Timings.heartbeatInterval()))
}

// heartbeatLoop has Raft send heartbeats while this replica leads, and releases the log that is held
// for peers that do not answer them. It is a goroutine of its own, since VerifyLeader may wait for
// Raft's main thread, which may wait for watch.
func (l *leadership) heartbeatLoop(stop <-chan struct{}) {
	defer l.wg.Done()
	for {
		select {
		case <-l.heartbeatTimer.C:
		case <-stop:
			return
		}
		if r := l.group.raft(); r.State() == raft.Leader {
			r.VerifyLeader() // the future is of no use: it counts answers to older requests too
			l.scheduleHeartbeats()
			l.group.peers.expire(l.group.opts.Now())
		}
	}
}
