package shard

import (
	"runtime"
	"time"

	"github.com/cachedserver/cached/cluster/alarm"
	"github.com/cachedserver/cached/server/shard/wire"
)

const (
	tickEvery   = 100 * time.Millisecond
	expireSlice = 256                  // due keys that are looked at in a partition at a time
	expireFor   = 5 * time.Millisecond // at most, in a partition and a tick
)

// tick is the work in the background: time passes in partitions that we lead and in
// which something is due, and what has expired goes.
func (l *Log) tick() {
	t := time.NewTimer(alarm.UntilNext(tickEvery))
	defer t.Stop()
	for n := 1; ; n++ {
		select {
		case <-l.quit:
			return
		case <-t.C:
		}
		t.Reset(alarm.UntilNext(tickEvery))
		now := l.o.Clock.Millis()
		for p := range l.parts {
			l.parts[p].setReadOnly(l.o.Unwritable != nil && l.o.Unwritable(p))
			l.parts[p].checkTime(now)
			l.parts[p].tick()
			l.parts[p].askOutcome(nowMs())
			l.parts[p].admitWaiting() // reads that a transaction interrupted just before a long pause
			l.parts[p].refuseBusy()
			l.parts[p].endHeld(nowMs())
			l.parts[p].tellMirrors()
			l.parts[p].tellTombstoneLimit()
			l.parts[p].publishEvictions()
		}
		l.activity.tick()
		l.findLeaderless()
		l.endRemote()
		l.cancelAgain()
		l.memory.Tick()
		if n%ruleEvery == 0 {
			l.sendMissingRules()
		}
		if n%roomySampleTicks == 0 || l.mayEvictSoon() {
			l.sendAccessSamples()
		}
		l.renewReadLeases()
		l.engine.ExpireLent(time.Now())
	}
}

// tick removes what has expired by the partition's time, which no entry can bring
// back: so each replica does it for itself, and only that time passes is replicated.
// In the millisecond of its expiry a key still lives by the rules of newer entries.
func (pt *partition) tick() {
	due := pt.log.ks.DueIn(pt.p)
	if due >= pt.now() {
		return
	}
	if due >= pt.latestEntryTime.Load() {
		if pt.leads.Load() {
			pt.proposeTick()
		}
		return
	}
	for end := time.Now().Add(expireFor); pt.expireSome() && time.Now().Before(end); {
		runtime.Gosched() // who has work goes first
	}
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
	return pt.log.ks.ExpireIn(pt.p, pt.latestEntryTime.Load()-1, expireSlice)
}

// proposeTick proposes that time passes, if nothing else is on the way that says so.
func (pt *partition) proposeTick() {
	pt.mu.Lock()
	if pt.working || len(pt.inflight) > 0 || len(pt.queued) > 0 || pt.shutFor != 0 {
		pt.mu.Unlock()
		return
	}
	pr := pt.track(nil)
	pt.mu.Unlock()
	e := pt.head(wire.KindTick, pr.proposalID)
	pr.entry = e.AppendHead(nil)
	pt.log.cluster.Propose(pt.p, pr.entry, pr.failed)
}
