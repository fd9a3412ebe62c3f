package store

import (
	"runtime"
	"runtime/debug"
	"slices"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

// longest keeps the longest processor times of each kind of step. The very
// longest are not the store's: a thread's clock runs on while the hypervisor
// has taken the processor away. Those moments hit another step each time, so
// that all but outliers of them must be in bounds.
type longest struct {
	t    *testing.T
	most map[string][]int64 // ascending
}

const outliers = 5

func (l *longest) time(what string, step func()) {
	start := threadTime()
	step()
	ns := threadTime() - start
	most := l.most[what]
	if len(most) <= outliers || ns > most[0] {
		most = append(most, ns)
		slices.Sort(most)
		l.most[what] = most[max(0, len(most)-outliers-1):]
	}
}

// soak tells whether times are judged. They are the machine's as much as the store's (the
// first touch of a page costs what the hypervisor takes), so that `make soak` alone does it.
func soak() bool { return suite.IsSoak() }

// timed skips a test that does nothing but judge times.
func timed(t *testing.T) {
	quiet(t)
	if !soak() {
		t.Skip("judges processor times: make soak")
	}
}

func (l *longest) report() {
	for what, ns := range l.most {
		l.t.Logf("%-32s %5d us, outliers %d", what, ns[0]/1000, ns[1:])
		if ns[0] > 1_000_000 && soak() {
			l.t.Errorf("%s: %d us under a lock, want at most 1000", what, ns[0]/1000)
		}
	}
}

func TestNoBackgroundStepHoldsALockForAMillisecond(t *testing.T) {
	timed(t)
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // its assists are not the store's
	l := &longest{t, map[string][]int64{}}
	const n = 200_000
	now := int64(1_700_000_000_000)
	for _, stripes := range []int{1, 16} {
		ks, err := Open(Options{Stripes: stripes, Seed: 3, Policy: "allkeys-adaptive", Databases: 2})
		if err != nil {
			t.Fatal(err)
		}
		db := ks.View()
		db.Begin(now, false)
		l.fill(db, n, "SetString, keys due in one second", now+3_600_000)
		for more := true; more; {
			l.time("ExpireStep", func() { _, more = ks.ExpireStep(now+3_601_000, stepEntries) })
		}
		if got := db.Len(); got != 0 {
			t.Fatalf("%d keys left after their time", got)
		}
		db.Begin(now+4_000_000, false)
		l.fill(db, n, "SetString, new keys", 0)
		l.fill(db.At(1), 1000, "SetString, new keys", 0)
		l.time("Flush, other database in use", func() { db.Flush(true) })
		l.maintain(ks)
		l.fill(db, n, "SetString, new keys", 0)
		for _, policy := range []string{"allkeys-lru", "allkeys-wtinylfu", "volatile-ttl", "noeviction", "allkeys-adaptive"} {
			l.policy(ks, db, policy, n)
		}
		for i := range n {
			l.drift(db, i)
		}
		l.maintain(ks)
		for i := range ks.stripes {
			l.time("FlushAll, a stripe", ks.stripes[i].reset)
		}
		l.maintain(ks)
		if err := ks.Close(); err != nil {
			t.Fatal(err)
		}
	}
	l.report()
}

func (l *longest) fill(db *DB, n int, what string, expire int64) {
	key, val := make([]byte, 0, 32), make([]byte, 64)
	for i := range n {
		key = benchKey(key, i)
		at := expire
		if at != 0 {
			at += int64(i % 1000)
		}
		l.time(what, func() {
			db.LockKey(key)
			db.SetString(key, val, at)
			db.Unlock()
		})
	}
}

// policy reads all keys, so that all are warm, and changes the policy.
func (l *longest) policy(ks *Keyspace, db *DB, name string, n int) {
	var key []byte
	for i := range 3 * n {
		key = benchKey(key[:0], i%n)
		db.LockKey(key)
		db.Get(key)
		db.Unlock()
	}
	if err := ks.SetPolicy(name); err != nil {
		l.t.Fatal(err)
	}
	for i := range ks.stripes {
		for more := true; more; {
			l.time("a step to "+name, func() { more = ks.stripes[i].policyChangeStep() })
		}
	}
}

// drift overwrites or deletes, to leave holes.
func (l *longest) drift(db *DB, i int) {
	var buf [32]byte
	key := benchKey(buf[:0], i)
	db.LockKey(key)
	defer db.Unlock()
	if i%3 == 0 {
		db.SetString(key, make([]byte, 200), 0)
		return
	}
	db.Delete(key)
}

// maintain runs the background work step by step.
func (l *longest) maintain(ks *Keyspace) {
	for more := true; more; {
		more = false
		l.time("give flushed pages back", func() { more = ks.empty(pagesStep) })
		for i := range ks.stripes {
			l.time("compact, dismantle", func() { more = ks.stripes[i].maintain() || more })
		}
	}
}
