package store

import (
	"fmt"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// fullPartition is a keyspace with one partition, in which each new key displaces an old one.
type fullPartition struct {
	ks      *Keyspace
	db      *DB
	written int
	victims [][]byte
}

func newFullPartition(tb testing.TB, policy string, keys int) *fullPartition {
	ks, err := Open(Options{Partitions: 1, Seed: 1, Policy: policy})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { ks.Close() })
	f := &fullPartition{ks: ks, db: ks.View()}
	f.write(keys)
	return f
}

func (f *fullPartition) write(keys int) {
	value := make([]byte, 100)
	for range keys {
		f.written++
		key := strconv.AppendInt([]byte("key:"), int64(f.written), 10)
		f.db.LockKey(key)
		f.db.Begin(int64(f.written/100+1), false)
		f.db.SetString(key, value, 0)
		f.db.Unlock()
	}
}

// evict chooses and deletes n victims. With whole, it holds all stripes meanwhile, as a speculative run does.
func (f *fullPartition) evict(n int, whole bool) {
	if whole {
		f.db.LockAll()
		defer f.db.Unlock()
	}
	f.victims = f.victims[:0]
	f.db.ChooseVictims(0, "", 1<<30, n, func(_ int, key []byte) bool {
		f.victims = append(f.victims, append([]byte(nil), key...))
		return true
	})
	for _, key := range f.victims {
		if whole {
			f.db.Evicted(key)
			continue
		}
		f.db.LockKey(key)
		f.db.Evicted(key)
		f.db.Unlock()
	}
}

func (f *fullPartition) isLocked(stripe int) bool {
	mu := &f.ks.stripes[stripe].mu
	if !mu.TryLock() {
		return true
	}
	mu.Unlock()
	return false
}

func TestChooseVictimsHoldsNoStripeBetweenVictims(t *testing.T) {
	f, taken := newFullPartition(t, "allkeys-adaptive", 1000), 0
	f.db.ChooseVictims(0, "", 1<<30, 100, func(int, []byte) bool {
		for i := range f.ks.stripes {
			if f.isLocked(i) {
				t.Fatalf("stripe %d is locked", i)
			}
		}
		taken++
		return true
	})
	if taken != 100 {
		t.Errorf("%d victims, want 100", taken)
	}
}

func TestChooseVictimsSkipsKeysThatAreReadMeanwhile(t *testing.T) {
	f := newFullPartition(t, "allkeys-lru", 1000)
	reader, read := f.ks.View(), map[string]bool{}
	f.db.ChooseVictims(0, "", 1<<30, 100, func(_ int, victim []byte) bool {
		if read[string(victim)] {
			t.Fatalf("%s has just been read", victim)
		}
		if len(read) > 0 {
			return true
		}
		for i := range f.written {
			if key := []byte(fmt.Sprint("key:", i+1)); reader.v.stripeNumber(key)%2 == 0 {
				reader.LockKey(key)
				reader.Begin(100, false)
				_, read[string(key)] = reader.Get(key)
				reader.Unlock()
			}
		}
		return true
	})
}

func TestEvictionRunsBesideWritesAndClears(t *testing.T) {
	f := newFullPartition(t, "allkeys-adaptive", 1000)
	var writer sync.WaitGroup
	writer.Go(func() {
		w := &fullPartition{ks: f.ks, db: f.ks.View()}
		for i := range 40 {
			w.written = 0 // so that victims are overwritten
			switch w.write(500); i % 10 {
			case 3:
				f.ks.Clear(0)
			case 6:
				if err := f.ks.SetPolicy([]string{"allkeys-lru", "allkeys-adaptive"}[i/10%2]); err != nil {
					t.Error(err)
				}
			}
		}
	})
	for range 100 {
		f.evict(50, false)
	}
	writer.Wait()
	settled(t, f.ks)
}

// BenchmarkEvictionLocks reports for how long one victim keeps a given stripe locked, as locked-ns/op. A second
// thread samples the locks, so the result needs two idle cores.
func BenchmarkEvictionLocks(b *testing.B) {
	if runtime.GOMAXPROCS(0) < 2 {
		b.Skip("needs two threads")
	}
	const step = 512
	for _, locks := range []string{"partition", "stripe"} {
		b.Run(locks, func(b *testing.B) {
			f := newFullPartition(b, "allkeys-adaptive", 500_000)
			var evicting, stop atomic.Bool
			var samples, locked int
			var sampler sync.WaitGroup
			sampler.Go(func() {
				for ; !stop.Load(); spin(5 * time.Microsecond) {
					if evicting.Load() {
						if samples++; f.isLocked(samples % len(f.ks.stripes)) {
							locked++
						}
					}
				}
			})
			b.ResetTimer()
			for left := b.N; left > 0; left -= step {
				evicting.Store(true)
				f.evict(min(left, step), locks == "partition")
				evicting.Store(false)
				b.StopTimer()
				f.write(len(f.victims))
				b.StartTimer()
			}
			b.StopTimer()
			stop.Store(true)
			sampler.Wait()
			b.ReportMetric(float64(b.Elapsed())/float64(b.N)*float64(locked)/float64(max(samples, 1)), "locked-ns/op")
		})
	}
}

func spin(d time.Duration) {
	for began := time.Now(); time.Since(began) < d; {
		continue
	}
}
