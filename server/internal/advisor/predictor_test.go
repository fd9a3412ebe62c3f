package advisor

import (
	"math"
	"reflect"
	"slices"
	"testing"

	"github.com/cachedserver/cached/eviction/sim"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/internal/test/traffic"
	"github.com/cachedserver/cached/server/advice"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/store"
)

// small samples about a quarter of the keys of smallTrace.
var small = setup{policy: "allkeys-lru", memory: 4 << 20, budget: 2 << 20}

func smallTrace(name string) *sim.Trace { return traffic.Generate(name, 80_000, 25_000, 1000) }

func TestPredictionsMatchRealKeyspaces(t *testing.T) {
	suite.Long(t)
	for i, name := range traffic.Names {
		trace := smallTrace(name)
		r := newRig(t, small).play(trace)
		r.checkCurve(t, trace, standardPolicies[i], advice.Quarter, advice.Half, advice.Double, advice.Quadruple)
		if used := r.predictor.model.bytes(); used > small.budget {
			t.Errorf("%s: the model takes %d of %d bytes", name, used, small.budget)
		}
	}
}

func TestHotKeyDoesNotDistortTheCurve(t *testing.T) {
	for _, inSample := range []bool{true, false} {
		r, trace, hot := newRig(t, small), smallTrace("zipf"), uint32(1<<30)
		probe := r.ks.OpenTap(store.TapOptions{Rate: 1, Buffer: 1})
		for ; ; hot++ {
			r.request(hot, func(name []byte) { r.get(name) })
			if list, _ := probe.Take(nil); inSample && store.Sampled(list[0].Hash, 0.01) || !inSample && !store.Sampled(list[0].Hash, 0.9) {
				break
			}
		}
		probe.Close()
		for i := 0; i < len(trace.Keys); i += 2 {
			trace.Keys[i] = hot
		}
		r.play(trace).checkCurve(t, trace, small.policy, advice.Half, advice.Double)
	}
}

func TestCompressionRaisesTheSimulatedCapacity(t *testing.T) {
	suite.Long(t)
	s, trace := small, traffic.Generate("zipf", 100_000, 60_000, 500)
	s.compressed, s.memory = true, 3<<19
	r := newRig(t, s).play(trace)
	if mem := r.ks.Memory(); mem.Dataset < 2*mem.Stored() || r.ks.Stats().Evicted == 0 {
		t.Fatalf("the cache is not full of compressed values: %+v", mem)
	}
	r.checkCurve(t, trace, s.policy, advice.Double)
}

func TestApplicationThatDoesNotRefill(t *testing.T) {
	s, trace := small, traffic.Generate("zipf", 120_000, 10_000, 1000)
	s.noRefill, s.policy, trace.Writes = true, "allkeys-fifo", make([]bool, len(trace.Keys))
	for i := range trace.Keys {
		trace.Keys[i] = uint32(mix(uint64(i)) % 10_000)
		if trace.Writes[i] = i < 10_000; trace.Writes[i] {
			trace.Keys[i] = uint32(i)
		}
	}
	r := newRig(t, s).play(trace)
	if r.checkCurve(t, trace, s.policy, advice.Half); r.predictor.model.refills() {
		t.Error("the model assumes that misses are refilled")
	}
}

func TestRefillReachesOnlyTheSimulationsThatMissed(t *testing.T) {
	m := newModel(small.policy, 1)
	m.maxKeys, m.capacity = 100, [numSizes]float64{100, 100, 100, 200, 200}
	m.resize()
	m.replay([]store.Access{
		{Kind: store.AccessWrite, Hash: 1, Size: 100, Time: 100, Expire: 1100},
		{Kind: store.AccessWrite, Hash: 2, Size: 100, Time: 200},
		{Kind: store.AccessMiss, Hash: 1, Time: 900},
		{Kind: store.AccessWrite, Hash: 1, Size: 100, Time: 900, Expire: 1900},
	})
	if id := m.keys.ids[1]; !m.sims[advice.Current].Holds(id, 1500) || m.sims[advice.Double].Holds(id, 1500) {
		t.Error("the refill must renew the TTL in the small cache, but not in the large one")
	}
}

func TestMissCauses(t *testing.T) {
	write, miss := store.Access{Kind: store.AccessWrite, Size: 50, Time: 1000, Expire: 5000}, store.Access{Kind: store.AccessMiss, Time: 2000}
	for name, c := range map[string]struct {
		accesses []store.Access
		want     cause
	}{
		"unknown":             {[]store.Access{miss}, neverStored},
		"overtaken by refill": {[]store.Access{write, {Kind: store.AccessMiss, Time: 999}}, neverStored},
		"evicted":             {[]store.Access{write, miss}, evicted},
		"expired":             {[]store.Access{write, {Kind: store.AccessMiss, Time: 6000}}, expired},
		"deleted":             {[]store.Access{write, {Kind: store.AccessDelete}, miss}, invalidated},
		"flushed":             {[]store.Access{write, {Kind: store.AccessFlush, DB: -1}, miss}, invalidated},
		"other database":      {[]store.Access{write, {Kind: store.AccessFlush, DB: 1}, miss}, evicted},
	} {
		m := newModel(small.policy, 1)
		m.maxKeys = 100
		if m.replay(c.accesses); m.window.open.causes[c.want] != 1 {
			t.Errorf("%s: got %v, want cause %d", name, m.window.open.causes, c.want)
		}
	}
}

func TestCurveFollowsAWorkloadChange(t *testing.T) {
	r := newRig(t, small).play(smallTrace("zipf"))
	gain := func() float64 {
		points := r.predictor.report().Curve(small.policy).Points
		return points[advice.Double].HitRatio - points[advice.Half].HitRatio
	}
	before := gain()
	r.play(traffic.Generate("zipf", 180_000, 1000, 1000))
	if after := gain(); before < 0.15 || math.Abs(after) > 0.005 {
		t.Errorf("more memory gains %.3f with many keys and %.3f with few", before, after)
	}
}

func TestRestartOnAFullCacheCollectsAndRecovers(t *testing.T) {
	trace := traffic.Generate("zipf", 200_000, 25_000, 1000)
	part := func(from, to int) *sim.Trace {
		return &sim.Trace{Keys: trace.Keys[from:to], Sizes: trace.Sizes[from:to]}
	}
	r := newRig(t, small).play(part(0, 30_000))
	r.predictor = predictor{}
	if report := r.play(part(30_000, 36_000)).predictor.report(); report.State != advice.Collecting || len(report.Curves) > 0 {
		t.Errorf("just after the restart: %+v", report)
	}
	r.play(part(36_000, 200_000)).checkCurve(t, trace, small.policy, advice.Double)
}

func TestWrongSimulationIsReportedAsUnreliable(t *testing.T) {
	r := newRig(t, small)
	r.ks.SetMaxMemory(small.memory / 2) // unknown to the predictor, as a quota is
	if report := r.play(smallTrace("zipf")).predictor.report(); report.State != advice.Unreliable || len(report.Curves) > 0 {
		t.Errorf("got %+v", report)
	}
}

// Without calibration, these samples of a 32 MB node are off by -4 and 5 points.
func TestUnluckySampleIsCalibrated(t *testing.T) {
	suite.Long(t)
	trace := traffic.Generate("zipf", 300_000, 9000, 400)
	for _, seed := range []uint64{30, 41} {
		s := setup{policy: "allkeys-adaptive", memory: 2 << 20, budget: reserve.Advice.Of(32 << 20), seed: seed}
		if report := newRig(t, s).play(trace).predictor.report(); report.State != advice.Ready {
			t.Errorf("seed %d: %s", seed, report.Note)
		}
	}
}

func TestRateFallsWithTheSizeOfTheCache(t *testing.T) {
	const bytes = 24 << 30
	p := predictor{cache: cache{policy: small.policy, budget: 7 << 20, dataset: bytes, meanSize: 200}}
	p.cache.capacity[advice.Current] = bytes
	if entries := p.wantedRate() * bytes / 200; entries < 3000 || entries > 4000 {
		t.Errorf("the sample has %.0f entries", entries)
	}
}

func TestSamplesAreEncodedAndMergedByTime(t *testing.T) {
	list := []store.Access{
		{Kind: store.AccessMiss, Hash: math.MaxUint64, Time: 5, Passive: true},
		{Kind: store.AccessWrite, Time: 5, Size: 9, Expire: 77, DB: 3},
		{Kind: store.AccessFlush, Time: 6, DB: -1, Partition: -1},
	}
	follower := sample{usage{Misses: 1}, []store.Access{list[0], list[2]}, ruleUsage{Protected: 0.5}}
	encoded := follower.encode()
	if got, ok := decodeSample(encoded); !ok || !reflect.DeepEqual(got, follower) {
		t.Errorf("decoded %+v", got)
	}
	if _, ok := decodeSample(encoded[:len(encoded)-1]); ok {
		t.Error("a truncated sample was accepted")
	}
	if got := merge([]sample{{accesses: list[1:2]}, follower}); !slices.Equal(got.accesses, list) || got.misses != 1 {
		t.Errorf("merged %+v", got)
	}
}
