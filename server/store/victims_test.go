package store

import (
	"math/rand/v2"
	"testing"

	"github.com/cachedserver/cached/eviction"
	"github.com/cachedserver/cached/internal/test/suite"
)

// TestEachKeyIsInItsPolicyOrAVictim whatever happens between the choice of victims and their eviction.
func TestEachKeyIsInItsPolicyOrAVictim(t *testing.T) {
	seed := suite.Seed(t)
	rng := rand.New(rand.NewPCG(seed, 1))
	policy := func() string {
		names := eviction.Names()
		return []string{"allkeys-", "volatile-"}[rng.IntN(2)] + names[rng.IntN(len(names))]
	}
	ks, err := Open(Options{Partitions: 1, Seed: seed, Databases: 2, Policy: policy()})
	if err != nil {
		t.Fatal(err)
	}
	defer ks.Close()
	v, db := &vandal{ks, ks.View(), rng}, ks.View()
	for range suite.Rounds(100, 1000) {
		var victims []hiddenKey
		db.LockAll()
		db.ChooseVictims(0, "", 1<<20, rng.IntN(8), func(n int, key []byte) bool {
			victims = append(victims, hiddenKey{n, append([]byte(nil), key...)})
			return true
		})
		db.Unlock()
		for range rng.IntN(20) {
			v.act()
		}
		if rng.IntN(10) == 0 {
			if err := ks.SetPolicy(policy()); err != nil {
				t.Fatal(err)
			}
		}
		ks.Maintain(rng.IntN(40))
		db.LockAll()
		for _, victim := range victims[:rng.IntN(len(victims)+1)] {
			db.Select(victim.db)
			db.Evicted(victim.key)
		}
		db.Unlock()
		if rng.IntN(2) == 0 {
			ks.SpareVictims(0)
		}
		if err := ks.check(); err != nil {
			t.Fatal(err)
		}
	}
	if err := ks.SetPolicy("allkeys-lru"); err != nil {
		t.Fatal(err)
	}
	ks.SpareVictims(0)
	settled(t, ks)
	db.LockAll()
	db.EvictIn(0, "", 1<<40, 1000, func(int, []byte) {})
	db.Unlock()
	if n := ks.PartitionKeys(0); n > 0 {
		t.Errorf("%d keys are in no policy", n)
	}
}
