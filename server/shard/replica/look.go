package replica

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/server/store"
)

const (
	// lookFor is how long Look waits for a majority, if the lease of a quiet partition has run out.
	lookFor = 2 * time.Second
	// lookWait is how long it waits for runs to be committed. Its caller has other partitions to look at.
	lookWait = 100 * time.Millisecond
)

func (r *Replica) Look(db *store.DB, keys KeySet, look func()) bool {
	try := func() bool {
		gate, admitted := r.admitKeys(keys, false)
		if !admitted || !r.Leads() || !r.host.Cluster.Readable(r.p) {
			return false
		}
		db.Begin(r.Clock.Now(), true)
		look()
		return r.gate.Load() == gate
	}
	if !try() && (r.Undecided() || !r.tryBehindRuns(keys, try)) {
		return false
	}
	if r.host.Cluster.LeaseHolds(r.p) {
		return true
	}
	ctx, stop := context.WithTimeout(context.Background(), lookFor)
	defer stop()
	return r.host.ConfirmLeader(ctx, r.p) == nil
}

// tryBehindRuns calls try when keys hold committed values, unless that takes longer than lookWait.
func (r *Replica) tryBehindRuns(keys KeySet, try func() bool) bool {
	var claimed atomic.Bool
	tried := make(chan bool, 1)
	r.whenReadable(keys, false, func() {
		if !claimed.Swap(true) {
			tried <- try()
		}
	})
	late := time.NewTimer(lookWait)
	defer late.Stop()
	select {
	case ok := <-tried:
		return ok
	case <-late.C:
		return claimed.Swap(true) && <-tried
	}
}
