package goheap

import "github.com/cachedserver/cached/server/reserve"

// A bulk load leaves garbage in proportion to the number of keys, because their eviction metadata counts towards
// the collector's target. Its collections also map megabytes of the binary. Both are released when the load ends.
const (
	// A load grows the dataset by 1/loadShare, and by at least minLoad bytes. This keeps the releases rare.
	loadShare = 4
	minLoad   = 4 << 20
	// It has ended when the size of the dataset stays the same for loadEndDelay.
	loadEndDelay = 1000 // ms
)

// loadDetector recognises the end of a bulk load from samples of the dataset's size.
type loadDetector struct {
	smallest  int64 // since the previous load ended
	latest    int64
	changedAt int64 // ms
}

// ended takes a sample, and returns true once for each load.
func (d *loadDetector) ended(dataset, nowMs int64) bool {
	if dataset != d.latest {
		d.smallest, d.latest, d.changedAt = min(d.smallest, dataset), dataset, nowMs
	}
	if nowMs-d.changedAt < loadEndDelay || dataset-d.smallest < max(minLoad, d.smallest/loadShare) {
		return false
	}
	d.smallest = dataset
	return true
}

// ReleaseAfterLoad returns garbage and the binary's pages to the system when a bulk load has ended. It does nothing
// if releaseBinary is nil, as it is when another program embeds the server. It also leaves a nearly full cache to the
// pacer, because new keys would take the released memory before the heap needs it again.
func (a *Account) ReleaseAfterLoad(dataset, nowMs int64, releaseBinary func()) {
	a.mu.Lock()
	ended, runtime := releaseBinary != nil && a.load.ended(dataset, nowMs), a.pacer.runtime
	a.mu.Unlock() // event loops take it to reserve memory
	if ended && a.Free() > reserve.MostlyFull.Of(a.ks.MaxMemory()) {
		runtime.Release()
		releaseBinary()
	}
}
