package goheap

import (
	"testing"
	"time"

	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/store"
)

// modelHeap is a Runtime whose contents a test sets.
type modelHeap struct {
	live, garbage     int64
	percent, releases int
}

func (m *modelHeap) Read() Stats {
	return Stats{Held: m.live + m.garbage, Live: m.live, Garbage: m.garbage}
}

func (m *modelHeap) SetPercent(percent int) { m.percent = percent }

func (m *modelHeap) Release() time.Duration {
	m.garbage = 0
	m.releases++
	return time.Millisecond
}

func TestHeapCharge(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct {
		name                         string
		live, garbage, buffers, free int64 // MiB
		least, most                  int64 // MiB charged
		percent, releases            int
	}{
		{"a full cache collects garbage", 6, 40, 0, 0, 1, 5, 33, 1},
		{"a full cache pays for live memory", 30, 0, 0, 0, 24, 24, 6, 1},
		{"client buffers are charged once", 30, 0, 25, 0, 0, 0, 6, 0},
		{"free memory absorbs garbage", 6, 40, 0, 100, 40, 40, 100, 0},
		{"garbage beyond free memory is collected", 6, 40, 0, 20, 1, 5, 45, 1},
	} {
		m := &modelHeap{live: c.live * mib, garbage: c.garbage * mib}
		p := pacer{runtime: m, maxPercent: collectPercentCluster}
		charge := p.update(128*mib, c.free*mib, 0, func() int64 { return c.buffers * mib })
		if charge < c.least*mib || charge > c.most*mib || m.percent != c.percent || m.releases != c.releases {
			t.Errorf("%s: %d bytes charged, GOGC %d, %d collections", c.name, charge, m.percent, m.releases)
		}
		if p.stop(); m.percent != collectPercentCluster {
			t.Errorf("%s: GOGC is %d after the server has stopped", c.name, m.percent)
		}
	}
}

func TestUnevictableExcessShrinksTheHeadroom(t *testing.T) {
	for excess, percent := range map[int64]int{0: 50, 1 << 20: 25, 100 << 20: 12} {
		m := &modelHeap{live: 4<<20 - 1}
		p := pacer{runtime: m, maxPercent: collectPercentCluster, excess: excess}
		if p.update(64<<20, 0, 0, func() int64 { return 0 }); m.percent != percent {
			t.Errorf("GOGC is %d with %d bytes in excess, want %d", m.percent, excess, percent)
		}
	}
}

func TestIdleHeapIsCollectedWithBackoff(t *testing.T) {
	m := &modelHeap{live: 50 << 20}
	p := pacer{runtime: m, maxPercent: collectPercent}
	for now := int64(0); now < 60_000; now += 100 {
		p.charged.Store(p.update(128<<20, 0, now, func() int64 { return 0 }))
	}
	if m.releases < 2 || m.releases > 8 {
		t.Errorf("%d forced collections in a minute, want 2 to 8", m.releases)
	}
}

func TestIdleHeapIsCollectedWithoutBackoffDuringAShortage(t *testing.T) {
	const checkedAt = 70_000
	m := &modelHeap{live: 50 << 20}
	p := pacer{runtime: m, maxPercent: collectPercent, excess: 20 << 20}
	for now := int64(0); now <= checkedAt+excessIdleWait; now += 100 {
		if now == checkedAt {
			m.releases = 0
		}
		p.charged.Store(p.update(128<<20, 0, now, func() int64 { return 0 }))
	}
	if m.releases < 1 || m.releases > 2 {
		t.Errorf("%d forced collections within %d ms, want 1 or 2", m.releases, excessIdleWait)
	}
}

func TestGarbageIsNotChargedDuringThePauseAfterACollection(t *testing.T) {
	const mib, steps = 1 << 20, 30
	m := &modelHeap{live: Allowance}
	p := pacer{runtime: m, maxPercent: collectPercent}
	for range steps { // time stands still, so the pause never expires
		m.garbage += mib
		if p.charged.Store(p.update(128*mib, 0, 0, func() int64 { return 0 })); p.charged.Load() > 4*mib {
			t.Fatalf("%d bytes of garbage are charged", p.charged.Load())
		}
	}
	if m.releases > steps/4 {
		t.Errorf("%d forced collections for %d MiB of garbage", m.releases, steps)
	}
}

func TestBuffersThatAreFreedDuringACollectionAreNotCharged(t *testing.T) {
	const mib = 1 << 20
	m := &modelHeap{live: Allowance + 10*mib, garbage: 10 * mib}
	p := pacer{runtime: m, maxPercent: collectPercent}
	buffers := func() int64 { return int64(1-m.releases) * 10 * mib }
	if charge := p.update(128*mib, 0, 0, buffers); charge > 3*mib {
		t.Errorf("%d bytes are charged", charge)
	}
}

func TestReclaimPostponesWhatItCannotEvict(t *testing.T) {
	ks, err := store.Open(store.Options{Databases: 1, MaxMemory: 64 << 20, Policy: "noeviction"})
	if err != nil {
		t.Fatal(err)
	}
	defer ks.Close()
	a := NewStandalone(ks, time.Now())
	a.Reset(&modelHeap{live: Allowance + 8<<20})
	if a.Reclaim(1<<20, true); a.Charged() != 8<<20 || ks.Charged() != 8<<20 {
		t.Errorf("with free memory: %d bytes are charged", a.Charged())
	}
	a.Reset(nil)
	if a.Reclaim(100<<20, true); a.Charged() != 0 || ks.Charged() != 0 {
		t.Errorf("beyond maxmemory: %d bytes are charged", a.Charged())
	}
}

func TestRuntimeReportsTheHeap(t *testing.T) {
	if held := newGoRuntime().Read().Held; held < 100<<10 {
		t.Errorf("the Go heap holds %d bytes", held)
	}
}

func TestReservationsPayOnlyForHeapGrowth(t *testing.T) {
	heap := &modelHeap{live: Allowance + 4<<20}
	p := pacer{runtime: heap, maxPercent: collectPercent}
	for i, step := range []struct{ reserved, allocated, want int64 }{{0, 0, 4}, {8, 0, 4}, {8, 6, 4}, {8, 5, 7}, {0, 0, 15}} {
		p.reserved = step.reserved << 20
		heap.live += step.allocated << 20
		p.charged.Store(p.update(64<<20, 32<<20, 0, func() int64 { return 0 }))
		if got := p.charged.Load(); got != step.want<<20 {
			t.Errorf("step %d: %d bytes are charged, want %d MiB", i, got, step.want)
		}
	}
}

func TestSuddenGrowthIsChargedOnlyIfItLasts(t *testing.T) {
	ks, err := store.Open(store.Options{Databases: 1, MaxMemory: 16 << 20})
	if err != nil {
		t.Fatal(err)
	}
	defer ks.Close()
	a := NewStandalone(ks, time.Now())
	a.Reset(&modelHeap{live: Allowance + 32<<20})
	for i, want := range []int64{0, 32 << 20} {
		if a.Update(store.Memory{}, int64(100*i)); a.Charged() != want {
			t.Errorf("update %d charged %d bytes, want %d", i, a.Charged(), want)
		}
	}
}

func TestReleasedBacklogIsResidentUntilTheHeapIsMeasured(t *testing.T) {
	const backlog, chunk = 28 << 20, 64 << 10
	ks, err := store.Open(store.Options{Databases: 1, MaxMemory: 32 << 20})
	if err != nil {
		t.Fatal(err)
	}
	defer ks.Close()
	a, heap, asked := NewStandalone(ks, time.Now()), &modelHeap{}, false
	a.Reset(heap)
	ks.TrackUncollected(func() { asked = true })
	empty, over := ks.Resident(), ks.Over()

	for range backlog / chunk {
		ks.Charge(reserve.Feeds, chunk)
		ks.Charge(reserve.Feeds, -chunk)
	}
	if grown := ks.Resident() - empty; asked || grown > chunk {
		t.Errorf("a feed that keeps up left %d bytes resident; measurement requested: %v", grown, asked)
	}

	ks.Charge(reserve.Feeds, backlog)
	ks.Charge(reserve.Feeds, -backlog)
	heap.garbage = backlog
	if grown := ks.Resident() - empty; !asked || grown != backlog || ks.Over() != over {
		t.Errorf("a dropped backlog left %d bytes resident and %d used; measurement requested: %v", grown, ks.Over()-over, asked)
	}
	a.Update(store.Memory{}, 0)
	if grown := ks.Resident() - empty; grown != a.Charged() {
		t.Errorf("after the measurement, %d bytes are resident and %d are charged", grown, a.Charged())
	}
}
