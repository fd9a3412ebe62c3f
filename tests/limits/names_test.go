package limits

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// TestInventedNamesDoNotShrinkFullCluster checks that the tables keyed by clients' names stop
// growing. The first half of the run fills the tables, and the second half must not cost memory.
func TestInventedNamesDoNotShrinkFullCluster(t *testing.T) {
	if !suite.IsSoak() {
		t.Skip("make soak runs this test")
	}
	duration, err := time.ParseDuration(cmp.Or(os.Getenv("NAMES_DURATION"), "15m"))
	if err != nil || duration < 6*time.Minute {
		t.Fatal("NAMES_DURATION must be a duration of at least 6m, because the tables need time to fill")
	}
	c := testcluster.Run(t, testcluster.Options{Nodes: 3, Args: []string{"--partitions", "auto", "--maxmemory", "128mb"}})
	if err := c.AwaitHealthy(testcluster.Timeout); err != nil {
		t.Fatal(err)
	}
	var apps []*nameInventor
	for _, n := range c.Nodes() {
		apps = append(apps, &nameInventor{node: n, client: n.Client(t)})
	}
	for range 1000 { // twice the capacity, which also fills the eviction policy's history
		if err := apps[0].store(250); err != nil {
			t.Fatal(err)
		}
	}

	for _, a := range apps {
		harness.Must(t, a.client, "CLIENT", "TRACKING", "ON")
	}
	warm := inventNames(t, apps, duration/2)
	final := inventNames(t, apps, duration/2)

	for i, a := range apps {
		t.Logf("%s, %d rounds: warm %+v, final %+v", a.node.ID, a.rounds, warm[i], final[i])
		atMost := func(what string, got, limit int64) {
			if got > limit {
				t.Errorf("%s: %s is %d, want at most %d", a.node.ID, what, got, limit)
			}
		}
		atMost("the loss of keys in the second half", warm[i].keys-final[i].keys, warm[i].keys/50)
		atMost("the growth of the live heap", final[i].heap-warm[i].heap, 2<<20)
		atMost("the growth in goroutines", final[i].goroutines-warm[i].goroutines, 50)
		a.abandon()
		a.client.Close()
	}
	if err := c.Await("the release of all names", testcluster.Timeout, checkNamesReleased); err != nil {
		t.Error(err)
	}
}

// footprint is the number of keys that a node reports, its live Go heap in bytes, and its goroutines.
// Keys and heap are corrected for budgetedBytes, which fill slowly and start over after an election.
type footprint struct{ keys, heap, goroutines int64 }

// budgetedBytes returns the memory of the tracking table and the advisor, and checks their limits.
func budgetedBytes(t *testing.T, a *nameInventor) (sum int64) {
	const limit = 128<<20/32 + 1<<20 // both trim only after they exceed their share
	for _, field := range []string{"mem_account_tracking", "mem_account_advisor"} {
		text := harness.InfoField(t, a.client, "memory", field)
		bytes, err := strconv.ParseInt(text, 10, 64)
		if err != nil || bytes > limit {
			t.Fatalf("%s: %s is %q, want at most %d", a.node.ID, field, text, limit)
		}
		sum += bytes
	}
	return sum
}

// inventNames runs a paced load and returns each node's median footprint towards its end. It counts
// rounds instead of time, so that a slow machine fills the tables too.
func inventNames(t *testing.T, apps []*nameInventor, duration time.Duration) []footprint {
	const interval, steps, measuredSteps = 50 * time.Millisecond, 15, 5
	samples := make([]struct{ keys, heap, goroutines []int64 }, len(apps))
	for step := range steps {
		var wg sync.WaitGroup
		for _, a := range apps {
			wg.Go(func() {
				next := time.Now()
				for range duration / steps / interval {
					if err := a.round(); err != nil {
						t.Errorf("%s: %v", a.node.ID, err)
						return
					}
					next = next.Add(interval)
					time.Sleep(time.Until(next))
				}
			})
		}
		wg.Wait()
		if t.Failed() {
			t.FailNow()
		}
		if step < steps-measuredSteps {
			continue
		}
		var budgeted []int64
		for _, a := range apps {
			budgeted = append(budgeted, budgetedBytes(t, a))
		}
		displaced := slices.Max(budgeted) / inventedValueSize // the fullest replica decides the evictions
		for i, a := range apps {
			s := &samples[i]
			s.keys = append(s.keys, harness.Must(t, a.client, "DBSIZE").(int64)+displaced)
			s.heap = append(s.heap, profileNumber(t, a.node, "heap?debug=1&gc=1", "# HeapAlloc = ")-budgeted[i])
			s.goroutines = append(s.goroutines, profileNumber(t, a.node, "goroutine?debug=1", "profile: total "))
		}
	}
	median := func(values []int64) int64 { return slices.Sorted(slices.Values(values))[len(values)/2] }
	var medians []footprint
	for _, s := range samples {
		medians = append(medians, footprint{median(s.keys), median(s.heap), median(s.goroutines)})
	}
	return medians
}

// profileNumber returns the number that follows label in one of the node's profiles.
func profileNumber(t *testing.T, n *testcluster.Node, profile, label string) int64 {
	t.Helper()
	_, body := n.Get("/debug/pprof/" + profile)
	match := regexp.MustCompile(label + `(\d+)`).FindStringSubmatch(body)
	if match == nil {
		t.Fatalf("%s: no %q in %s: %.200s", n.ID, label, profile, body)
	}
	number, err := strconv.ParseInt(match[1], 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return number
}

// checkNamesReleased returns an error if a node without clients still holds their names.
func checkNamesReleased(n *testcluster.Node) error {
	c, err := n.Dial()
	if err != nil {
		return err
	}
	defer c.Close()
	info, err := c.Info()
	if err != nil {
		return err
	}
	for field, limit := range map[string]int{
		"connected_clients": 1, "blocked_clients": 0, "total_blocking_keys": 0,
		"pubsub_channels": 0, "pubsub_patterns": 0, "pubsubshard_channels": 0,
		"tracking_clients": 0, "tracking_total_keys": 0, "tracking_total_prefixes": 0,
		"number_of_cached_scripts": 500,
	} {
		if got, err := strconv.Atoi(info[field]); err != nil || got > limit {
			return fmt.Errorf("%s is %q, want at most %d", field, info[field], limit)
		}
	}
	return nil
}
