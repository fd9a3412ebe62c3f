package sim

import (
	"math/rand/v2"
	"testing"
)

// A workload is a generated trace that is divided into phases.
type workload struct {
	Trace
	phases []phase
	rand   *rand.Rand

	expireAt int // the request at which the values stored from now on expire; 0 for never
}

// A phase is a part of a workload whose hit ratio is measured separately.
type phase struct {
	name   string
	first  int          // request
	change func(*cache) // runs before the first request; may be nil
}

const (
	entries   = 8000 // that the cache holds if they have the usual size
	usualSize = 400
	overhead  = 45
	capacity  = entries * (usualSize + overhead)
	rate      = 1000 // requests per second
)

func newWorkload(seed uint64) *workload {
	w := &workload{rand: rand.New(rand.NewPCG(seed, 0))}
	w.Distinct = w.rand.IntN(entries) // the seed changes the hashes of the keys too
	return w
}

// phase adds a phase of at least the given number of requests, which step generates.
func (w *workload) phase(name string, requests int, change func(*cache), step func()) {
	first := len(w.Keys)
	w.phases = append(w.phases, phase{name, first, change})
	for len(w.Keys) < first+requests {
		step()
	}
}

func (w *workload) read(key uint32, size int)  { w.request(key, size, false) }
func (w *workload) write(key uint32, size int) { w.request(key, size, true) }

func (w *workload) request(key uint32, size int, write bool) {
	ttl := 0
	if left := w.expireAt - len(w.Keys); left > 0 {
		ttl = 1 + left/rate
	}
	w.Keys, w.Sizes = append(w.Keys, key), append(w.Sizes, uint32(size))
	w.TTLs, w.Writes = append(w.TTLs, uint32(ttl)), append(w.Writes, write)
}

// newKeys reserves n consecutive keys and returns the first.
func (w *workload) newKeys(n int) uint32 {
	w.Distinct += n
	return uint32(w.Distinct - n)
}

// loop returns a source of n new keys that are used in turn.
func (w *workload) loop(n int) func() uint32 {
	first, i := w.newKeys(n), 0
	return func() uint32 { i++; return first + uint32(i%n) }
}

// uniform returns a source of n new keys that are equally popular.
func (w *workload) uniform(n int) func() uint32 {
	first := w.newKeys(n)
	return func() uint32 { return first + uint32(w.rand.IntN(n)) }
}

// zipf returns a source of n new keys whose popularity follows Zipf's law.
func (w *workload) zipf(n int) func() uint32 {
	first, z := w.newKeys(n), rand.NewZipf(w.rand, 1.001, 1, uint64(n-1))
	return func() uint32 { return first + uint32(z.Uint64()) }
}

// window returns a source of n equally popular keys. A new key replaces the oldest after every so many requests.
func (w *workload) window(n, every int) func() uint32 {
	keys, i := make([]uint32, n), 0
	for j := range keys {
		keys[j] = w.newKeys(1)
	}
	return func() uint32 {
		if i++; i%every == 0 {
			keys[i/every%n] = w.newKeys(1)
		}
		return keys[w.rand.IntN(n)]
	}
}

// hitRatios plays the workload and returns the hit ratio of each phase in percent.
func (w *workload) hitRatios(t *testing.T, policy string, instances int) []float64 {
	t.Helper()
	c, err := newCache(&w.Trace, Setup{Policy: policy, Capacity: capacity, Overhead: overhead, Instances: instances, Rate: rate})
	if err != nil {
		t.Fatal(err)
	}
	var ratios []float64
	for n, p := range w.phases {
		end := len(w.Keys)
		if n+1 < len(w.phases) {
			end = w.phases[n+1].first
		}
		if p.change != nil {
			p.change(c)
		}
		c.result = Result{}
		for i := p.first; i < end; i++ {
			c.request(i)
		}
		ratios = append(ratios, 100*c.result.HitRatio())
	}
	return ratios
}

// resize returns a change of maxmemory.
func resize(bytes int64) func(*cache) {
	return func(c *cache) {
		c.s.Capacity = bytes
		c.makeRoom(0)
	}
}

// flushFrom returns a FLUSHDB of a database that holds the keys from first on.
func flushFrom(first uint32) func(*cache) {
	return func(c *cache) {
		for key := first; int(key) < len(c.where); key++ {
			if c.where[key].slot != 0 {
				c.remove(key)
			}
		}
	}
}

// skipIfShort keeps a test out of the race detector's run, which has nothing to find in a single goroutine.
func skipIfShort(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("the test plays millions of requests")
	}
}
