package limits

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// startFull starts a standalone node and fills it. kept returns the percentage of those keys that is left.
func startFull(t *testing.T, mb int) (p *peer.Process, c *peer.Client, kept func() int64) {
	p, c = harness.StartCached(t, "--maxmemory", fmt.Sprint(mb, "mb"))
	harness.MustLoad(t, p, peer.Loader{Key: peer.Keys20, Value: peer.Fixed(1000)}, 0, mb*1100)
	before := harness.Must(t, c, "DBSIZE").(int64)
	return p, c, func() int64 { return 100 * harness.Must(t, c, "DBSIZE").(int64) / before }
}

func TestOversizedValueGetsErrorAndEvictsNothing(t *testing.T) {
	t.Parallel()
	p, c := harness.StartCached(t, "--maxmemory", "32mb")
	harness.MustLoad(t, p, peer.Loader{Key: peer.Keys20, Value: peer.Fixed(1000)}, 0, 24_000)
	for _, size := range []int{16 << 20, 40 << 20} {
		_, err := c.Do("SET", "big", strings.Repeat("v", size))
		if text := fmt.Sprint(err); !strings.HasPrefix(text, "OOM ") || !strings.Contains(text, "'maxmemory', which is 33554432") {
			t.Errorf("SET of %d bytes: %v", size, err)
		}
	}
	if n := harness.Must(t, c, "DBSIZE"); n != int64(24_000) {
		t.Errorf("%d of 24000 keys are left", n)
	}
	harness.Must(t, c, "SET", "big", strings.Repeat("v", 15<<20))
}

func TestStalledSubscriberDisplacesLessThanAQuarter(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	p, c, kept := startFull(t, 128)
	harness.Must(t, harness.Dial(t, p), "SUBSCRIBE", "ch")
	message := strings.Repeat("m", 10_000)
	for range 80 {
		for range 50 {
			harness.Must(t, c, "PUBLISH", "ch", message)
		}
		time.Sleep(50 * time.Millisecond) // at most 10 MB per second
	}
	if n := kept(); n < 75 {
		t.Errorf("%d %% of the keys are left, want 75 %%", n)
	}
}

func TestValueThatCannotFitBesideProtectedKeysEvictsNothing(t *testing.T) {
	t.Parallel()
	p, c := harness.StartCached(t, "--maxmemory", "32mb", "--maxmemory-policy", "volatile-lru")
	harness.MustLoad(t, p, peer.Loader{Key: peer.Keys20, Value: peer.Fixed(1000)}, 0, 22_000)
	harness.Must(t, c, "SET", "volatile", "v", "EX", "10000")
	if _, err := c.Do("SET", "big", strings.Repeat("v", 14<<20)); !strings.HasPrefix(fmt.Sprint(err), "OOM ") {
		t.Errorf("SET: %v", err)
	}
	if harness.Must(t, c, "EXISTS", "volatile") != int64(1) {
		t.Error("the refused write evicted a key")
	}
}

func TestConcurrentLargeWritesDoNotEmptyCluster(t *testing.T) {
	suite.Long(t)
	args := []string{"--partitions", suite.Partitions(t, "16", "auto"), "--maxmemory", "128mb"}
	nodes := testcluster.Run(t, testcluster.Options{Nodes: 3, Mode: testcluster.Bootstrap, Args: args}).Nodes()
	value := strings.Repeat("v", 500_000)
	var writers sync.WaitGroup
	for w := range 50 {
		c := nodes[w%len(nodes)].Client(t)
		writers.Go(func() {
			for i := range 8 {
				if _, err := c.Do("SET", fmt.Sprint(w, ":", i), value); err != nil {
					t.Errorf("SET: %v", err)
					return
				}
			}
		})
	}
	writers.Wait()
	info, err := nodes[0].Client(t).Info("memory")
	if err != nil {
		t.Fatal(err)
	}
	data, _ := strconv.ParseInt(info["used_memory_dataset"], 10, 64)
	if t.Logf("%.0f MiB of data", mib(data)); data < 85<<20 {
		t.Error("less than two thirds of maxmemory hold data")
	}
}
