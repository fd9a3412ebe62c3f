package sim

import (
	"fmt"
	"testing"

	"github.com/cachedserver/cached/eviction"
	"github.com/cachedserver/cached/internal/test/suite"
)

const (
	phaseLength = 10 * entries // requests in most phases
	mostPoints  = 3            // by which the default policy may trail LRU
)

var changingWorkloads = []struct {
	name     string
	generate func(*workload)
}{
	{"values grow beside a hot set", valuesGrowBesideHotSet},
	{"values grow after a moving window", valuesGrowAfterWindow},
	{"popular values grow", popularValuesGrow},
	{"maxmemory changes", maxmemoryChanges},
	{"maxmemory changes beside a hot set", maxmemoryChangesBesideHotSet},
	{"working set jumps", workingSetJumps},
	{"working set drifts", workingSetDrifts},
	{"mass expiry", massExpiry},
	{"FLUSHDB", flushes},
	{"bulk load", bulkLoad},
	{"bulk load after a moving window", bulkLoadAfterWindow},
}

func TestDefaultPolicyStaysCloseToLRUInEveryPhase(t *testing.T) {
	skipIfShort(t)
	for _, c := range changingWorkloads {
		t.Run(c.name, func(t *testing.T) {
			for seed := range uint64(suite.Rounds(3, 5)) {
				w := newWorkload(seed)
				c.generate(w)
				lru := w.hitRatios(t, "lru", 1)
				for _, instances := range []int{1, 16} {
					for i, got := range w.hitRatios(t, eviction.Default, instances) {
						report := t.Logf
						if got < lru[i]-mostPoints {
							report = t.Errorf
						}
						report("seed %d, %d instances, phase %d (%s): %.1f %%, LRU %.1f %%, difference %+.1f",
							seed, instances, i, w.phases[i].name, got, lru[i], got-lru[i])
					}
				}
			}
		})
	}
}

// A policy that resists scans cannot tell the first pass over a new hot set from the bulk load around
// it, so it misses each key more often than LRU does. It must not go on missing them.
func TestDefaultPolicyFindsANewHotSetDuringABulkLoad(t *testing.T) {
	skipIfShort(t)
	const passes = 8 // in each phase
	for _, c := range []struct{ oldSize, newSize, keys, percent int }{
		{400, 400, entries / 4, 70}, {400, 400, entries / 4, 90}, {400, 400, entries / 20, 80},
		{400, 100, entries / 4, 70}, {3000, 100, entries / 4, 60},
	} {
		for seed := range uint64(suite.Rounds(2, 5)) {
			w := newWorkload(seed)
			old := w.zipf(10 * entries)
			w.phase("old keys", 2*phaseLength, nil, func() { w.read(old(), c.oldSize) })
			bytes := capacity*c.percent/100/c.keys - usualSize - overhead // written per read
			step := w.besideWrites(w.loop(c.keys), bytes, c.newSize)
			requests := passes * (c.keys + c.keys*bytes/(c.newSize+overhead))
			w.phase("finding", requests, nil, step)
			w.phase("found", requests, nil, step)
			lru := w.hitRatios(t, "lru", 1)
			for _, instances := range []int{1, 16} {
				got := w.hitRatios(t, eviction.Default, instances)
				t.Logf("%+v, seed %d, %d instances: %.1f extra misses per key", c, seed, instances, (lru[1]-got[1])*passes/100)
				if got[2] < lru[2]-mostPoints {
					t.Errorf("%+v, seed %d, %d instances: %.1f %% after %d passes, LRU %.1f %%", c, seed, instances, got[2], passes, lru[2])
				}
			}
		}
	}
}

// besideWrites returns a step that reads the next key of a hot set, and writes so many bytes of values that are never read.
func (w *workload) besideWrites(hot func() uint32, bytes, size int) func() {
	owed := 0
	return func() {
		w.read(hot(), usualSize)
		for owed += bytes; owed >= size+overhead; owed -= size + overhead {
			w.write(w.newKeys(1), size)
		}
	}
}

// hotSetPhases adds a phase for each size, in which other values of that size replace the cache twice.
// The hot set is read once for every fifth of the cache.
func (w *workload) hotSetPhases(sizes ...int) {
	const keys = entries / 40
	hot := w.loop(keys)
	for _, size := range sizes {
		requests := 10*keys + 2*capacity/(size+overhead)
		w.phase(fmt.Sprint(size, " bytes"), requests, nil, w.besideWrites(hot, capacity/5/keys, size))
	}
}

func valuesGrowBesideHotSet(w *workload) { w.hotSetPhases(400, 3000, 20_000, 3000, 400, 20_000, 50) }

// valuesGrowAfterWindow starts with traffic for which a long probation queue is best.
func valuesGrowAfterWindow(w *workload) {
	recent := w.window(entries, 2)
	w.phase("window", phaseLength, nil, func() { w.read(recent(), usualSize) })
	w.hotSetPhases(400, 3000, 20_000, 400)
}

func popularValuesGrow(w *workload) {
	popular := w.zipf(10 * entries)
	for _, size := range []int{400, 4000, 100, 8000, 400} {
		w.phase(fmt.Sprint(size, " bytes"), phaseLength, nil, func() { w.request(popular(), size, w.rand.IntN(10) == 0) })
	}
}

func maxmemoryChanges(w *workload) {
	popular, recent := w.zipf(10*entries), w.window(entries/4, 8)
	for _, percent := range []int64{100, 10, 100, 300, 30} {
		w.phase(fmt.Sprint(percent, " %"), phaseLength, resize(capacity*percent/100), func() {
			w.read(popular(), usualSize)
			w.read(recent(), usualSize)
		})
	}
}

func maxmemoryChangesBesideHotSet(w *workload) {
	hot := w.uniform(entries / 20)
	for _, percent := range []int64{200, 20, 100, 15} {
		w.phase(fmt.Sprint(percent, " %"), phaseLength/2, resize(capacity*percent/100), w.besideWrites(hot, usualSize, usualSize))
	}
}

func workingSetJumps(w *workload) {
	first := w.zipf(10 * entries)
	for _, set := range []struct {
		name string
		keys func() uint32
	}{
		{"Zipf", first}, {"other Zipf", w.zipf(10 * entries)}, {"half of the cache", w.uniform(entries / 2)},
		{"most of the cache", w.uniform(entries * 9 / 10)}, {"most of the cache", w.uniform(entries * 9 / 10)},
		{"first Zipf", first}, {"loop", w.loop(entries * 3 / 4)}, {"loop", w.loop(entries * 3 / 4)},
		{"twice the cache", w.uniform(2 * entries)}, {"half of the cache", w.uniform(entries / 2)},
	} {
		w.phase(set.name, phaseLength, nil, func() { w.read(set.keys(), usualSize) })
	}
}

func workingSetDrifts(w *workload) {
	popular := w.zipf(10 * entries)
	for _, set := range []struct {
		name string
		keys func() uint32
	}{
		{"Zipf", popular}, {"slow", w.window(entries/2, 20)}, {"fast", w.window(entries/2, 4)},
		{"wide", w.window(entries*4/5, 10)}, {"Zipf", popular}, {"narrow", w.window(entries/10, 3)},
	} {
		w.phase(set.name, phaseLength, nil, func() { w.read(set.keys(), usualSize) })
	}
}

// massExpiry has all keys but a hot set expire at the end of each phase.
func massExpiry(w *workload) {
	hot, popular := w.uniform(entries/10), w.zipf(10*entries)
	for _, size := range []int{400, 400, 4000, 400} {
		end := len(w.Keys) + phaseLength
		w.phase(fmt.Sprint(size, " bytes"), phaseLength, nil, func() {
			w.read(hot(), usualSize)
			w.expireAt = end
			w.read(popular(), size)
			w.write(w.newKeys(1), size)
			w.expireAt = 0
		})
	}
}

func flushes(w *workload) {
	hot := w.uniform(entries / 10)
	second := uint32(w.Distinct) // the first key of another database
	popular, recent := w.zipf(10*entries), w.window(entries/2, 4)
	step := func(keys func() uint32, size int) func() {
		return func() { w.read(hot(), usualSize); w.read(keys(), size) }
	}
	w.phase("before", phaseLength, nil, step(popular, usualSize))
	w.phase("one database", phaseLength, flushFrom(second), step(recent, usualSize))
	w.phase("one database, larger values", phaseLength, flushFrom(second), step(popular, 8000))
	w.phase("all keys", phaseLength, flushFrom(0), step(recent, usualSize))
}

func bulkLoad(w *workload) {
	hot := w.uniform(entries / 4)
	quiet := func() { w.read(hot(), usualSize) }
	w.phase("before", phaseLength/4, nil, quiet)
	w.phase("small values", phaseLength/2, nil, w.besideWrites(hot, usualSize, 50))
	w.phase("large values", phaseLength/2, nil, w.besideWrites(hot, usualSize, 20_000))
	w.phase("two writes per key", phaseLength, nil, func() { // such as HSET and EXPIRE
		quiet()
		key := w.newKeys(1)
		w.write(key, usualSize)
		w.write(key, usualSize)
	})
	hot = w.uniform(entries / 4)
	w.phase("new hot set", phaseLength, nil, w.besideWrites(hot, usualSize, usualSize))
	w.phase("after", phaseLength/4, nil, quiet)
}

// bulkLoadAfterWindow loads large values while the probation queue is long.
func bulkLoadAfterWindow(w *workload) {
	recent, hot := w.window(entries/2, 2), w.loop(entries/4)
	w.phase("window", phaseLength, nil, func() { w.read(recent(), usualSize) })
	w.phase("large values", phaseLength/4, nil, w.besideWrites(hot, 800, 20_000))
	w.phase("window", phaseLength, nil, func() { w.read(recent(), usualSize) })
}
