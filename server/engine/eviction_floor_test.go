package engine

import (
	"fmt"
	"testing"

	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/store"
)

const (
	floorLimit = 32 << 20
	testFloor  = 24 << 20
	floorValue = 8000
)

type flooredEngine struct {
	Engine
	written int
}

func newFlooredEngine(t *testing.T, bytes int) *flooredEngine {
	ks, err := store.Open(store.Options{Stripes: 1, Databases: 1, MaxMemory: floorLimit, Policy: "allkeys-lru"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ks.Close() })
	ks.SetFloor(func(int64) int64 { return testFloor })
	e := &flooredEngine{Engine: Engine{ks: ks}}
	e.write(bytes)
	return e
}

func (e *flooredEngine) evict() EvictStatus {
	for e.PerformEvictions(1) == EvictRunning && !e.EvictionPaused() {
	}
	return e.PerformEvictions(1)
}

// write adds new keys, and returns false if one of them was not admitted.
func (e *flooredEngine) write(bytes int) bool {
	db := e.ks.View()
	db.Begin(1, false)
	for range bytes / floorValue {
		if e.evict() != EvictOK {
			return false
		}
		e.written++
		db.SetString(fmt.Append(nil, e.written), make([]byte, floorValue), 0)
	}
	return true
}

func (e *flooredEngine) expectLive(t *testing.T, want int64) {
	t.Helper()
	if e.evict(); e.ks.Live() > want || e.ks.Live() < want-floorLimit/512 {
		t.Errorf("%d bytes are live, want %d", e.ks.Live(), want)
	}
}

func TestKeysStillDisplaceKeysAtTheFloor(t *testing.T) {
	e := newFlooredEngine(t, floorLimit)
	e.ks.Charge(reserve.Heap, floorLimit)
	e.expectLive(t, testFloor)
	if !e.write(floorLimit) {
		t.Error("a write was delayed")
	}
	e.expectLive(t, testFloor)
}

func TestGrowthBelowTheFloorEvictsItsOwnSize(t *testing.T) {
	e := newFlooredEngine(t, floorLimit/2)
	kept := e.ks.Live() + reserve.WriteWindow.Of(floorLimit)
	e.ks.Charge(reserve.Heap, floorLimit)
	if !e.write(1<<20) || e.ks.Stats().Evicted > 0 {
		t.Error("the data must grow within its write window")
	}
	if !e.write(floorLimit) {
		t.Error("a write was delayed")
	}
	e.expectLive(t, kept)

	evicted := e.ks.Stats().Evicted
	e.ks.Charge(reserve.Heap, -floorLimit)
	if !e.write(4<<20) || e.ks.Stats().Evicted > evicted {
		t.Error("the data does not grow after the shortage")
	}
}

func TestLargeRequestsDisplaceKeysOnlyInTheirOwnShortage(t *testing.T) {
	const request = 4 << 20
	e := newFlooredEngine(t, 0)
	e.ks.Charge(reserve.Heap, floorLimit/2)
	e.write(floorLimit)
	full := e.ks.Live()

	for _, leak := range []int64{0, floorLimit} {
		e.ks.Charge(reserve.Heap, leak)
		for range 3 {
			e.ks.ExemptRequest(request)
			e.ks.Charge(reserve.Clients, request)
			e.evict()
			e.ks.Charge(reserve.Clients, -request)
			e.ks.ExemptRequest(0)
			e.evict()
		}
		if lost := full - e.ks.Live(); lost < request-floorLimit/512 || lost > request+floorLimit/512 {
			t.Errorf("with a leak of %d bytes, the requests have displaced %d bytes", leak, lost)
		}
	}
}

func TestWritesBelowTheFloorWaitOnlyForSnapshots(t *testing.T) {
	e := newFlooredEngine(t, floorLimit/2)
	sn, err := e.ks.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	defer sn.Close()

	e.ks.Charge(reserve.Heap, floorLimit)
	e.written = 0 // overwrites the keys, which the snapshot copies
	if e.write(4<<20) || e.evict() != EvictRunning || e.ks.Stats().Evicted > 0 {
		t.Error("a write must wait for the snapshot, and evict nothing")
	}
	sn.Abort(store.ErrNoRoom)
	if e.evict() != EvictOK {
		t.Error("a write waits for an aborted snapshot")
	}
}

func TestOnlyTheLargestRequestLowersTheFloor(t *testing.T) {
	e := newFlooredEngine(t, floorLimit)
	e.ks.Charge(reserve.Heap, floorLimit)
	var small, large reserve.Reservation
	small.Init(e.ks.Reservations()).Grow(3<<20, 0)
	large.Init(e.ks.Reservations()).Grow(5<<20, 0)
	e.ks.ExemptRequest(4 << 20)
	e.expectLive(t, testFloor-5<<20)
	if large.Release(); e.ks.Exemption() != 4<<20 {
		t.Errorf("%d bytes are exempt after the largest request", e.ks.Exemption())
	}
}
