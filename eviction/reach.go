package eviction

// A reach decides how many keys Adaptive's early ghost remembers.
//
// Half as many as there are entries is best for most traffic. But a new working set beside a bulk
// load may return later than that, and still soon enough for LRU. No ghost would know its keys, so
// main would keep its unused entries forever. Therefore, once almost no evicted key returns, the
// ghost is extended to all keys that LRU would still hold: as many new entries as fit into main's
// bytes. It shrinks again when keys return that main evicted, which shows that main is in use.
//
// Sizes are moving averages, because a size for each entry would cost a byte per slot.
type reach struct {
	silence  int     // evictions from small, less returnWorth for each key that returned
	newSize  float64 // of the latest additions
	mainSize float64 // of main's entries
}

const (
	earlyShare  = 0.5   // the usual reach, as a share of the entries
	silentShare = 0.125 // the silence, as a share of the entries, beyond which the reach is extended
	returnWorth = 128   // silence grows while fewer than one in so many evicted keys return
	reachMargin = 1.25  // a ghost forgets some keys before their turn
	sizeWindow  = 1024  // additions that newSize is averaged over
)

// added records the size of an addition to n entries.
func (r *reach) added(size uint32, n int) {
	r.newSize += (float64(max(size, 1)) - r.newSize) / float64(1+min(n, sizeWindow))
}

// admitted records that a recent addition joins so many entries in main.
func (r *reach) admitted(main int) { r.mainSize += (r.newSize - r.mainSize) / float64(1+main) }

// returned records that a ghost knew an addition to n entries.
func (r *reach) returned(late bool, n int) {
	if late || !r.extended(n) {
		r.silence = max(0, r.silence-returnWorth)
	}
}

// evicted records an eviction from small, and returns the number of keys to remember.
func (r *reach) evicted(main, n int) int {
	r.silence = min(r.silence+1, n)
	keys := earlyShare * float64(n)
	if r.extended(n) {
		keys = max(keys, reachMargin*float64(main)*r.mainSize/r.newSize)
	}
	return int(keys)
}

func (r *reach) extended(n int) bool { return float64(r.silence) > silentShare*float64(n) }
