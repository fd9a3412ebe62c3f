package memory

import (
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
)

func TestIdleNodeReportsItsMemoryLessOften(t *testing.T) {
	var r reportSchedule
	state, free, now := nodeState{maxMemory: 1 << 30}, int64(1<<29), time.Unix(1_800_000_000, 0)
	reports := func(ticks int) (n int) {
		for range ticks {
			if now = now.Add(100 * time.Millisecond); r.due(state, free, now) {
				n++
			}
		}
		return n
	}
	for name, change := range map[string]func(){
		"an entry":          func() { state.applied++ },
		"another maxmemory": func() { state.maxMemory += 1 << 20 },
		"another leader":    func() { state.topology = new(cluster.Topology) },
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
	for reports(1) == 0 { // so that the next tick sends no periodic report
	}
	if free -= 1 << 19; reports(1) != 0 {
		t.Error("a 2048th of maxmemory is reported at once")
	}
	if free -= 1 << 20; reports(1) != 1 {
		t.Error("more than a 1024th of maxmemory is not reported at once")
	}
}

func TestWritesCauseReportsOnlyNearALimit(t *testing.T) {
	for _, c := range []struct {
		free    int64
		limited bool
		want    int
	}{{3 << 28, false, 10}, {3 << 28, true, 60}, {1 << 28, false, 60}} {
		var r reportSchedule
		state, now, reports := nodeState{maxMemory: 1 << 30, limited: c.limited}, time.Unix(1_800_000_000, 0), 0
		for tick := -2 * idleAfter; tick < 60; tick++ {
			state.applied++
			if now = now.Add(100 * time.Millisecond); r.due(state, c.free, now) && tick >= 0 {
				reports++
			}
		}
		if reports != c.want {
			t.Errorf("%+v: %d reports in 6 s", c, reports)
		}
	}
}
