package store

import (
	"math/rand/v2"
	"strconv"
	"testing"
)

func TestChangedTTLsExpireOnTime(t *testing.T) {
	ks, db, _ := opened(t, Options{Stripes: 1})
	rng := rand.New(rand.NewPCG(1, 2))
	now, expiries := int64(1_700_000_000_000), map[string]int64{}
	for step := range 20_000 {
		key, at := strconv.Itoa(rng.IntN(40)), now+1+rng.Int64N(1<<rng.IntN(14))
		db.Begin(now, false)
		if rng.IntN(2) == 0 || !db.Expire([]byte(key), at) {
			db.SetString([]byte(key), make([]byte, rng.IntN(100)), at)
		}
		expiries[key] = at
		now += rng.Int64N(1 << rng.IntN(8))
		drainDue(ks, now)
		var sum int64
		for key, at := range expiries {
			if at < now {
				delete(expiries, key)
			} else {
				sum += at
			}
		}
		ix := ks.stripes[0].dbs[0]
		if ix.keys != len(expiries) || ix.ttls != sum || ix.volatile != ix.dataset {
			t.Fatalf("step %d: %d keys, want %d; sum of expiry times %d, want %d; %d volatile bytes, want %d",
				step, ix.keys, len(expiries), ix.ttls, sum, ix.volatile, ix.dataset)
		}
	}
}

func TestFailedTryLockKeysHoldsNoLock(t *testing.T) {
	ks, db, _ := opened(t, Options{Stripes: 16})
	var keys [][]byte
	for i := range 50 {
		keys = append(keys, []byte(strconv.Itoa(i)))
	}
	other := ks.View()
	for _, key := range keys {
		other.LockKey(key)
		if db.TryLockKeys(keys) {
			t.Fatalf("locked the busy stripe of %s", key)
		}
		other.Unlock()
		if !other.TryLockKeys(keys) {
			t.Fatal("a failed attempt left a stripe locked")
		}
		other.Unlock()
	}
}

func TestReplaceIntIsEquivalentToSetInt(t *testing.T) {
	ks, db, _ := opened(t, Options{Stripes: 1})
	modelKeyspace, model, _ := opened(t, Options{Stripes: 1})
	rng := rand.New(rand.NewPCG(3, 4))
	for step := range int64(2000) {
		now := 1_700_000_000_000 + 100*step
		key, n := []byte(strconv.Itoa(rng.IntN(10))), rng.Int64N(1<<rng.IntN(20))-100
		db.Begin(now, false)
		model.Begin(now, false)

		v, found := db.GetForWrite(key)
		model.GetForWrite(key)
		if !found || rng.IntN(10) == 0 {
			at, text := rng.Int64N(2)*(now+5000), []string{"1", "x"}[rng.IntN(2)]
			db.SetString(key, []byte(text), at)
			model.SetString(key, []byte(text), at)
			continue
		}
		model.SetInt(key, n, v.ExpireAt())
		db.ReplaceInt(key, v, n)

		got, _ := db.Peek(key)
		want, _ := model.Peek(key)
		if stored, _ := got.Int(); stored != n || got.ExpireAt() != want.ExpireAt() || string(got.e()[:fixedLen]) != string(want.e()[:fixedLen]) {
			t.Fatalf("step %d: entry %x, want %x", step, got.e(), want.e())
		}
	}
	if got, want := ks.Memory().Dataset, modelKeyspace.Memory().Dataset; got != want {
		t.Errorf("dataset of %d bytes, want %d", got, want)
	}
}
