package localread

import (
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
)

// Some clients of Redis Cluster write to the master and read from a replica by default. They usually see their own writes,
// because Redis replicates immediately, whereas a lazy follower lags by milliseconds. Reads on the replica port therefore
// ask for a read lease whatever it costs, and go to the leader when the lease shows that their key is changing.
// If no lease is granted, they are ordinary bounded reads.

const (
	// replicaPortLinger is how long a lease stays wanted after the last read.
	replicaPortLinger = time.Second
	// leaseStartup is how long reads go to the leader while the lease is being requested.
	leaseStartup = 300 * time.Millisecond
)

// replicaPortReads records when a partition was read on the replica port. Times are by Cluster.Now.
type replicaPortReads struct {
	wantedUntil  atomic.Int64
	startupUntil atomic.Int64
}

func (d *replicaPortReads) note(now time.Duration) {
	left := time.Duration(d.wantedUntil.Load()) - now
	if left <= 0 {
		d.startupUntil.Store(int64(now + leaseStartup))
	}

	// Most reads skip the store, so that event loops do not contend for the cache line.
	if left < replicaPortLinger*9/10 {
		d.wantedUntil.Store(int64(now + replicaPortLinger))
	}
}

func (d *replicaPortReads) wantLease(now time.Duration) bool {
	return int64(now) < d.wantedUntil.Load()
}

// prefersLease reports whether a call is a bounded read on the replica port.
func prefersLease(c *engine.Call) bool {
	return c.Replica && c.Age != command.Newest && c.Age != command.ByLease && c.Age != command.AnyAge
}

// awaitsLeasedWrite reports whether a read on the replica port must go to the leader to see the latest write of key.
func (r *Reader) awaitsLeasedWrite(c *engine.Call, p int, key []byte) bool {
	src := r.sources[p]
	if !prefersLease(c) || src.Leads() {
		return false
	}

	now := r.host.Cluster.Now()
	src.replicaPort.note(now)
	if t := src.pending.Load(); t != nil {
		if lease := t.lease.Load(); lease != nil && now < lease.until {
			v := replicaView{src: src, pending: t, applied: r.host.Cluster.Applied(p)}
			return v.applied < lease.start || v.hides(key)
		}
	}
	return int64(now) < src.replicaPort.startupUntil.Load() && r.asksForLeases() && r.leaders.HasLeader(p)
}
