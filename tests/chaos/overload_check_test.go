package chaos

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// minCPUShare is the part of the machine's CPU time that the test and its nodes need for a verdict. A node that
// other processes starve is right to give up its leaderships.
const minCPUShare = 0.75

// symptoms counts the events that overload must not cause.
type symptoms struct{ elections, demotions, oomReplies int64 }

// checkOverload overloads a healthy cluster. It must run before any fault, whose effects it would count.
func (n *nemesis) checkOverload(t *testing.T) {
	before := countSymptoms(t, n.cluster)
	own, all := cpuTicks(n.cluster)
	if err := n.overload(); err != nil {
		t.Fatal(err)
	}
	after := countSymptoms(t, n.cluster)
	ownAfter, allAfter := cpuTicks(n.cluster)
	share := float64(ownAfter-own) / float64(max(allAfter-all, 1))
	t.Logf("overload with %.0f%% of the CPU time: %+v before, %+v after", 100*share, before, after)
	if share < minCPUShare {
		t.Log("the machine is too busy to judge the overload")
	} else if after != before {
		t.Error("overload caused an election, a demotion or an OOM reply")
	}
}

func countSymptoms(t *testing.T, c *testcluster.Cluster) (s symptoms) {
	for _, n := range c.Running() {
		info, err := n.Client(t).Info("everything")
		elections, ok := info["cached_cluster_elections_won_total"]
		if !ok {
			t.Fatalf("%s does not report its elections: %v", n.ID, err)
		}
		s.elections += number64(elections)
		s.oomReplies += number64(strings.TrimPrefix(info["errorstat_OOM"], "count="))
	}
	s.demotions = int64(countLogged(c, "is giving up its leaderships"))
	return s
}

// cpuTicks returns the CPU time of the test and its nodes, and that of the whole machine. See proc(5) for the fields.
func cpuTicks(c *testcluster.Cluster) (own, all int64) {
	const utime, stime = 13, 14
	const user, nice, system, irq, softirq, steal = 1, 2, 3, 6, 7, 8
	own = sumFields("/proc/self/stat", utime, stime)
	for _, n := range c.Running() {
		own += sumFields(fmt.Sprintf("/proc/%d/stat", n.Process().Pid()), utime, stime)
	}
	return own, sumFields("/proc/stat", user, nice, system, irq, softirq, steal)
}

// sumFields adds up numbers of a file by their positions. It returns 0 on a system without that file.
func sumFields(path string, positions ...int) (sum int64) {
	content, err := os.ReadFile(path)
	if err != nil {
		return 0
	}
	fields := strings.Fields(string(content))
	for _, i := range positions {
		sum += number64(fields[i])
	}
	return sum
}
