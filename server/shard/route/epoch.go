package route

import (
	"math"

	"github.com/cachedserver/cached/internal/layout"
)

// A cache that restarts empty also loses its reply cache. If a write that had reached the old epoch ran again in the new
// one, it could bring back a value that was deleted in between. So a write names its epoch, a leader refuses any other,
// and the write stays with that epoch once it may have been logged.

// The address of a request for a cache partition has the low byte of the epoch above the allowance.
const (
	epochShift = 40
	epochMask  = 0xff << epochShift
)

// noEpoch matches no replica.
const noEpoch = math.MaxUint64

// chooseEpoch sets the epoch for the next attempt of a batch.
func (rt *Router) chooseEpoch(b *batch) {
	if !b.maybeLogged && rt.host.Layout().KindOf(b.Partition) == layout.Cache {
		if b.Epoch = rt.host.Epoch(b.Partition); b.Epoch == 0 {
			b.Epoch = noEpoch
		}
	}
}

// outlivedEpoch reports whether a write may have been logged in an epoch of the cache that has ended.
func (rt *Router) outlivedEpoch(b *batch) bool {
	return b.Epoch != 0 && b.maybeLogged && hasWrites(b) && b.Epoch != rt.host.Epoch(b.Partition)
}

func epochBits(b *batch) uint64 { return b.Epoch << epochShift & epochMask }

// cutEpoch removes the bits of epochBits from an address, and returns the epoch that they stand for.
func (rt *Router) cutEpoch(address uint64) (rest, epoch uint64) {
	p := int(address % announceBit)
	if rt.host.Layout().KindOf(p) == layout.Durable {
		return address, 0
	}
	if epoch = rt.host.Cluster.Epoch(p); epoch == 0 || epoch<<epochShift&epochMask != address&epochMask {
		epoch = noEpoch
	}
	return address &^ epochMask, epoch
}
