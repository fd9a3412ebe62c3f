package shard

import (
	"time"

	"github.com/cachedserver/cached/cluster/alarm"
	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/server/shard/host"
)

// tick is the work in the background: time passes in partitions that we lead and in
// which something is due, and what has expired goes.
func (l *Log) tick() {
	t := time.NewTimer(alarm.UntilNext(host.TickInterval))
	defer t.Stop()
	for n := 1; ; n++ {
		select {
		case <-l.host.Quit:
			return
		case <-t.C:
		}
		t.Reset(alarm.UntilNext(host.TickInterval))
		if l.host.Clock.Jumped(time.Now()) {
			l.host.Clock.RequestUpdate()
		}
		now := l.host.Clock.Millis()
		for p := range l.parts {
			l.parts[p].setReadOnly(l.o.Unwritable != nil && l.o.Unwritable(p))
			l.parts[p].checkTime(now)
			l.parts[p].checkExpiry()
			l.parts[p].trimExpiryDuty()
			l.parts[p].askOutcome(clock.Steady())
			l.parts[p].admitWaiting() // reads that a transaction interrupted just before a long pause
			l.parts[p].refuseBusy()
			l.parts[p].endHeld(clock.Steady())
			l.parts[p].checkStalledReads(clock.Steady())
			l.parts[p].tellMirrors()
			l.parts[p].tellTombstoneLimit()
			l.parts[p].publishEvictions()
			l.parts[p].retryAccessSamples()
		}
		l.host.Activity.Tick()
		l.leaders.FindLeaderless()
		l.endOverdue()
		l.cancelAgain()
		l.memory.Tick()
		if n%ruleEvery == 0 {
			l.sendMissingRules()
		}
		if n%roomySampleTicks == 0 || l.mayEvictSoon() {
			l.sendAccessSamples()
		}
		l.renewReadLeases()
		l.host.Engine.ExpireLent(time.Now())
	}
}
