package advisor

import (
	"bytes"
	"math"
	"strconv"
	"testing"
	"time"

	"github.com/cachedserver/cached/eviction/sim"
	"github.com/cachedserver/cached/server/advice"
	"github.com/cachedserver/cached/server/store"
)

const (
	requestsPerMs    = 20
	requestsPerRound = 100 * requestsPerMs
)

var filler = bytes.Repeat([]byte(`{"name":"value","n":12345},`), 1<<16)

// setup configures a rig.
type setup struct {
	policy     string
	memory     int64
	budget     int64 // of the predictor; 0 runs none
	seed       uint64
	noRefill   bool
	compressed bool
}

// rig is an application with a real keyspace, in virtual time.
type rig struct {
	setup
	ks        *store.Keyspace
	db        *store.DB
	tap       *store.Tap
	predictor predictor
	round     round
	requests  int64
	hits      []bool // of all reads
	name      []byte
}

func newRig(t testing.TB, s setup) *rig {
	ks, err := store.Open(store.Options{MaxMemory: s.memory, Policy: s.policy, Seed: s.seed})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ks.Close() })
	if s.compressed {
		ks.SetCompression(store.CompressionForced, 0)
	}
	r := &rig{setup: s, ks: ks, db: ks.View(), tap: ks.OpenTap(store.TapOptions{Buffer: 4096, Repeats: maxRepeats, EvictableOnly: true})}
	r.endRound()
	return r
}

func (r *rig) now() int64 { return 1e12 + r.requests/requestsPerMs }

func (r *rig) endRound() {
	if r.budget == 0 {
		return
	}
	mem := r.ks.Memory()
	u := usage{MaxMemory: r.memory, Keys: mem.Keys, Dataset: mem.Dataset}
	for i, factor := range advice.Factors { // a bare keyspace has no Go heap that grows with it
		u.Capacity[i] = (&sizer{float64(mem.External)}).capacities(int64(factor*float64(r.memory)), mem, false)[advice.Current]
	}
	c := describe([]sample{measure(r.ks, u, nil)})
	c.policy, c.fromRule = simulatedPolicy(r.ks)
	c.budget = r.budget
	r.round.accesses, r.round.lost = r.tap.Take(nil)
	r.predictor.observe(c, r.round)
	r.tap.SetRate(r.predictor.model.rate)
	r.round = round{elapsed: 100 * time.Millisecond}
}

func (r *rig) evict() {
	for r.ks.EvictCrowded(r.now()) || r.ks.Over() > 0 && r.ks.Evict(r.now()) {
	}
}

// access runs f on a locked key.
func (r *rig) access(key uint32, f func(name []byte)) {
	r.name = strconv.AppendUint(r.name[:0], uint64(key), 10)
	r.db.LockKey(r.name)
	r.db.Begin(r.now(), false)
	f(r.name)
	r.db.Unlock()
	r.evict()
}

// request is an access that advances the time.
func (r *rig) request(key uint32, f func(name []byte)) {
	r.access(key, f)
	if r.requests++; r.requests%100 == 0 {
		r.ks.ExpireIn(0, r.now()-1, 1000)
	}
	if r.requests%requestsPerRound == 0 {
		r.endRound()
	}
}

func (r *rig) get(name []byte) bool {
	_, hit := r.db.Get(name)
	if r.hits = append(r.hits, hit); hit {
		r.round.hits++
	} else {
		r.round.misses++
	}
	return hit
}

func (r *rig) play(t *sim.Trace) *rig {
	for i, key := range t.Keys {
		r.request(key, func(name []byte) {
			if write := t.Writes != nil && t.Writes[i]; !write && (r.get(name) || r.noRefill) {
				return
			}
			var expire int64
			if t.TTLs != nil && t.TTLs[i] != 0 {
				expire = r.now() + 1000*int64(t.TTLs[i])
			}
			r.db.SetString(name, filler[:min(int(t.Sizes[i]), len(filler))], expire)
		})
	}
	r.endRound()
	return r
}

// hitRatio returns the hit ratio of the last n reads.
func (r *rig) hitRatio(n int64) float64 {
	hits := 0
	for _, hit := range r.hits[len(r.hits)-int(n):] {
		if hit {
			hits++
		}
	}
	return float64(hits) / float64(n)
}

// resized plays a trace on a rig with another policy and size, and without a predictor.
func (s setup) resized(t *testing.T, trace *sim.Trace, policy string, size int) *rig {
	s.policy, s.memory, s.budget = policy, int64(advice.Factors[size]*float64(s.memory)), 0
	return newRig(t, s).play(trace)
}

var tolerances = [numSizes]float64{0.03, 0.02, 0.02, 0.02, 0.03}

// checkCurve compares the rig's predictions for a policy with keyspaces of those sizes.
func (r *rig) checkCurve(t *testing.T, trace *sim.Trace, policy string, sizes ...int) {
	t.Helper()
	report := r.predictor.report()
	if report.State != advice.Ready {
		t.Fatalf("%s: %s", report.State, report.Note)
	}
	for _, size := range sizes {
		got, want := report.Curve(policy).Points[size].HitRatio, r.resized(t, trace, policy, size).hitRatio(report.Reads)
		if math.Abs(got-want) > tolerances[size] {
			t.Errorf("%s at %vx: predicted %.3f, measured %.3f", policy, advice.Factors[size], got, want)
		}
	}
}
