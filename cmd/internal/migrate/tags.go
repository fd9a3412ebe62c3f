package migrate

import (
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/server/value"
)

// tagOrder orders tag invalidations against the fills of other links.
//
// Every partition of the source reports an invalidation in its own stream, but the target can only
// invalidate a tag in all partitions at once. Replaying every report would also invalidate the
// values that faster links have filled since. Only the first report is therefore replayed. Until a
// slower link makes the same report, its fills with that tag precede the invalidation and are dropped.
//
// A report is left out only if the tag was invalidated on the target after the link's last stored
// fill. This holds even if the counts are wrong or forgotten, which can only drop valid values.
type tagOrder struct {
	number atomic.Uint64

	shards []*shard

	// The replayer's lock guards these fields.
	waves   map[value.Tag]*wave // by tag hash
	aligned bool                // the links have caught up once, so their different starting points no longer matter
}

// wave counts the reports for a tag since all links last agreed.
type wave struct {
	began   time.Time
	reports []uint32 // by shard
	most    uint32
}

const (
	maxCounts    = 1 << 20 // in all waves; beyond it, every report is replayed
	waveOverhead = 32      // the fixed memory of a wave, in counts

	// waveTimeout is longer than the source needs to invalidate a tag in all partitions.
	waveTimeout = 10 * time.Second
)

// newTagOrder starts the numbers at the time in microseconds, which exceeds those that the target has used.
func newTagOrder(shards []*shard) *tagOrder {
	o := &tagOrder{shards: shards, waves: map[value.Tag]*wave{}}
	o.number.Store(uint64(time.Now().UnixMicro()))
	return o
}

// nextNumber returns the lease number for a value on the target. A value is valid if no later
// number has invalidated one of its tags, and the source's numbers mean nothing on the target.
func (o *tagOrder) nextNumber() uint64 { return o.number.Add(1) }

// report counts a shard's report of an invalidation, and returns whether it has to be replayed.
func (o *tagOrder) report(from *shard, tag value.Tag, now time.Time) bool {
	w := o.waves[tag]
	if w == nil {
		if len(o.waves)*(len(o.shards)+waveOverhead) >= maxCounts {
			return true
		}
		w = &wave{began: now, reports: make([]uint32, len(o.shards))}
		o.waves[tag] = w
	}
	count := &w.reports[slices.Index(o.shards, from)]
	*count++
	first := *count > w.most
	if w.most = max(w.most, *count); slices.Min(w.reports) == w.most {
		delete(o.waves, tag)
	}
	return first
}

// awaits reports whether the target has applied an invalidation that the shard has yet to report.
func (o *tagOrder) awaits(from *shard, tag value.Tag) bool {
	w := o.waves[tag]
	return w != nil && w.reports[slices.Index(o.shards, from)] < w.most
}

// caughtUp is called when all links have reached the given time. It stops waiting for reports that
// will never arrive, because they preceded a snapshot or the invalidation failed in a partition.
func (o *tagOrder) caughtUp(to time.Time) {
	if !o.aligned {
		o.aligned = true
		clear(o.waves)
	}
	maps.DeleteFunc(o.waves, func(_ value.Tag, w *wave) bool { return to.Sub(w.began) > waveTimeout })
}
