package shard

import (
	"time"

	"github.com/cachedserver/cached/server/engine"
)

// A stale read must see the earlier writes of its connection. The local replica has them if it has reached a mark
// (followerread.go) that was requested after their acknowledgement. Otherwise the read goes to the leader.

// lacksOwnWrite reports whether a stale read of key in partition p must go to the leader for that reason.
// Without a leader, only reads in the pipeline of a write do so, because LOCAL reads must stay available.
func (l *Log) lacksOwnWrite(c *engine.Call, p int, key []byte) bool {
	if c.Writes == nil {
		return false
	}
	at, pipelined := c.Writes.LastWrite(key)
	return at != 0 && !l.hasWritesUntil(p, at) && (pipelined || l.leaders.HasLeader(p))
}

// hasWritesUntil reports whether the local replica is known to have all writes that were acknowledged until at.
// If necessary, it requests a mark for later calls.
func (l *Log) hasWritesUntil(p int, at time.Duration) bool {
	if l.leaders.Leads(p) {
		return l.host.Cluster.Readable(p) && !l.parts[p].undecided()
	}
	f, epoch, applied := &l.parts[p].follower, l.host.Cluster.Epoch(p), l.host.Cluster.Applied(p)
	isReached := func(m *mark) bool { return m != nil && m.epoch == epoch && m.index <= applied }
	proves := func(m *mark) bool { return isReached(m) && m.at > at }
	if proves(f.reached.Load()) {
		return true
	}
	latest, awaited := f.mark.Load(), f.awaited.Load()
	switch {
	case isReached(latest):
		f.reached.Store(latest)
		f.awaited.Store(nil)
	case isReached(awaited):
		f.reached.Store(awaited)
		f.awaited.Store(latest)
	case awaited == nil || awaited.epoch != epoch:
		f.awaited.Store(latest)
	}
	if latest == nil || latest.epoch != epoch || latest.at <= at {
		l.askApplied(p)
	}
	return proves(f.reached.Load())
}
