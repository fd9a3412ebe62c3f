package advisor

import (
	"math"
	"testing"

	"github.com/cachedserver/cached/internal/test/traffic"
	"github.com/cachedserver/cached/server/advice"
	"github.com/cachedserver/cached/server/store"
)

func TestPredictionsFollowTheRules(t *testing.T) {
	const policy, sessions = "allkeys-lru", 1200
	trace := traffic.Generate("zipf", 60_000, 25_000, 1000)
	for i := range trace.Keys {
		trace.Keys[i] += tenantKeys // the prefix "1"
	}

	for name, rule := range map[string]store.Prefix{
		"prefix":   {Name: "1", Policy: policy},
		"quota":    {Name: "1", Policy: policy, Percent: 40},
		"database": {Name: store.DatabaseRule(1), Policy: policy},
	} {
		// The sessions take a third of the memory. They are never read, so any policy would evict them.
		play := func(s setup) *rig {
			s.policy = noEviction
			r := newRig(t, s)
			r.db.LockAll()
			r.db.SetPrefix(rule)
			r.db.Unlock()
			for key := range uint32(sessions) {
				r.request(2*tenantKeys+key, func(name []byte) { r.db.SetString(name, filler[:1000], 0) })
			}
			r.db.Select(1)
			return r.play(trace)
		}

		r := play(small).predictor.report()
		if r.State != advice.Ready || r.Policy != policy || !r.FromRule {
			t.Fatalf("%s: got %+v", name, r)
		}
		got, want := r.Curve(policy).Points[advice.Double].HitRatio, play(setup{memory: 2 * small.memory}).hitRatio(r.Reads)
		if math.Abs(got-want) > tolerances[advice.Double] || want < r.HitRatio+0.05 {
			t.Errorf("%s: predicted %.3f for twice the memory and measured %.3f, up from %.3f", name, got, want, r.HitRatio)
		}
	}
}
