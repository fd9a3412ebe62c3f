package advisor

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/eviction/sim"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/advice"
	"github.com/cachedserver/cached/server/store"
)

// tenant is the traffic of one prefix. Its active keys grow towards noon.
type tenant struct {
	rule   store.Prefix
	keys   int  // at noon
	idle   bool // keys are written once, and deleted when they become inactive
	steady bool // all keys are active, also at night
	live   int
}

// site is a generated application with a daily cycle. An hour is one round.
type site struct {
	*rig
	random   *rand.Rand
	tenants  []tenant
	oneOffs  float64 // share of the reads that are for new keys
	hour     int
	failures int // of writes
}

const (
	siteMemory = 16 << 20
	siteValue  = 8000
	tenantKeys = 1_000_000 // the first digit of a key is its prefix
)

func pick[T any](random *rand.Rand, list ...T) T { return list[random.IntN(len(list))] }

func newSite(t *testing.T, seed uint64) *site {
	random := rand.New(rand.NewPCG(seed, 1))
	policy := pick(random, "allkeys-adaptive", "allkeys-adaptive", "allkeys-lru", "allkeys-lru", "allkeys-lfu", "allkeys-fifo", "volatile-lru")
	s := &site{rig: newRig(t, setup{policy: policy, memory: siteMemory, budget: 2 << 20, seed: seed + 1}), random: random}
	s.hour, s.oneOffs = random.IntN(24), pick(random, 0, 0.05)
	s.tenants = []tenant{{keys: pick(random, 40, 100, 200, 1200)}}
	if seed%12 == 1 { // another policy would help
		s.policy, s.oneOffs, s.tenants[0] = "allkeys-lru", 0.5, tenant{keys: 900, steady: true}
		if err := s.ks.SetPolicy(s.policy); err != nil {
			t.Fatal(err)
		}
	}
	for range random.IntN(3) {
		rule := pick(random, store.Prefix{}, store.Prefix{Percent: 10}, store.Prefix{Percent: 40}, store.Prefix{Quota: 6 << 20})
		rule.Policy = pick(random, "noeviction", "noeviction", "volatile-lru", "allkeys-fifo", "")
		s.add(tenant{rule: rule, keys: pick(random, 20, 150, 600), idle: random.IntN(2) == 0})
	}
	if seed%6 == 2 { // the manual's rule for sessions, whose quota shrinks with maxmemory
		s.add(tenant{rule: store.Prefix{Policy: "noeviction", Percent: 10}, keys: 60 + random.IntN(120), idle: true})
	}
	return s
}

func (s *site) add(t tenant) {
	t.rule.Name = fmt.Sprint(len(s.tenants) + 1)
	s.tenants = append(s.tenants, t)
	s.db.LockAll()
	defer s.db.Unlock()
	s.db.SetPrefix(t.rule)
}

// write admits a write as the engine does.
func (s *site) write(name []byte) {
	fit, prefix := s.ks.Fit(0, name, siteValue)
	if fit == store.Full || fit == store.Crowded && s.ks.Protected(0, prefix) > 0 || s.ks.Over() > 0 {
		s.failures++
		return
	}
	s.db.SetString(name, filler[:siteValue], 0)
}

// playHour returns the hit ratio of the hour.
func (s *site) playHour() float64 {
	s.hour++
	load, reads := 1-0.9*math.Abs(float64(s.hour%24-12))/12, int64(0)
	for i := range s.tenants {
		t, first := &s.tenants[i], (i+1)*tenantKeys
		active := int(load * float64(t.keys))
		if t.steady {
			active = t.keys
		}
		if t.idle {
			for ; t.live < active; t.live++ {
				s.access(uint32(first+t.live), s.write)
			}
			for ; t.live > active; t.live-- {
				s.access(uint32(first+t.live-1), func(name []byte) { s.db.Delete(name) })
			}
			continue
		}
		for range int(load * 1000) {
			key := first + s.random.IntN(max(active, 1))
			if reads++; reads%100 < int64(100*s.oneOffs) {
				key = 9*tenantKeys + len(s.hits)
			}
			s.access(uint32(key), func(name []byte) {
				if !s.get(name) {
					s.write(name)
				}
			})
		}
	}
	s.round.elapsed = time.Hour
	s.endRound()
	return s.hitRatio(reads)
}

// playDay returns the hit ratio at noon, and the number of failed writes.
func (s *site) playDay() (noon float64, failures int) {
	s.failures = 0
	for range 24 {
		if ratio := s.playHour(); s.hour%24 == 12 {
			noon = ratio
		}
	}
	return noon, s.failures
}

// follow runs the recommended commands. It adds no memory, which would hide the effect of a policy.
func (s *site) follow(t *testing.T) (r *advice.Report, shrunk bool) {
	if r = s.predictor.report(); r.State == advice.Ready {
		r.Recommend([]advice.Node{{MaxMemory: s.memory}})
	}
	for _, a := range r.Advice {
		if _, rest, ok := strings.Cut(a.Command, "maxmemory-policy "); ok {
			if err := s.ks.SetPolicy(strings.Fields(rest)[0]); err != nil {
				t.Fatal(err)
			}
		} else if _, rest, ok := strings.Cut(a.Command, "maxmemory "); ok {
			var mb int64
			if _, err := fmt.Sscanf(rest, "%dmb", &mb); err != nil {
				t.Fatal(err)
			}
			s.ks.SetMaxMemory(min(mb<<20, s.memory))
		}
	}
	s.evict()
	s.tap.SetRate(0)
	s.budget = 0
	return r, s.ks.MaxMemory() < s.memory
}

func TestFollowingAdviceDoesNoHarm(t *testing.T) {
	suite.Long(t)
	var shrinks, withRules, withEvictions, policies int
	for seed := range uint64(36) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s := newSite(t, seed)
			for hour := range 23 {
				if s.playHour(); s.predictor.report().Shrink.Memory != 0 {
					t.Fatalf("advice to shrink after %d hours", hour+1)
				}
			}
			before, failedBefore := s.playDay()
			keys, protected := s.ks.Memory().Keys, s.db.ProtectedShare()*float64(s.ks.Memory().Dataset)
			r, shrunk := s.follow(t)
			if now := s.db.ProtectedShare() * float64(s.ks.Memory().Dataset); now < protected-1 {
				t.Errorf("%.0f of %.0f bytes are still protected", now, protected)
			}
			if !shrunk && s.ks.Policy() == s.policy {
				return
			}
			evicted := keys - s.ks.Memory().Keys
			start := len(s.hits)
			after, failed := s.playDay()
			settled := s.hitRatio(int64(len(s.hits)-start) / 2)
			t.Logf("%s %+v: %+v", s.policy, s.tenants, r.Advice)
			if failed > 0 && failedBefore == 0 {
				t.Errorf("%d writes failed", failed)
			}
			if s.ks.Policy() != s.policy {
				p := r.Curve(s.ks.Policy()).Points[advice.Current]
				if policies++; settled < cmp.Or(p.Range.Low, p.HitRatio)-maxModelError {
					t.Errorf("the hit ratio is only %.3f", settled)
				}
			}
			if !shrunk {
				return
			}
			if after < max(r.Shrink.HitRatio, before)-0.02 {
				t.Errorf("the hit ratio at noon went from %.3f to %.3f; promised %.3f", before, after, r.Shrink.HitRatio)
			}
			if math.Abs(float64(evicted-r.Shrink.EvictedKeys)) > 0.1*float64(keys) {
				t.Errorf("%d of %d keys were evicted; announced %d", evicted, keys, r.Shrink.EvictedKeys)
			}
			shrinks, withRules, withEvictions = shrinks+1, withRules+min(len(s.tenants)-1, 1), withEvictions+int(min(evicted, 1))
		})
	}
	t.Logf("%d caches shrank, %d with rules and %d with evictions; %d changed their policy", shrinks, withRules, withEvictions, policies)
	if withRules == 0 || withEvictions == 0 || policies == 0 {
		t.Error("the cases do not cover all kinds of advice")
	}
}

func TestObstaclesToShrinking(t *testing.T) {
	type input struct {
		cache
		round
		verdict
		hour int
	}
	for name, c := range map[string]struct {
		from, to int // hours of 72
		change   func(*input)
		want     string
	}{
		"none":              {0, 0, nil, ""},
		"minimum":           {0, 72, func(in *input) { in.maxMemory = 500 << 20 }, "at least 256mb"},
		"earlier peak":      {5, 6, func(in *input) { in.extraMisses = [2]float64{50, 50} }, "busy times"},
		"earlier pressure":  {5, 6, func(in *input) { in.rules.Pressure = [2]float64{1.2, 0.6} }, "too little room"},
		"growth":            {60, 72, func(in *input) { in.rules.Pressure = [2]float64{0.2, 0.1} }, "still growing"},
		"filling":           {0, 72, func(in *input) { in.dataset = float64(in.hour) }, "data is still growing"},
		"other policy":      {5, 6, func(in *input) { in.rules.Separate = 0.1 }, "own policy"},
		"new rule":          {60, 72, func(in *input) { in.rules.Checksum = 1 }, "full day"},
		"resized node":      {60, 72, func(in *input) { in.totalMemory++ }, "full day"},
		"paused leader":     {60, 61, func(in *input) { in.late = true }, "full day"},
		"node was down":     {60, 61, func(in *input) { in.partial = true }, "full day"},
		"node is down":      {71, 72, func(in *input) { in.partial = true }, "unavailable"},
		"old gap":           {5, 6, func(in *input) { in.partial = true }, ""},
		"unknown reads":     {60, 61, func(in *input) { in.unknown = 50 }, "does not cover"},
		"old unknown reads": {5, 6, func(in *input) { in.unknown = 50 }, ""},
		"idle":              {40, 72, func(in *input) { in.hits, in.misses = 0, 0 }, "no reads"},
	} {
		var h history
		var in input
		for hour := range 72 {
			in = input{
				hour:  hour,
				cache: cache{policy: small.policy, maxMemory: 1 << 30, minimum: clusterMinimum, dataset: 400, capacity: [numSizes]float64{100, 200, 400}},
				round: round{elapsed: time.Hour, hits: 900, misses: 100},
			}
			if hour >= c.from && hour < c.to {
				c.change(&in)
			}
			h.record(&in.cache, in.round, in.verdict)
		}
		if got := h.shrink(&in.cache); !strings.Contains(got.Obstacle, c.want) || (got.Memory != 0) != (c.want == "") {
			t.Errorf("%s: got %+v, want %q", name, got, c.want)
		}
	}
}

// A new leader sees few keys in its first day, but a smaller cache would have evicted them before it started.
func TestNewLeaderDoesNotShrinkACacheOfRarelyReadKeys(t *testing.T) {
	r := newRig(t, small)
	for key := range uint32(3000) {
		r.request(key, func(name []byte) { r.db.SetString(name, filler[:1000], 0) })
	}
	r.endRound()
	r.predictor = predictor{}
	for key := range uint32(300) {
		if r.access(key, func(name []byte) { r.get(name) }); key%10 == 0 {
			r.round.elapsed = time.Hour
			r.endRound()
		}
	}
	if got := r.predictor.report().Shrink; !strings.Contains(got.Obstacle, "does not cover") {
		t.Errorf("got %+v", got)
	}
}

func TestRangeCoversTheHitRatioNearACliff(t *testing.T) {
	suite.Long(t)
	for seed, loop := range []int{8000, 8300} { // twice the memory holds about 8,000 keys
		s, trace := setup{policy: "allkeys-lru", memory: 4 << 20, budget: 1 << 20, seed: uint64(seed + 1)}, new(sim.Trace)
		for i := range 70_000 {
			trace.Keys, trace.Sizes = append(trace.Keys, uint32(i%loop)), append(trace.Sizes, 1000)
		}
		report := newRig(t, s).play(trace).predictor.report()
		for _, policy := range standardPolicies[:2] {
			points, want := report.Curve(policy).Points, s.resized(t, trace, policy, advice.Double).hitRatio(report.Reads)
			p := points[advice.Double]
			t.Logf("%s, %d keys: measured %.3f, predicted %+v", policy, loop, want, p)
			if math.Abs(p.HitRatio-want) > maxModelError && (want < p.Range.Low-0.01 || want > p.Range.High+0.01) {
				t.Error("the range does not cover the error")
			}
			if far := points[advice.Quadruple]; far.Range != (advice.Range{}) {
				t.Errorf("a range far from the cliff: %+v", far)
			}
		}
	}
}

func TestRangeCoversAScanThatPartlyFits(t *testing.T) {
	suite.Long(t)
	zipf, trace := rand.NewZipf(rand.New(rand.NewPCG(1, 1)), 1.01, 1, 100_000), new(sim.Trace)
	size := func(key uint32) uint32 { return 32 << (mix(uint64(key)) % 6) }
	for i := range uint32(250_000) {
		popular, scanned := uint32(zipf.Uint64()), 200_000+i%60_000
		trace.Keys, trace.Sizes = append(trace.Keys, popular, scanned), append(trace.Sizes, size(popular), size(scanned))
	}
	s := setup{policy: "allkeys-adaptive", memory: 4 << 20, budget: 8 << 20}
	report := newRig(t, s).play(trace).predictor.report()
	p := report.Curve(s.policy).Points[advice.Quadruple]
	want := s.resized(t, trace, s.policy, advice.Quadruple).hitRatio(report.Reads)
	t.Logf("measured %.3f, predicted %+v", want, p)
	if want < p.Range.Low-maxModelError || want > p.Range.High {
		t.Error("the range does not cover the measured hit ratio")
	}
}
