package clustered

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func TestJobsDisplaceAFullCacheDuringAStalledBackup(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	testcluster.RunVirtual(t, func(t *testing.T, c *testcluster.InProcess) { burstOfJobs(t, c, 3, "auto", "0") })
}

func TestJobsDisplaceAFullCacheOnSixNodes(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	testcluster.RunVirtual(t, func(t *testing.T, c *testcluster.InProcess) { burstOfJobs(t, c, 6, "16", "ALL") })
}

// burstOfJobs fills the cache of the recommended setup, and then pushes jobs while the cache is still being written.
// The writes are enough to compact the WAL several times.
func burstOfJobs(t *testing.T, c *testcluster.InProcess, nodes int, partitions, backup string) {
	const maxMemory, valueSize = 128 << 20, 32 << 10
	flags := []string{"--evict", "cache:", "--partitions", partitions, "--maxmemory", fmt.Sprint(maxMemory), "--appendfsync", "no"}
	c.Add(append(flags, "--cluster-enabled", "yes")...)
	for range nodes - 1 {
		c.Add(append(flags, "--join", c.BusAddr(0))...)
	}
	time.Sleep(10 * time.Second) // the replicas spread
	c.Await("all replicas are in place", func() bool { return c.Healthy(3) })
	c.Network.Set(sim.Options{MinDelay: 200 * time.Microsecond})

	value, capacity := strings.Repeat("v", valueSize), nodes*maxMemory/3/valueSize
	write := func(w *harness.Wire, command, key string) {
		if got := w.DoArgs(t, command, key, value); strings.HasPrefix(got, "(error)") {
			t.Errorf("%s %s: %s", command, key, got)
		}
	}
	w := harness.DialWire(t, c.Nodes[1].Addr())
	harness.Expect(t, w, "PREFIX SET cache: POLICY allkeys-adaptive", "OK")
	for i := 0; i < capacity && !t.Failed(); i++ {
		write(w, "SET", fmt.Sprint("cache:", i))
	}
	cached := w.Call(t, "DBSIZE").Int

	// Nothing reads this backup, so every evicted key stays in memory as a copy.
	if got := w.Do(t, "BACKUP BEGIN "+backup); strings.HasPrefix(got, "(error)") {
		t.Fatal(got)
	}
	var done atomic.Bool
	var writers sync.WaitGroup
	for n := range 2 {
		other := harness.DialWire(t, c.Nodes[n].Addr())
		writers.Go(func() {
			for i := 0; !done.Load(); i++ {
				write(other, "SET", fmt.Sprint("cache:", n, ":", i))
				time.Sleep(5 * time.Millisecond)
			}
		})
	}
	var slowest time.Duration
	jobs := int(cached) / 2
	for i := 0; i < jobs && !t.Failed(); i++ {
		began := time.Now()
		write(w, "LPUSH", fmt.Sprint("queue:", i%64))
		slowest = max(slowest, time.Since(began))
	}
	done.Store(true)
	writers.Wait()

	// The time is virtual, so it counts only round trips and waits.
	t.Logf("%d of %d keys were cached; the slowest job took %v", cached, capacity, slowest)
	if slowest > 50*time.Millisecond {
		t.Errorf("a job waited for %v", slowest)
	}
	for i := range 64 {
		jobs -= int(w.Call(t, "LLEN", fmt.Sprint("queue:", i)).Int)
	}
	if left := w.Call(t, "DBSIZE").Int; jobs != 0 || left > cached*3/4 || left < cached/8 {
		t.Errorf("%d jobs are missing, and %d of %d cached keys are left", jobs, left, cached)
	}
}
