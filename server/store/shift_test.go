package store

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/cachedserver/cached/server/value"
)

func TestShiftedKeysExpireAfterTheirRemainingTTL(t *testing.T) {
	const start, keys, longest = 1_800_000_000_000, 300, 100_000
	for _, by := range []int64{-86_400_000, -700, 3_600_000} {
		ks, err := Open(Options{Databases: 1, Seed: 1})
		if err != nil {
			t.Fatal(err)
		}
		defer ks.Close()
		db, rnd := ks.View(), rand.New(rand.NewPCG(1, 2))
		limits := &value.Limits{Entries: 8, Bytes: 64}
		deadlines := map[string]int64{}
		db.LockAll()
		db.Begin(start, false)
		for i := range keys {
			key, at := fmt.Sprint("key", i), start+1+rnd.Int64N(longest)
			deadlines[key] = at + by
			switch i % 3 {
			case 0:
				db.PutLeased([]byte(key), &value.Lease{Form: value.Filled, Fresh: at, Stale: at}, make([]byte, 1+i%2*50_000))
			case 1:
				it := db.Create([]byte(key), Hash, ListPack, value.EmptyPacked)
				h := value.NewHash(it, limits)
				for f := range 1 + i%20 {
					h.Set(fmt.Append(nil, f), []byte("v"), at)
				}
				it.Remind(at)
			default:
				db.SetString([]byte(key), []byte("v"), at)
			}
		}
		db.Unlock()
		ks.ExpireStep(start+longest/10, 5) // some expired keys remain
		db.LockAll()
		db.ShiftDeadlines(by)
		db.Unlock()

		for now := start + longest/10 + by; now < start+2*longest+by; now += 997 {
			for more := true; more; {
				_, more = ks.ExpireStep(now, 100)
			}
			alive := 0
			db.LockAll()
			db.Begin(now, true)
			for key, at := range deadlines {
				if _, found := db.Peek([]byte(key)); at != now && found != (at > now) {
					t.Fatalf("shift %d: %s expires in %d ms, but found is %t", by, key, at-now, found)
				}
				if at >= now {
					alive++
				}
			}
			if got := db.Len(); got != alive {
				t.Fatalf("shift %d: %d keys are stored, want %d", by, got, alive)
			}
			db.Unlock()
			if err := ks.check(); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func TestATimeFromBeforeABackwardShiftExpiresNothing(t *testing.T) {
	const before, after = 2_000_000, 1_000_000
	ks, err := Open(Options{Databases: 1, Seed: 1, Clock: func() int64 { return after }})
	if err != nil {
		t.Fatal(err)
	}
	defer ks.Close()
	db := ks.View()
	db.LockAll()
	db.Begin(before, false)
	db.SetString([]byte("key"), []byte("v"), before+1000)
	db.ShiftDeadlines(after - before)
	ks.DistrustTimes(true)
	db.Unlock()
	if expired, _ := ks.ExpireStep(before, 10); expired != 0 || ks.Current(before) != after {
		t.Errorf("%d keys expired, and the current time is %d", expired, ks.Current(before))
	}
}
