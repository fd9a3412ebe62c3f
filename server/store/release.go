package store

import (
	"slices"

	"github.com/cachedserver/cached/internal/layout"
)

// A withdrawn colocation rule releases keys from the last partition to earlier stripes, which a scan may have passed.
// A client's cursor therefore carries the number of the last release above its position, and an outdated cursor
// restarts the scan. It stays below 2^53, so that clients can hold it in a float.
const (
	releaseShift = 44
	releaseBits  = 9

	// maxReleases is the number of releases whose keys are remembered.
	maxReleases = 8
)

// release is a move that took keys out of the last partition.
type release struct {
	number uint64
	keys   *layout.Rules
	at     int64 // ms
}

// NoteRelease records that keys have left the last partition. number must be the same on all nodes, and must differ
// from that of earlier releases. Calls must not be concurrent.
func (ks *Keyspace) NoteRelease(number uint64, keys *layout.Rules) {
	list := append(slices.Clone(ks.releaseList()), release{number, keys, ks.clockTime()})
	if len(list) > maxReleases {
		list = list[1:]
		list[0].keys = layout.Everything()
	}
	ks.releases.Store(&list)
}

func (ks *Keyspace) releaseList() []release {
	if list := ks.releases.Load(); list != nil {
		return *list
	}
	return nil
}

// releasedAt returns when a key last left the last partition, or 0.
func (ks *Keyspace) releasedAt(key []byte) (at int64) {
	for _, r := range ks.releaseList() {
		if r.keys.Match(key) {
			at = r.at
		}
	}
	return at
}

// ClientCursor returns the cursor that a client gets for a position of DB.Scan.
func (ks *Keyspace) ClientCursor(position uint64) uint64 {
	list := ks.releaseList()
	if len(list) == 0 {
		return position
	}
	return position | list[len(list)-1].number%(1<<releaseBits)<<releaseShift
}

// Position undoes ClientCursor. If keys have been released since, it returns 0 and false.
func (ks *Keyspace) Position(cursor uint64) (position uint64, current bool) {
	position = cursor &^ ((1<<releaseBits - 1) << releaseShift)
	switch {
	case ks.releases.Load() == nil || position>>releaseShift != 0: // an invalid cursor ends the scan
		return cursor, true
	case ks.ClientCursor(position) != cursor:
		return 0, false
	}
	return position, true
}
