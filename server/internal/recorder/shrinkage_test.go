package recorder

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/cachedserver/cached/server/store"
)

func TestOnlyDeletionsThatShrinkADatabaseAreEvents(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	during := func(second, from, to, n int) int {
		if from <= second && second < to {
			return n
		}
		return 0
	}
	for name, tc := range map[string]struct {
		keys        int
		second      func(i int) (removed, change int)
		least, most int64
	}{
		"a fast job":   {25_000, func(i int) (int, int) { return during(i, 5, 6, 20_000), -during(i, 5, 6, 20_000) }, 19_900, 20_000},
		"a late write": {25_000, func(i int) (int, int) { return during(i, 5, 6, 20_000), -during(i, 6, 7, 20_000) }, 19_900, 20_000},
		"a late reply": {25_000, func(i int) (int, int) { return during(i, 6, 7, 20_000), -during(i, 5, 6, 20_000) }, 19_900, 20_000},
		"a slow job among many keys": {1e6, func(i int) (int, int) {
			return during(i, 5, 205, 100), random.IntN(21) - 10 - during(i, 5, 205, 100)
		}, 17_000, 20_000},
		"a small part":               {1e6, func(i int) (int, int) { return during(i, 5, 6, 5000), -during(i, 5, 6, 5000) }, 0, 0},
		"keys that are refilled":     {25_000, func(int) (int, int) { return 20_000, 0 }, 0, 0},
		"a queue":                    {500, func(i int) (int, int) { return 5000, 400 - 800*(i%2) }, 0, 0},
		"logouts while keys expire":  {50_000, func(int) (int, int) { return 5, -50 }, 0, 0},
		"invalidations, and a flush": {50_000, func(i int) (int, int) { return 200, -during(i, 5, 6, 50_000) }, 0, 0},
	} {
		var s shrinkage
		var reported int64
		for i := range 900 {
			removed, change := tc.second(i)
			tc.keys += change
			s.add(Caller{"app", "10.0.0.1:7"}, Removals{Removed: int64(removed)})
			for _, d := range s.judge([]store.DBStats{{Keys: tc.keys}}, 1, time.Unix(int64(i), 0)) {
				reported += d.Keys
			}
		}
		if reported < tc.least || reported > tc.most {
			t.Errorf("%s: reported %d keys, want %d to %d", name, reported, tc.least, tc.most)
		}
	}
}
