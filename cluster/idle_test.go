package cluster_test

import (
	"os"
	"runtime/pprof"
	"strconv"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
	"github.com/cachedserver/cached/internal/test/suite"
)

// TestIdleCost tells what three idle nodes with 64 partitions cost; it is left
// out unless asked for (CLUSTER_IDLE=seconds).
func TestIdleCost(t *testing.T) {
	d, err := time.ParseDuration(os.Getenv("CLUSTER_IDLE"))
	if err != nil {
		t.Skip("CLUSTER_IDLE=10s to measure")
	}
	a := nodetest.Start(t, cluster.Options{NodeID: "a", Dir: t.TempDir(), Partitions: 64, Heartbeat: 500 * time.Millisecond})
	all := []*nodetest.Peer{a}
	for _, id := range []string{"b", "c"} {
		all = append(all, nodetest.Start(t, cluster.Options{NodeID: id, Dir: t.TempDir(), Partitions: 64, Heartbeat: 500 * time.Millisecond, Join: []string{a.Addr()}}))
	}
	began := time.Now()
	nodetest.Eventually(t, 60*time.Second, "three nodes", nodetest.Formed(3, all...))
	t.Logf("formed in %s", time.Since(began))
	time.Sleep(3 * time.Second)
	if path := os.Getenv("CLUSTER_PROFILE"); path != "" {
		f, err := os.Create(path)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		pprof.StartCPUProfile(f) //nolint:errcheck // a measurement by hand
		defer pprof.StopCPUProfile()
	}
	before := suite.ProcessorTime()
	time.Sleep(d)
	t.Logf("%.2f %% of a core a node", 100*(suite.ProcessorTime()-before).Seconds()/d.Seconds()/3)
}

// TestFailoverTime tells how long partitions have no leader after a node stops
// with no word; it is left out unless asked for (CLUSTER_FAILOVER=times).
func TestFailoverTime(t *testing.T) {
	times, err := strconv.Atoi(os.Getenv("CLUSTER_FAILOVER"))
	if err != nil {
		t.Skip("CLUSTER_FAILOVER=5 to measure")
	}
	o := cluster.Options{Partitions: 64, Heartbeat: 500 * time.Millisecond, Dir: t.TempDir(), NodeID: "a"}
	all := []*nodetest.Peer{nodetest.Start(t, o)}
	o.Join = []string{all[0].Addr()}
	for _, id := range []string{"b", "c"} {
		o.Dir, o.NodeID = t.TempDir(), id
		all = append(all, nodetest.Start(t, o))
	}
	for i := range times {
		nodetest.Eventually(t, 60*time.Second, "three nodes", nodetest.Formed(3, all...))
		time.Sleep(3 * time.Second)
		victim := all[i%3]
		rest := []*nodetest.Peer{all[(i+1)%3], all[(i+2)%3]}
		began := time.Now()
		go victim.Close()
		nodetest.Eventually(t, 20*time.Second, "all led", func() string {
			for p := range 64 {
				if l := rest[0].Topology().Partitions[p].Leader; l == victim.ID() || (!rest[0].Readable(p) && !rest[1].Readable(p)) {
					return "partition " + strconv.Itoa(p)
				}
			}
			return ""
		})
		t.Logf("all 64 partitions led again after %s", time.Since(began).Round(time.Millisecond))
		time.Sleep(time.Second)
		all[i%3] = nodetest.Again(t, victim, rest[0])
	}
}
