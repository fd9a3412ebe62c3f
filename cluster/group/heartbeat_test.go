package group_test

import (
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/alarm"
)

// All groups of a node go by the same clock, so their heartbeats leave together.
func TestHeartbeatsLeaveAtMultiplesOfTheirInterval(t *testing.T) {
	const interval, way = 150 * time.Millisecond, 20 * time.Millisecond
	bubble(t, func(t *testing.T, l *lab) {
		all := l.found(abc...)
		lead := l.leader(all)
		time.Sleep(time.Second)
		for range 20 {
			time.Sleep(alarm.UntilNext(interval) + way)
			for _, f := range others(all, lead) {
				if age, ok := f.Fresh(); !ok || age > way {
					t.Fatalf("%v after it was due, the last heartbeat at %s is %v old", way, f.node, age)
				}
			}
			time.Sleep(interval - 2*way)
			for _, f := range others(all, lead) {
				if age, _ := f.Fresh(); age < interval-2*way {
					t.Fatalf("%s had another heartbeat %v ago", f.node, age)
				}
			}
		}
	})
}
