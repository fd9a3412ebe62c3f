package limits

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// operationCost is the sum over all nodes for one operation.
type operationCost struct{ allocatedKB, frames float64 }

func (c operationCost) exceeds(limit operationCost) bool {
	return c.allocatedKB > limit.allocatedKB || c.frames > limit.frames
}

// TestCostPerOperation counts instead of timing, so that a busy machine does not change the result. The client of a
// cluster uses a follower, and waits for each reply, so no two operations share a message.
func TestCostPerOperation(t *testing.T) {
	suite.Long(t)
	small, page := payload(100), payload(200_000)
	exec := func(value string) [][]string {
		return slices.Concat(call("MULTI"), call("SET", "k", value), call("EXPIRE", "k", "600"), call("EXEC"))
	}
	script := func(value string) [][]string {
		return call("EVAL", "return redis.call('SET', KEYS[1], ARGV[1])", "1", "k", value)
	}
	paths := []struct {
		name       string
		calls      [][]string
		one, three operationCost // limits
	}{
		{"SET", call("SET", "k", small, "EX", "600"), operationCost{1.5, 0}, operationCost{13, 5.5}},
		{"GET", call("GET", "k"), operationCost{1.5, 0}, operationCost{6, 2.5}},
		{"MULTI", exec(small), operationCost{5, 0}, operationCost{15, 5.5}},
		{"script", script(small), operationCost{3, 0}, operationCost{28, 5.5}},
		{"SET of a page", call("SET", "k", page, "EX", "600"), operationCost{10, 0}, operationCost{50, 20}},
		{"GET of a page", call("GET", "k"), operationCost{10, 0}, operationCost{20, 1.5}},
		{"MULTI with a page", exec(page), operationCost{15, 0}, operationCost{50, 20}},
		{"script with a page", script(page), operationCost{10, 0}, operationCost{70, 20}},
	}
	for _, nodes := range []int{1, 3} {
		o := testcluster.Options{Nodes: nodes, Mode: testcluster.Standalone, Args: []string{"--maxmemory", "256mb"}}
		if nodes > 1 {
			o.Mode, o.Args = testcluster.Bootstrap, append(o.Args, "--partitions", "auto", "--leaders-follow-traffic", "no")
		}
		c := testcluster.Run(t, o)
		entry := c.Node(0)
		if nodes > 1 {
			if leader, _ := c.Leader("k"); leader == entry {
				entry = c.Node(1)
			}
		}
		w := harness.DialWire(t, entry.Addr())
		for _, path := range paths {
			limit := path.one
			if nodes > 1 {
				limit = path.three
			}
			got := leastCost(t, c, limit, func() { mustRun(t, w, path.calls) })
			if t.Logf("%d nodes, %s: %.1f", nodes, path.name, got); got.exceeds(limit) {
				t.Errorf("%d nodes, %s: %+v exceeds %+v", nodes, path.name, got, limit)
			}
		}
	}
}

// leastCost returns the minimum of several rounds, because warming up, heartbeats and reading the metrics only add to
// the counters. Further rounds cannot change the verdict once the minimum is within the limit.
func leastCost(t *testing.T, c *testcluster.Cluster, limit operationCost, operation func()) operationCost {
	const rounds, operations = 20, 400
	least := operationCost{math.Inf(1), math.Inf(1)}
	for round := 0; round < rounds && least.exceeds(limit); round++ {
		before := totalCost(t, c)
		for range operations {
			operation()
		}
		after := totalCost(t, c)
		least.allocatedKB = min(least.allocatedKB, (after.allocatedKB-before.allocatedKB)/operations)
		least.frames = min(least.frames, (after.frames-before.frames)/operations)
	}
	return least
}

func totalCost(t *testing.T, c *testcluster.Cluster) (sum operationCost) {
	for _, n := range c.Nodes() {
		_, text := n.Get("/metrics")
		metric := func(name string) float64 {
			_, rest, _ := strings.Cut(text, fmt.Sprintf("\n%s ", name))
			line, _, _ := strings.Cut(rest, "\n")
			value, err := strconv.ParseFloat(line, 64)
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			return value
		}
		if sum.allocatedKB += metric("go_memstats_alloc_bytes_total") / 1000; c.Size() > 1 {
			sum.frames += metric("cached_cluster_bus_frames_out_total")
		}
	}
	return sum
}
