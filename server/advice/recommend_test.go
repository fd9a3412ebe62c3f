package advice

import "testing"

func TestRecommendedCommands(t *testing.T) {
	type ratios = [len(Factors)]float64
	for _, c := range []struct {
		policy   string
		own      ratios
		lfu      float64
		want     string
		tooSmall bool
	}{
		{"allkeys-lru", ratios{.2, .3, .5, .75, .9}, 0, "maxmemory 1gb", true},
		{"allkeys-lru", ratios{0, 0, 0, 0, .9}, 0, "maxmemory 2gb", true},
		{"allkeys-lru", ratios{.5, .9, .9, .9, .9}, 0, "", false},
		{"allkeys-lru", ratios{.9, .995, .999, 1, 1}, 0, "", false},
		{"allkeys-lru", ratios{.3, .4, .5, .5, .5}, .6, "maxmemory-policy allkeys-lfu", false},
		{"noeviction", ratios{.9, .9, .9, .9, .9}, 1, "", false},
	} {
		r := Report{Policy: c.policy, Curves: []Curve{{Policy: c.policy}, {Policy: "allkeys-lfu"}}}
		for i, factor := range Factors {
			r.Curves[0].Points[i] = Point{Memory: factor, MaxMemory: int64(factor * (512 << 20)), HitRatio: c.own[i]}
		}
		r.Curves[1].Points[Current].HitRatio = c.lfu
		r.Recommend([]Node{{Host: "a", Port: 7000, MaxMemory: 512 << 20}})
		got := ""
		for _, a := range r.Advice {
			got += a.Command
		}
		if c.want != "" {
			c.want = "cached config set " + c.want
		}
		if got != c.want || r.TooSmall != c.tooSmall {
			t.Errorf("%+v: got %q, too small: %v", c, got, r.TooSmall)
		}
	}
}
