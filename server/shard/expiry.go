package shard

import (
	"runtime"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// Each replica deletes what has expired by its partition's time, which no entry can bring back. Only
// the passage of time is replicated, so the pace of deletion is a local choice.

const (
	expireSlice  = 256                  // keys or fields that are deleted under one hold of a partition's locks
	expireSlices = 8                    // in a partition and a round: one or two milliseconds of work
	expireRest   = 3 * time.Millisecond // between rounds, as on a standalone node
	expireGrace  = 10                   // ms for which evictions wait after a full round has freed memory
	massExpiry   = 1024                 // due keys on a node that are a backlog before they are overdue
	massWindow   = 100                  // ms for which they are, because only their leader can let time pass
)

// expirer is the state of the goroutine that deletes expired keys and hash fields.
type expirer struct {
	wake         chan struct{}
	freeingUntil atomic.Int64 // ms; see expiryFreesMemory
	fruitless    atomic.Bool  // the last round has left work and freed nothing
	urgent       atomic.Bool  // a mass expiry waits for the partitions' time
}

// expireAll deletes expired data in rounds until none is left, and then sleeps until it is woken.
func (l *Log) expireAll() {
	var next <-chan time.Time
	for {
		select {
		case <-l.host.Quit:
			return
		case <-l.expirer.wake:
		case <-next:
		}
		if next = nil; l.expireRound() {
			next = time.After(expireRest)
		}
	}
}

// expireRound deletes some expired data of every partition, and reports whether more is left.
func (l *Log) expireRound() (more bool) {
	freed, urgent := false, l.expirer.urgent.Swap(false)
	for p := range l.parts {
		pt := l.parts[p]
		if !pt.hasExpired() {
			if urgent || pt.expiryLags() {
				pt.checkExpiry()
			}
			continue
		}
		before, slices := l.host.Keyspace.PartitionSize(p), 0
		for ; slices < expireSlices && pt.expireSome(); slices++ {
			runtime.Gosched() // clients go first
		}
		// Data that expires during the round waits for the next tick, unless the partition is behind or was busy.
		more = more || slices == expireSlices || pt.gate.Load()&1 != 0 && pt.hasExpired()
		if slices == expireSlices && l.host.Keyspace.PartitionSize(p) < before {
			l.expirer.freeingUntil.Store(clock.Steady() + expireGrace)
			freed = true
		}
	}
	l.expirer.fruitless.Store(more && !freed)
	return more
}

// expiryFreesMemory reports whether a backlog of expired data is being deleted, so that no live
// key need be evicted yet. In that case it starts the next round without a rest.
func (l *Log) expiryFreesMemory(now int64) bool {
	backlog := now < l.expirer.freeingUntil.Load()
	for p := 0; p < l.host.Layout().Count() && !backlog && !l.expirer.fruitless.Load(); p++ {
		backlog = l.parts[p].expiryLags()
	}
	if !backlog && !l.expirer.fruitless.Load() && l.massExpiryBegins() {
		backlog = true
		l.expirer.urgent.Store(true)
	}
	if backlog {
		host.Signal(l.expirer.wake)
	}
	return backlog
}

// massExpiryBegins reports whether many keys have just become due. Evictions cannot wait for every due key,
// because a busy cache always has some.
func (l *Log) massExpiryBegins() bool {
	left := int64(massExpiry)
	for p := 0; p < l.host.Layout().Count() && left > 0; p++ {
		if now := l.parts[p].now(); l.host.Keyspace.DueIn(p) >= now-massWindow && l.parts[p].gate.Load()&1 == 0 {
			left -= l.host.Keyspace.CountDue(p, now-1, left)
		}
	}
	return left <= 0
}

// expiryLags reports whether data may have expired more than expireGrace ago, and this node can have it deleted now.
func (pt *partition) expiryLags() bool {
	return pt.log.host.Keyspace.DueIn(pt.p) < pt.now()-expireGrace && pt.gate.Load()&1 == 0 && (pt.Leads() || pt.hasExpired())
}

// checkExpiry starts the deletion of what has expired. If something is due by the node's time
// but not yet by the partition's, the leader proposes that time passes.
func (pt *partition) checkExpiry() {
	switch {
	case pt.log.host.Keyspace.DueIn(pt.p) >= pt.now():
	case pt.hasExpired():
		host.Signal(pt.log.expirer.wake)
	case pt.Leads():
		pt.proposeUnqueued(wire.KindTick, nil, nil)
	}
}

// hasExpired reports whether something may have expired by the partition's time. In the millisecond
// of its expiry a key still lives by the rules of newer entries.
func (pt *partition) hasExpired() bool {
	return pt.log.host.Keyspace.DueIn(pt.p) < pt.latestEntryTime.Load()
}

// expireSome removes a slice of what has expired, and tells whether there is more. Under a savepoint it keeps
// clear of runs and rollbacks. It does not wait for an open gate: steady scripts keep it shut.
func (pt *partition) expireSome() (more bool) {
	if pt.gate.Load()&1 != 0 {
		if !pt.applyMu.TryLock() {
			return false
		}
		defer pt.advanceLater() // somebody may have found applyMu held
		defer pt.applyMu.Unlock()
	}
	pt.expiryMu.Lock()
	defer pt.expiryMu.Unlock()
	return pt.log.host.Keyspace.ExpireIn(pt.p, pt.latestEntryTime.Load()-1, expireSlice)
}
