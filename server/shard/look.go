package shard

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

// Look has look read a partition through a view, which holds no lock. False: we do not lead the
// partition, or what was read may not be committed. look may be called twice, and on another goroutine; the
// last call counts.
func (l *Log) Look(db *store.DB, p int, look func()) bool { return l.parts[p].look(db, everyKey, look) }

// LookAtKey is Look at one key and its mark. It does not wait for runs that change other keys.
func (l *Log) LookAtKey(db *store.DB, p int, key []byte, look func()) bool {
	return l.parts[p].look(db, keySetOf(key), look)
}

func (pt *partition) look(db *store.DB, keys keySet, look func()) bool {
	l := pt.log
	try := func() bool {
		gate, admitted := pt.admitKeys(keys, false)
		if !admitted || !pt.Leads() || !l.host.Cluster.Readable(pt.p) {
			return false
		}
		db.Begin(pt.now(), true)
		look()
		return pt.gate.Load() == gate
	}
	if !try() && (pt.undecided() || !pt.tryBehindRuns(keys, try)) {
		return false
	}
	if l.host.Cluster.LeaseHolds(pt.p) {
		return true
	}
	ctx, stop := context.WithTimeout(context.Background(), lookFor)
	defer stop()
	return l.host.ConfirmLeader(ctx, pt.p) == nil
}

// tryBehindRuns calls try when keys hold committed values, unless that takes longer than lookWait.
func (pt *partition) tryBehindRuns(keys keySet, try func() bool) bool {
	var claimed atomic.Bool
	tried := make(chan bool, 1)
	pt.behindRuns(keys, false, func() {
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
