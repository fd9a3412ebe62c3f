package shard_test

import (
	"testing"
	"time"
)

// A transaction that locks out of order can deadlock unless it gives up quickly.
func TestOutOfOrderLockTimesOutWhileWaitingForMemory(t *testing.T) {
	withFullCluster(t, "allkeys-lru", func(t *testing.T, f *fake) {
		for p := range parts {
			if !f.leader(p).log.TryLock(1, p, 0) {
				t.Fatalf("cannot lock idle partition %d", p)
			}
		}
		start := time.Now()
		locked := f.leader(1).log.TryLock(2, 1, fullMemory/8)
		if waited := time.Since(start); locked || waited > 50*time.Millisecond {
			t.Errorf("TryLock = %v after %s, want false within 50ms", locked, waited)
		}
		time.Sleep(time.Second) // the locks time out
	})
}

func TestParticipantDoesNotWaitForEviction(t *testing.T) {
	withFullCluster(t, "allkeys-lru", func(t *testing.T, f *fake) {
		start, log := time.Now(), f.leader(1).log
		if locked := log.TryLock(1, 1, fullMemory/8); !locked || time.Since(start) > 0 {
			t.Errorf("TryLock = %v after %s, want an immediate overdraft", locked, time.Since(start))
		}
		time.Sleep(time.Second) // the lock times out
		f.leader(1).ks.SetMaxMemory(fullMemory / 4)
		log.BoundChanged()
		start = time.Now()
		if locked := log.TryLock(2, 1, 1000); locked || time.Since(start) > 0 {
			t.Errorf("far above maxmemory, TryLock = %v after %s, want an immediate failure", locked, time.Since(start))
		}
		time.Sleep(time.Second)
	})
}
