package advice

import (
	"strings"
	"testing"
)

func TestOnlySafeChangesAreRecommended(t *testing.T) {
	for _, c := range []struct {
		change   func(*Report)
		want     string
		commands int
	}{
		{func(*Report) {}, "the policy allkeys-lfu", 1},
		{func(r *Report) { r.Curves[1].Policy = "noeviction" }, "little difference", 0},
		{func(r *Report) { r.ExemptShare = 0.5 }, "little difference", 0},
		{func(r *Report) { r.FromRule = true }, "Keep maxmemory-policy at noeviction", 0},
		{func(r *Report) { r.Curves[1].Points[Current].Range = Range{0.4, 0.7} }, "little difference", 0},
		{func(r *Report) { r.Curves[1].Points[Current].Range = Range{0.55, 0.7} }, "between 55 % and 70 %", 1},
		{func(r *Report) { r.Shrink = &Shrink{Obstacle: "it is early"} }, "because it is early.", 1},
		{func(r *Report) {
			r.Shrink = &Shrink{ObservedSeconds: 90_000, Memory: 0.5, HitRatio: 0.4, EvictedKeys: 7, PeakEvictedKeys: 9}
		}, "(512mb) would have served the last 25 hours as well, with a hit ratio of 40.0 % at the busiest time. About 7 keys", 1},
	} {
		r := Report{Policy: "allkeys-lru", Curves: []Curve{{Policy: "allkeys-lru"}, {Policy: "allkeys-lfu"}}}
		for i, factor := range Factors {
			r.Curves[0].Points[i] = Point{Memory: factor, MaxMemory: int64(factor * (1 << 30)), HitRatio: 0.5}
		}
		r.Curves[1].Points[Current].HitRatio = 0.6
		c.change(&r)
		r.Recommend([]Node{{MaxMemory: 1 << 30}})
		text, commands := "", 0
		for _, a := range r.Advice {
			if text += a.Text; a.Command != "" {
				commands++
			}
		}
		if !strings.Contains(text, c.want) || commands != c.commands {
			t.Errorf("got %+v, want %q and %d commands", r.Advice, c.want, c.commands)
		}
	}
}
