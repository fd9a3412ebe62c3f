package machine

import (
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/replica"
)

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
	host         *host.Host
	replicas     []*replica.Replica
	wake         chan struct{}
	freeingUntil atomic.Int64 // ms; see ExpiryFreesMemory
	fruitless    atomic.Bool  // the last round has left work and freed nothing
	urgent       atomic.Bool  // a mass expiry waits for the partitions' time
}

// ExpireAll deletes expired data in rounds until the host is closed. It sleeps while there is none.
func (m *Machine) ExpireAll() {
	var next <-chan time.Time
	for {
		select {
		case <-m.host.Quit:
			return
		case <-m.expirer.wake:
		case <-next:
		}
		if next = nil; m.expirer.expireRound() {
			next = time.After(expireRest)
		}
	}
}

// OwesExpiryEvents reports whether ExpiryDuty.OwesExpiryEvents holds for any partition.
func (m *Machine) OwesExpiryEvents() bool {
	return slices.ContainsFunc(m.replicas, func(r *replica.Replica) bool { return r.Duty.OwesExpiryEvents() })
}

// expireRound deletes some expired data of every partition, and reports whether more is left.
func (e *expirer) expireRound() (more bool) {
	freed, urgent := false, e.urgent.Swap(false)
	for p := range e.host.Layout().All() {
		r := e.replicas[p]
		if !r.Clock.HasExpired() {
			if urgent || r.ExpiryLags(expireGrace) {
				r.CheckExpiry()
			}
			continue
		}
		before, slices := e.host.Keyspace.PartitionSize(p), 0
		for ; slices < expireSlices && r.ExpireSome(expireSlice); slices++ {
			runtime.Gosched() // clients go first
		}
		// Data that expires during the round waits for the next tick, unless the partition is behind or was busy.
		more = more || slices == expireSlices || r.Gate()&1 != 0 && r.Clock.HasExpired()
		if slices == expireSlices && e.host.Keyspace.PartitionSize(p) < before {
			e.freeingUntil.Store(clock.Steady() + expireGrace)
			freed = true
		}
	}
	e.fruitless.Store(more && !freed)
	return more
}

// ExpiryFreesMemory reports whether a backlog of expired data is being deleted, so that no live
// key need be evicted yet. In that case it starts the next round without a rest.
func (e *expirer) ExpiryFreesMemory(now int64) bool {
	backlog := now < e.freeingUntil.Load()
	for p := range e.host.Layout().All() {
		backlog = backlog || !e.fruitless.Load() && e.replicas[p].ExpiryLags(expireGrace)
	}
	if !backlog && !e.fruitless.Load() && e.massExpiryBegins() {
		backlog = true
		e.urgent.Store(true)
	}
	if backlog {
		host.Signal(e.wake)
	}
	return backlog
}

// massExpiryBegins reports whether many keys have just become due. Evictions cannot wait for every due key,
// because a busy cache always has some.
func (e *expirer) massExpiryBegins() bool {
	left := int64(massExpiry)
	for p := range e.host.Layout().All() {
		if now := e.replicas[p].Clock.Now(); left > 0 && e.host.Keyspace.DueIn(p) >= now-massWindow && e.replicas[p].Gate()&1 == 0 {
			left -= e.host.Keyspace.CountDue(p, now-1, left)
		}
	}
	return left <= 0
}
