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
