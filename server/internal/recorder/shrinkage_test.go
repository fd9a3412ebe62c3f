package recorder

import (
	"math/rand/v2"
	"testing"
	"time"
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
			for _, d := range s.judge(reading{keys: []int64{int64(tc.keys)}, lapsed: []int64{0}, nodes: 3}, time.Unix(int64(i), 0)) {
				reported += d.Keys
			}
		}
		if reported < tc.least || reported > tc.most {
			t.Errorf("%s: reported %d keys, want %d to %d", name, reported, tc.least, tc.most)
		}
	}
}

func TestExpiryIsNotBlamedOnClients(t *testing.T) {
	for name, tc := range map[string]struct {
		each            Removals // of the client on this node, in each second
		created, lapsed int64
		elsewhere       int64 // removed through other nodes
		least, most     int64
	}{
		"a queue beside expiry": {each: Removals{Removed: 1000}, created: 1000, lapsed: 600},
		"a job beside expiry":   {each: Removals{Removed: 1000}, created: 50, lapsed: 50, least: 18_000, most: 20_000},
		"a job that sets TTLs":  {each: Removals{Removed: 1000, ByTTL: true}, lapsed: 1000, least: 19_000, most: 20_000},
		"a job on all nodes":    {each: Removals{Removed: 330}, elsewhere: 660, least: 6000, most: 6600},
		"a small job on a node": {each: Removals{Removed: 330}},
	} {
		var s shrinkage
		var reported int64
		keys := int64(200_000)
		s.judge(reading{keys: []int64{keys}, lapsed: []int64{0}, nodes: 3}, time.Unix(0, 0))
		for i := range int64(20) {
			s.add(Caller{"app", "10.0.0.1:7"}, tc.each)
			keys += tc.created - tc.lapsed - tc.elsewhere
			if !tc.each.ByTTL { // otherwise they are the lapsed keys
				keys -= tc.each.Removed
			}
			for _, d := range s.judge(reading{keys: []int64{keys}, lapsed: []int64{tc.lapsed}, nodes: 3}, time.Unix(i+1, 0)) {
				reported += d.Keys
			}
		}
		if reported < tc.least || reported > tc.most {
			t.Errorf("%s: reported %d keys, want %d to %d", name, reported, tc.least, tc.most)
		}
	}
}
