package group_test

import (
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/alarm"
)

const (
	busyInterval = 150 * time.Millisecond // between heartbeats
	idleInterval = 200 * time.Millisecond
	idleAfter    = 10 * time.Second
)

// intervalAfter is the time between heartbeats, so long after the last write.
func intervalAfter(quiet time.Duration) time.Duration {
	if quiet > idleAfter {
		return idleInterval
	}
	return busyInterval
}

// All groups of a node go by the same clock, so their heartbeats leave together.
func TestHeartbeatsLeaveAtMultiplesOfTheirInterval(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		all := l.found(abc...)
		lead := l.leader(all)
		for range 2 { // a write ends the idle time
			time.Sleep(time.Second)
			expectHeartbeats(t, busyInterval, others(all, lead))
			time.Sleep(idleAfter)
			expectHeartbeats(t, idleInterval, others(all, lead))
			writes(t, lead, 1)
		}
	})
}

// expectHeartbeats wants the next 20 heartbeats at multiples of an interval, and none between them.
func expectHeartbeats(t *testing.T, interval time.Duration, followers []*replica) {
	t.Helper()
	const way = 20 * time.Millisecond
	for range 20 {
		time.Sleep(alarm.UntilNext(interval) + way)
		for _, f := range followers {
			if age, ok := f.Fresh(); !ok || age > way {
				t.Fatalf("%v after it was due, the last heartbeat at %s is %v old", way, f.node, age)
			}
		}
		time.Sleep(interval - 2*way)
		for _, f := range followers {
			if age, _ := f.Fresh(); age < interval-2*way {
				t.Fatalf("%s had another heartbeat %v ago", f.node, age)
			}
		}
	}
}

func TestTheLeaseHoldsWhileAGroupBecomesIdleAndBusyAgain(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		lead := l.leader(l.found(abc...))
		time.Sleep(time.Second)
		for range 2 {
			for end := time.Now().Add(2 * idleAfter); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
				if !lead.LeaseHolds() {
					t.Fatalf("no lease, %v after the last write", 2*idleAfter-time.Until(end))
				}
			}
			writes(t, lead, 1)
		}
	})
}

// The followers count from the last heartbeat, so fewer of them delay no election.
func TestAnIdleLeaderIsFollowedAsSoonAsABusyOne(t *testing.T) {
	for sinceHeartbeat := 20 * time.Millisecond; sinceHeartbeat < idleInterval; sinceHeartbeat += 40 * time.Millisecond {
		bubble(t, func(t *testing.T, l *lab) {
			all := l.found(abc...)
			lead := l.leader(all)
			time.Sleep(2 * idleAfter)
			time.Sleep(alarm.UntilNext(idleInterval) + sinceHeartbeat)
			began := time.Now()
			lead.kill()
			l.leader(others(all, lead))
			if silence := time.Since(began) + sinceHeartbeat; silence < 625*time.Millisecond || silence > 675*time.Millisecond {
				t.Errorf("killed %v after a heartbeat: the next one leads after %v of silence", sinceHeartbeat, silence)
			}
		})
	}
}
