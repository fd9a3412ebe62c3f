package shard

import (
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
)

func TestAnIdleNodeReportsItsMemoryLessOften(t *testing.T) {
	var r memoryReports
	state, free, now := memoryState{bound: 1 << 30}, int64(1<<29), time.Unix(1_800_000_000, 0)
	reports := func(ticks int) (n int) {
		for range ticks {
			if now = now.Add(tickEvery); r.due(state, free, now) {
				n++
			}
		}
		return n
	}
	for name, change := range map[string]func(){
		"an entry":       func() { state.applied++ },
		"another bound":  func() { state.bound += 1 << 20 },
		"another leader": func() { state.topology = new(cluster.Topology) },
	} {
		change()
		if n := reports(idleAfter); n != idleAfter {
			t.Errorf("after %s: %d reports in %d ticks", name, n, idleAfter)
		}
		reports(1)
		if n := reports(60); n != 10 {
			t.Errorf("idle after %s: %d reports in 6 s, want 10", name, n)
		}
	}
	for reports(1) == 0 { // the next tick is none of an idle node's
	}
	if free -= 1 << 19; reports(1) != 0 {
		t.Error("a 2048th of the bound is reported at once")
	}
	if free -= 1 << 20; reports(1) != 1 {
		t.Error("more than a 1024th of the bound is not reported at once")
	}
}
