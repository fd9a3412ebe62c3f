package replica

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/server/store"
)

const (
	lookLeaderTimeout = 2 * time.Second        // for a majority, if the lease of an idle partition has expired
	lookCommitTimeout = 100 * time.Millisecond // for runs to commit; short, because the caller has other partitions to read
)

// Look calls look to read keys through db, which holds no lock. It returns false if this node does not lead or the data
// may be uncommitted. look may be called twice and on another goroutine; the last call counts.
func (r *Replica) Look(db *store.DB, keys KeySet, look func()) bool {
	try := func() bool {
		gate, admitted := r.admitKeys(keys, false)
		if !admitted || !r.Leads() || !r.Settled() || !r.host.Cluster.Readable(r.p) {
			return false
		}
		db.Begin(r.Clock.Now(), true)
		look()
		return r.gate.Load() == gate
	}
	if !try() && (r.Undecided() || !r.tryWhenReadable(keys, try)) {
		return false
	}
	if r.host.Cluster.LeaseHolds(r.p) {
		return true
	}
	ctx, stop := context.WithTimeout(context.Background(), lookLeaderTimeout)
	defer stop()
	return r.host.ConfirmLeader(ctx, r.p) == nil
}

// tryWhenReadable calls try when keys hold committed values, unless that takes longer than lookCommitTimeout.
func (r *Replica) tryWhenReadable(keys KeySet, try func() bool) bool {
	var claimed atomic.Bool
	tried := make(chan bool, 1)
	r.whenReadable(keys, false, func() {
		if !claimed.Swap(true) {
			tried <- try()
		}
	})
	late := time.NewTimer(lookCommitTimeout)
	defer late.Stop()
	select {
	case ok := <-tried:
		return ok
	case <-late.C:
		return claimed.Swap(true) && <-tried
	}
}
