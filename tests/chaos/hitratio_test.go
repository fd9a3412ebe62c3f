package chaos

import (
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/cachedserver/cached/eviction"
	"github.com/cachedserver/cached/internal/test/suite"
)

// The hit ratio of a cluster may be this many percentage points below that of a single node.
const (
	steadyLoss   = 1.5
	failoverLoss = 3.0
)

var mainPolicies = []string{"adaptive", "lru", "lfu", "fifo"}

// taggedKey puts half of the keys into one partition.
func taggedKey(rnd *rand.Rand) string {
	rank := zipfRank(rnd)
	return fmt.Sprint([]string{"k:", "{tag}"}[rank%2], rank)
}

// hotTagKey sends a fifth of the requests to one partition, whose keys fill a third of the cache.
func hotTagKey(rnd *rand.Rand) string {
	if rnd.IntN(5) == 0 {
		return fmt.Sprint("{tag}", rnd.IntN(cacheBytes/meanValue/3))
	}
	return zipfKey(rnd)
}

func prefixedKey(rnd *rand.Rand) string {
	rank := zipfRank(rnd)
	return fmt.Sprint([]string{"k:", "page:"}[rank%2], rank)
}

// cacheCases are the conditions under which no policy may drift.
var cacheCases = []struct {
	name string
	cacheCase
}{
	{"default", cacheCase{}},
	{"volatile", cacheCase{ttl: func(key string) time.Duration {
		return time.Duration(min(xxhash.Sum64String(key)>>32%50, 1)) * time.Hour
	}}},
	{"expiring", cacheCase{ttl: func(key string) time.Duration {
		return time.Duration(1+xxhash.Sum64String(key)>>32%8) * time.Second
	}}},
	{"quota", cacheCase{key: prefixedKey, prefixes: [][]string{{"page:", "QUOTA", "5mb"}}}},
	{"prefix policy", cacheCase{key: prefixedKey, prefixes: [][]string{{"page:", "POLICY", "allkeys-lrm"}}}},
	{"appendonly", cacheCase{durable: true}},
	{"five nodes", cacheCase{nodes: 5}},
	{"large tag", cacheCase{key: taggedKey}},
	{"hot tag", cacheCase{key: hotTagKey}},
	{"uneven leaders", cacheCase{partitions: 4}}, // one node leads half of the data
}

func withLookAside(t *testing.T, c cacheCase, test func(t *testing.T, la *lookAside)) {
	const seed = 1 // the bounds are statistical, so the requests are the same in every run
	dir := shm(t)
	synctest.Test(t, func(t *testing.T) { test(t, startLookAside(t, c, seed, dir)) })
}

// checkSteadyState returns the percentage of the reads that followers served.
func checkSteadyState(t *testing.T, c cacheCase) (onFollowers int) {
	withLookAside(t, c, func(t *testing.T, la *lookAside) {
		la.run(10)
		before := la.w.leaseReads()
		h := la.run(4)
		onFollowers = 100 * int(la.w.leaseReads()-before) / h.requests
		t.Logf("%v; loss %.2f; %d %% of the reads on followers; partitions in KiB: %v", h, h.loss(), onFollowers, la.partitionSizes())
		if h.loss() > steadyLoss {
			t.Errorf("the cluster loses more than %.1f points", steadyLoss)
		}
		time.Sleep(3 * time.Second)
		for _, i := range la.w.running() {
			if over := la.w.node(i).ks.Over(); over > 0 {
				t.Errorf("%s is %d bytes over maxmemory", name(i), over)
			}
		}
	})
	return onFollowers
}

func TestFullClusterHitRatioMatchesSingleNode(t *testing.T) {
	suite.Long(t)
	// The requests are spread over three nodes, so followers receive two thirds of them.
	if onFollowers := checkSteadyState(t, cacheCase{policy: "allkeys-" + eviction.Default}); onFollowers < 33 {
		t.Errorf("followers served only %d %% of the reads, too few to show that eviction sees them", onFollowers)
	}
}

// TestNoPolicyDrifts runs three cases, or in a soak run all cases with all main policies.
func TestNoPolicyDrifts(t *testing.T) {
	suite.Long(t)
	// The simulated disks of an appendonly case hold 1.6 GB, and the collector would allow five times that.
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(4 << 30))
	sample := map[string]string{"quota": "lru", "five nodes": "lfu", "hot tag": "adaptive"}
	for _, c := range cacheCases {
		policies, scope := mainPolicies, "allkeys-"
		if c.name == "volatile" {
			policies, scope = eviction.Names(), "volatile-"
		}
		for _, policy := range policies {
			if c.policy = scope + policy; suite.IsSoak() || sample[c.name] == policy {
				t.Run(c.name+"/"+policy, func(t *testing.T) { checkSteadyState(t, c.cacheCase) })
			}
		}
	}
}

// TestHitRatioSurvivesRestarts measures every turnover during the faults, and three after them.
func TestHitRatioSurvivesRestarts(t *testing.T) {
	suite.Long(t)
	faults := map[string]func(w *world, entry *atomic.Int64){
		"failover": func(w *world, _ *atomic.Int64) {
			w.crash(2)
			time.Sleep(4 * time.Second)
			w.open(2)
			w.ready(time.Minute)
		},
		"rolling restart": func(w *world, entry *atomic.Int64) {
			for i := range w.nodes {
				entry.Store(int64(i+1) % 3)
				time.Sleep(500 * time.Millisecond) // the client finishes its pipeline
				w.leave(i)
				w.ready(time.Minute)
			}
		},
	}
	runs := map[string]int{"failover": 1, "rolling restart": 4} // a failover loses only a third of the limit
	policies := mainPolicies[:1]
	if suite.IsSoak() {
		policies = mainPolicies
	}
	for _, policy := range policies {
		for name, fault := range faults {
			t.Run(name+"/"+policy, func(t *testing.T) {
				checkFault(t, cacheCase{policy: "allkeys-" + policy}, failoverLoss, runs[name], fault)
			})
		}
	}
}

// checkFault applies the limit to the mean loss of each turnover in several runs. The order of goroutines decides which
// keys a resynced replica evicts first, so the loss of a single turnover has a standard deviation of 0.3 points.
func checkFault(t *testing.T, c cacheCase, maxLoss float64, runs int, fault func(*world, *atomic.Int64)) {
	var sums, counts []float64
	for range runs {
		for i, loss := range lossesAcross(t, c, fault) {
			if i == len(sums) {
				sums, counts = append(sums, 0), append(counts, 0)
			}
			sums[i], counts[i] = sums[i]+loss, counts[i]+1
		}
	}
	for i, sum := range sums {
		if loss := sum / counts[i]; loss > maxLoss {
			t.Errorf("the cluster loses %.1f points in turnover %d, want at most %.1f", loss, i+1, maxLoss)
		}
	}
}

func lossesAcross(t *testing.T, c cacheCase, fault func(*world, *atomic.Int64)) (losses []float64) {
	withLookAside(t, c, func(t *testing.T, la *lookAside) {
		la.run(10)
		var entry atomic.Int64
		la.entry = func() int { return int(entry.Load()) }
		var over atomic.Bool
		go func() {
			defer over.Store(true)
			fault(la.w, &entry)
		}()
		for left := 3; left > 0; time.Sleep(time.Millisecond) {
			if over.Load() {
				left--
			}
			losses = append(losses, la.run(1).loss())
		}
		t.Logf("loss in each turnover: %.1f", losses)
	})
	return losses
}
