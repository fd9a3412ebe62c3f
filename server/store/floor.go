package store

import (
	"math"
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/server/reserve"
)

// The floor is the amount of live data that only new data may displace. Live data is the keys and values with their
// index and eviction metadata. If other memory leaves less room than the floor, eviction still stops there, and the
// node has a shortage. Package giveway ends it by freeing the other memory.
//
// During a shortage, the data keeps the room that it had, but cannot grow. Writes that replace or displace data
// therefore continue. They must, because waiting writes would hold on to the buffers that cause the shortage.

// routineCopies is the size of the snapshots' copies above which a shortage delays all writes.
const routineCopies = 1 << 20

type floorState struct {
	mu sync.Mutex
	of func(maxMemory int64) int64 // guarded by mu; may be nil

	bytes  atomic.Int64
	ceded  atomic.Int64 // see LowerFloor
	exempt atomic.Int64 // see ExemptRequest
	kept   atomic.Int64 // the room that the live data keeps during a shortage
}

// SetFloor sets the function that derives the floor from maxmemory. Without one, the keyspace has no floor.
func (ks *Keyspace) SetFloor(of func(maxMemory int64) int64) {
	ks.floor.mu.Lock()
	ks.floor.of = of
	ks.floor.mu.Unlock()
	ks.updateFloor()
}

func (ks *Keyspace) updateFloor() {
	f := &ks.floor
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.of != nil {
		f.kept.Store(math.MaxInt64)
		f.bytes.Store(f.of(ks.MaxMemory()))
	}
}

// Floor returns the floor in bytes of live data, or 0 if there is none.
func (ks *Keyspace) Floor() int64 {
	bytes := ks.floor.bytes.Load()
	return max(bytes-ks.floor.ceded.Load(), min(bytes, 1))
}

// LowerFloor lowers the floor by the given bytes until the next call. It never removes the floor.
func (ks *Keyspace) LowerFloor(bytes int64) { ks.floor.ceded.Store(bytes) }

// hasFloor is false on a node that evicts nothing, and so needs no floor.
func (ks *Keyspace) hasFloor() bool { return ks.Floor() > 0 && ks.Evicts() }

// Live returns the bytes of live data.
func (ks *Keyspace) Live() int64 { return ks.Dataset() + ks.liveOverhead() }

func (ks *Keyspace) liveOverhead() int64 { return max(ks.overhead.Load()-ks.FlushedInSnapshots(), 0) }

// ExemptRequest records the size of the largest request or reply in the clients' buffers. One large request may
// displace data below the floor: either this one, or the one with the largest reservation.
func (ks *Keyspace) ExemptRequest(bytes int64) { ks.floor.exempt.Store(bytes) }

// Exemption returns the bytes by which that request lowers the floor now.
func (ks *Keyspace) Exemption() int64 {
	if bytes := max(ks.floor.exempt.Load(), ks.reservations.LargestRequest()); bytes > reserve.Slack {
		return bytes
	}
	return 0
}

// AtFloor reports whether the floor forbids evictions for maxmemory. It takes no lock.
func (ks *Keyspace) AtFloor() bool { return ks.Live() <= ks.Floor()-ks.Exemption() && ks.hasFloor() }

// Room describes the limits of the data in the units of Dataset.
type Room struct {
	Limit    int64 // writes wait for room above it
	Floor    int64 // eviction for a lower Limit stops here; 0 if there is no floor
	Shortage int64 // the other memory that must be freed
}

// Room returns the current limits, if the data has the given capacity. A node that evicts ahead of its writes passes
// that distance too, so that those evictions also stop at the floor. Room takes no lock.
func (ks *Keyspace) Room(capacity, ahead int64) Room {
	if !ks.hasFloor() {
		return Room{Limit: capacity}
	}
	// An exempt request counts as live data here, so that it costs the data no room after it has ended.
	overhead := ks.liveOverhead()
	beside := overhead + ks.Exemption()
	floor, fits := ks.Floor()+ahead, capacity+beside
	wanted := min(floor, ks.Dataset()+beside+ahead+reserve.WriteWindow.Of(ks.MaxMemory()))
	limit := max(fits, min(wanted, ks.floor.kept.Load()))
	ks.floor.kept.Store(limit)
	if ks.SnapshotCopies() > routineCopies {
		limit = fits // every write would add to the copies
	}
	room := Room{Limit: limit - beside, Floor: max(floor-beside, 1), Shortage: max(wanted-fits, 0)}
	if dataset := ks.Dataset(); dataset > room.Floor { // the victims take their share of the overhead with them
		room.Floor = max(dataset-int64(float64(dataset+beside-floor)*float64(dataset)/float64(dataset+overhead)), 1)
	}
	return room
}

// Crowded reports whether other memory leaves less room than the floor.
func (ks *Keyspace) Crowded() bool {
	return ks.hasFloor() && ks.Capacity()+ks.liveOverhead() < ks.Floor()
}

// copiesDelayWrites reports whether writes may be waiting for the snapshots to read their copies.
func (ks *Keyspace) copiesDelayWrites() bool {
	return ks.SnapshotCopies() > routineCopies/2 && ks.hasFloor() &&
		ks.Capacity()+ks.liveOverhead() < ks.Floor()+reserve.NearlyFull.Of(ks.MaxMemory())
}
