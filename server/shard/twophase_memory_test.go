package shard_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/server/reserve"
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

		// A stalled backup pauses the evictions, which would otherwise reduce the shortage before the lock arrives.
		stalled := reserve.Reader{Copies: func() int64 { return fullMemory }, Limit: func() int64 { return 1 }, Timeout: time.Minute, Abort: func() {}}
		for _, n := range f.nodes {
			t.Cleanup(n.ks.Pacer().Add(stalled))
		}
		f.leader(1).ks.SetMaxMemory(fullMemory / 4)
		log.BoundChanged()
		synctest.Wait()
		start = time.Now()
		if locked := log.TryLock(2, 1, 1000); locked || time.Since(start) > 0 {
			t.Errorf("far above maxmemory, TryLock = %v after %s, want an immediate failure", locked, time.Since(start))
		}
		time.Sleep(time.Second)
	})
}
