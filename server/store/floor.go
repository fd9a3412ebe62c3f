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
// The floor gives the data no right to grow. During a shortage the data keeps the room that it had, and a write that
// does not fit into that room evicts other keys. Writes wait only for snapshots, which would keep the victims.

// routineCopies is the memory that snapshots may hold without delaying writes during a shortage.
const routineCopies = 1 << 20

type floorState struct {
	mu sync.Mutex
	of func(maxMemory int64) int64 // guarded by mu; may be nil

	bytes    atomic.Int64
	ceded    atomic.Int64 // see LowerFloor
	exempt   atomic.Int64 // see ExemptRequest
	expected atomic.Int64 // see ExpectDataset
	kept     atomic.Int64 // the room that the live data keeps during a shortage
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
		ks.ForgetRoom()
		f.bytes.Store(f.of(ks.MaxMemory()))
	}
}

// ExpectDataset records the size that a cluster's leaders expect Dataset to reach. The data keeps the room for it.
func (ks *Keyspace) ExpectDataset(bytes int64) { ks.floor.expected.Store(bytes) }

// ForgetRoom lets the data keep the size that the next call of Room finds, up to the floor. Call it when data is added
// that no client has written, such as a new replica.
func (ks *Keyspace) ForgetRoom() { ks.floor.kept.Store(math.MaxInt64) }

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

func (ks *Keyspace) liveOverhead() int64 {
	return max(ks.overhead.Load()-ks.FlushedInSnapshots()-ks.snapshots.removed.Load(), 0)
}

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

// AtFloor reports whether the floor forbids evictions for maxmemory on a standalone node. Stripes may be locked.
func (ks *Keyspace) AtFloor() bool {
	return ks.belowFloor() && ks.Dataset() <= ks.Room(ks.Capacity(), 0).Floor
}

func (ks *Keyspace) belowFloor() bool { return ks.Live() <= ks.Floor()-ks.Exemption() && ks.hasFloor() }

// Room describes the limits of the data in the units of Dataset.
type Room struct {
	Limit    int64 // the size up to which the data may grow
	Floor    int64 // eviction for a lower Limit stops here; 0 if there is no floor
	Shortage int64 // the other memory that must be freed
}

// Room returns the current limits, if the data has the given capacity. A node that evicts ahead of its writes passes
// that distance too, so that those evictions also stop at the floor. Stripes may be locked.
func (ks *Keyspace) Room(capacity, ahead int64) Room {
	if !ks.hasFloor() {
		return Room{Limit: capacity}
	}

	// An exempt request counts as live data here, so that it costs the data no room after it has ended.
	dataset, overhead, exempt := ks.Dataset(), ks.liveOverhead(), ks.Exemption()
	beside := overhead + exempt
	floor, fits := ks.Floor()+ahead, capacity+beside
	margin := beside + ahead + reserve.WriteWindow.Of(ks.MaxMemory())
	wanted := min(floor, max(dataset, ks.floor.expected.Load())+margin)
	shortage := max(min(floor, dataset+margin)-fits, 0)

	// Snapshots give their memory back, so it is part of the room that the data keeps.
	kept := max(ks.floor.kept.Load(), fits+ks.heldBySnapshots())
	limit := max(fits, min(wanted, kept))
	ks.floor.kept.Store(limit)

	switch {
	case ks.snapshotsDelayWrites():
		limit = fits // every write would add to the copies
	case wanted > fits:
		// An exempt request displaces nothing in a shortage that it has not caused. Otherwise, a series of
		// such requests would take the data down to the capacity.
		if limit-fits > exempt {
			limit = min(limit+exempt, floor)
		}
		floor = limit // writes evict for the room that they need
	}

	room := Room{Limit: limit - beside, Floor: max(floor-beside, 1), Shortage: shortage}
	if dataset > room.Floor { // the victims take their share of the overhead with them
		room.Floor = max(dataset-int64(float64(dataset+beside-floor)*float64(dataset)/float64(dataset+overhead)), 1)
	}
	return room
}

// Crowded reports whether other memory leaves less room than the floor.
func (ks *Keyspace) Crowded() bool {
	return ks.hasFloor() && ks.Capacity()+ks.liveOverhead() < ks.Floor()
}

// heldBySnapshots returns the bytes of old and deleted data that the open snapshots keep in memory.
func (ks *Keyspace) heldBySnapshots() int64 { return ks.SnapshotCopies() + ks.FlushedInSnapshots() }

// snapshotsDelayWrites reports whether writes in a shortage must wait for the snapshots. An aborted snapshot does not
// count, because its reader may hang with the last value.
func (ks *Keyspace) snapshotsDelayWrites() bool {
	held := ks.heldBySnapshots()
	if held <= routineCopies {
		return false
	}

	for _, sn := range ks.OpenSnapshots() {
		if sn.Err() != nil {
			held -= sn.Copies()
		}
	}
	return held > routineCopies
}

// AwaitsSnapshots reports whether a standalone node has no room for a write until its snapshots have released memory.
// Flushed keys do not make it wait, because eviction frees them first.
func (ks *Keyspace) AwaitsSnapshots() bool {
	return ks.Over() > 0 && ks.belowFloor() && ks.FlushedInSnapshots() == 0 && ks.snapshotsDelayWrites()
}

// copiesDelayWrites reports whether writes may be waiting for the snapshots to read their copies.
func (ks *Keyspace) copiesDelayWrites() bool {
	return ks.SnapshotCopies() > routineCopies/2 && ks.hasFloor() &&
		ks.Capacity()+ks.liveOverhead() < ks.Floor()+reserve.NearlyFull.Of(ks.MaxMemory())
}
