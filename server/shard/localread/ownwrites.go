package localread

import (
	"time"

	"github.com/cachedserver/cached/server/engine"
)

// lacksOwnWrite reports whether a stale read of key in partition p must go to the leader to see its connection's writes.
// Without a leader, only reads in the pipeline of a write do so, because LOCAL reads must stay available.
func (r *Reader) lacksOwnWrite(c *engine.Call, p int, key []byte) bool {
	if c.Writes == nil {
		return false
	}
	at, pipelined := c.Writes.LastWrite(key)
	return at != 0 && !r.hasWritesUntil(p, at) && (pipelined || r.leaders.HasLeader(p))
}

// hasWritesUntil reports whether the local replica is known to have all writes that were acknowledged until at.
// If necessary, it requests a read index for later calls.
func (r *Reader) hasWritesUntil(p int, at time.Duration) bool {
	if r.leaders.Leads(p) {
		return r.host.Cluster.Readable(p) && !r.sources[p].Undecided()
	}
	f, epoch, applied := r.sources[p], r.host.Cluster.Epoch(p), r.host.Cluster.Applied(p)
	isReached := func(m *readIndex) bool { return m != nil && m.epoch == epoch && m.index <= applied }
	proves := func(m *readIndex) bool { return isReached(m) && m.at > at }
	if proves(f.reached.Load()) {
		return true
	}
	latest, awaited := f.latestIndex(), f.awaited.Load()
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
		r.askApplied(p)
	}
	return proves(f.reached.Load())
}
