package engine

import (
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/cachedserver/cached/server/store"
)

// TestUnchangedForNeverOverstates compares random histories with the exact times at which the changes were settled.
func TestUnchangedForNeverOverstates(t *testing.T) {
	const keys = 40
	exact := 0
	for seed := range uint64(50) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		e := &Engine{ks: new(store.Keyspace)}
		e.watches.histories = []changeHistory{{ring: make([]change, 32)}}
		var now time.Duration
		var settledAt [keys]time.Duration
		var unsettled [keys]bool

		for range 2000 {
			now += time.Duration(rnd.IntN(700)) * time.Microsecond
			k := rnd.IntN(keys)
			key := []byte(strconv.Itoa(k))
			switch action := rnd.IntN(200); {
			case action == 0:
				if k%2 == 0 {
					e.NoteChange(0, 0, nil)
				} else {
					e.NoteFlush(0)
				}
				for i := range unsettled {
					unsettled[i] = true
				}
			case action < 60:
				e.NoteChange(0, 0, key)
				unsettled[k] = true
			case action < 120:
				e.SettleChanges(0, now)
				for i := range unsettled {
					if unsettled[i] {
						settledAt[i], unsettled[i] = now, false
					}
				}
			default:
				want := now - settledAt[k]
				if unsettled[k] {
					want = 0
				}
				got := e.UnchangedFor(0, 0, [][]byte{key}, now)
				if got > want {
					t.Fatalf("seed %d: key %d is unchanged for %v, but was changed %v ago", seed, k, got, want)
				}
				if got > 0 && got >= want-checkpointStep {
					exact++
				}
			}
		}
	}
	if exact < 5000 {
		t.Errorf("only %d results were close to the truth", exact)
	}
}
