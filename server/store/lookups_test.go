package store_test

import "testing"

func TestMutedAndRetractedLookupsAreNotCounted(t *testing.T) {
	ks := partitioned(t, 16)
	db := ks.View()
	lookUp := func() {
		db.LockAll()
		defer db.Unlock()
		for _, key := range []string{"a", "b", "a"} {
			db.CountRead([]byte(key), true)
		}
		db.Get([]byte("missing"))
	}
	expect := func(when string, hits, misses int64) {
		t.Helper()
		if s := ks.Stats(); s.Hits != hits || s.Misses != misses {
			t.Errorf("%s: %d hits and %d misses, want %d and %d", when, s.Hits, s.Misses, hits, misses)
		}
	}
	db.MuteLookups(true)
	lookUp()
	db.MuteLookups(false)
	expect("muted", 0, 0)
	for _, keep := range []bool{true, false} {
		db.BeginLookups()
		lookUp()
		db.EndLookups(keep)
		expect("one attempt kept", 3, 1)
	}
	db.BeginLookups()
	lookUp()
	ks.ResetStats()
	db.EndLookups(false)
	expect("retracted after a reset", 0, 0)
}
