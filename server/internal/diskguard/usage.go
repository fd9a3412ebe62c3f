package diskguard

import "github.com/cachedserver/cached/internal/diskspace"

// usage is one measurement, in bytes.
type usage struct {
	free    int64
	others  int64 // the number of other nodes on the same file system
	own     int64 // the WAL, the snapshots and the ballast
	ballast int64
	data    int64 // uncompressed
	largest int64 // the data of the largest partition
	saved   int64 // by compression
}

// share returns this node's part of the free space.
func (u usage) share() int64 { return u.free / (u.others + 1) }

func (u usage) available() int64 { return u.share() + u.own }

func (u usage) step() int64 { return max(min(maxStep, u.available()/64), 4096) }

// garbage estimates the space that a reclaim would free. Only its changes are exact.
func (u usage) garbage() int64 { return u.own - u.ballast - u.data }

// keptBy returns the garbage that a reclaim could not free, given the data at its start. Keys that were deleted in the
// meantime do not count, because another reclaim can free their space.
func (u usage) keptBy(data int64) int64 { return u.garbage() - max(data-u.data, 0) }

// reclaimDue reports whether the next snapshots may soon not fit, and would free enough to be worth their writes.
// kept is the garbage that the last reclaim has left.
func (u usage) reclaimDue(kept int64, full bool) bool {
	worth := max(u.data/4, u.available()/64)
	if full {
		worth = u.step()
	}
	return u.share() < u.data+u.data/2+min(diskspace.Overhead/2, u.available()/4) && u.garbage()-kept > worth
}

// slackShare is the fraction of the limit by which evictions can leave the data below it.
const slackShare = 32

// limit is the data above which the node asks for evictions.
type limit struct {
	bytes  int64
	peak   int64 // the most space that has been available
	others int64 // the last usage.others
}

// shareWith lowers the peak when more nodes use the disk, because they keep their space.
func (l *limit) shareWith(others int64) {
	if others > l.others {
		l.peak = l.peak / (others + 1) * (l.others + 1)
	}
	l.others = others
}

// recoverable returns the most data that leaves room for a second snapshot, without which deletions free no space.
// It does not fall when another program takes space, because that may be brief.
func (l *limit) recoverable() int64 { return l.peak / 5 * 2 }

// update returns the limit for the available space. If that shrinks, the limit falls only to the size of the data,
// so that another program stops the growth of the cache but does not empty it. The limit does not fall while frozen.
func (l *limit) update(available, data int64, frozen bool) int64 {
	l.peak = max(l.peak, available)
	if !frozen {
		l.bytes = min(l.bytes, data+data/slackShare)
	}
	l.bytes = min(max(l.bytes, diskspace.Holds(available)), l.recoverable()/4*3)
	return l.bytes
}
