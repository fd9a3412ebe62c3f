package monitoring

import (
	"encoding/json"
	"flag"
	"fmt"
	"math"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/eviction/sim"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/internal/test/traffic"
	"github.com/cachedserver/cached/server/advice"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

var advicePort = flag.Int("advice-port", 0, "first client port of the clusters that test predictions; 0 picks free ports")

func runCache(t *testing.T, maxMemory int64) *testcluster.Cluster {
	return testcluster.Run(t, testcluster.Options{Nodes: 3, Args: []string{"--maxmemory", fmt.Sprint(maxMemory)}, Setup: func(n *testcluster.Node) error {
		if *advicePort != 0 {
			n.SetEndpoint(testcluster.DerivedEndpoint("127.0.0.1", *advicePort+n.Index))
		}
		return nil
	}})
}

// application plays a trace through all nodes in turn, and refills its misses.
type application struct {
	trace *sim.Trace
	wires []*harness.Wire
	next  int    // request
	hits  []bool // of all reads
}

const applicationBatch = 100

var applicationValue = strings.Repeat("v", 128<<10)

func (a *application) connect(t *testing.T, c *testcluster.Cluster) {
	a.wires = nil
	for _, n := range c.Running() {
		a.wires = append(a.wires, harness.DialWire(t, n.Addr()))
	}
}

func (a *application) playBatch(t *testing.T) {
	wire, from := a.wires[a.next/applicationBatch%len(a.wires)], a.next%len(a.trace.Keys)
	a.next += applicationBatch
	var gets, refills, sets [][]string
	for i := from; i < from+applicationBatch; i++ {
		set := []string{"SET", fmt.Sprint("key:", a.trace.Keys[i]), applicationValue[:a.trace.Sizes[i]]}
		if a.trace.TTLs != nil && a.trace.TTLs[i] != 0 {
			set = append(set, "EX", fmt.Sprint(a.trace.TTLs[i]))
		}
		if a.trace.Writes != nil && a.trace.Writes[i] {
			sets = append(sets, set)
		} else {
			gets, refills = append(gets, []string{"GET", set[1]}), append(refills, set)
		}
	}
	for i, reply := range wire.Pipeline(t, gets) {
		hit := string(reply.Str) == refills[i][2]
		if a.hits = append(a.hits, hit); !hit {
			sets = append(sets, refills[i])
		}
	}
	wire.Pipeline(t, sets)
}

func adviceOf(t *testing.T, n *testcluster.Node) (r advice.Report) {
	t.Helper()
	if _, body := n.Get("/api/v1/advice"); json.Unmarshal([]byte(body), &r) != nil {
		t.Fatalf("%s: invalid report %q", n.ID, body)
	}
	return r
}

// playUntil sends traffic until all running nodes have an acceptable report.
func (a *application) playUntil(t *testing.T, c *testcluster.Cluster, ok func(advice.Report) bool) {
	t.Helper()
	a.connect(t, c)
	deadline := time.Now().Add(3 * time.Minute)
	for _, n := range c.Running() {
		for r := adviceOf(t, n); !ok(r); r = adviceOf(t, n) {
			if time.Now().After(deadline) {
				t.Fatalf("%s reports %+v", n.ID, r)
			}
			for range 10 {
				a.playBatch(t)
			}
		}
	}
}

func TestAdviceCoversTheClusterAndSurvivesAFailover(t *testing.T) {
	suite.Long(t)
	c := runCache(t, 32<<20)
	app := application{trace: traffic.Generate("zipf", 200_000, 9000, 4000)}
	// A report at the 3-point limit could become unreliable with the last round of the traffic.
	app.playUntil(t, c, func(r advice.Report) bool { return r.TooSmall && math.Abs(r.ModelError) < 0.027 })
	first := c.Node(0)
	if r := adviceOf(t, first); r.Reads > int64(len(app.hits)) {
		t.Errorf("the report covers %d reads, but only %d were sent", r.Reads, len(app.hits))
	} else if r.State == advice.Ready && (r.PeriodSeconds == 0 || r.Curves[0].Points[advice.Quarter].EvictedKeys == 0 || !strings.Contains(r.Shrink.Obstacle, "256mb")) {
		t.Errorf("the report lacks the period, the keys to evict or the minimum: %+v, %+v", r, r.Shrink)
	}
	if _, body := first.Get("/metrics"); !strings.Contains(body, `cached_predicted_hit_ratio{memory="0.25",policy="allkeys-lru"} 0`) {
		t.Error("the metrics have no prediction")
	}
	for tool, want := range map[string]string{"advise": "cached config set maxmemory", "status": "too small", "doctor": "too small"} {
		out, _ := exec.Command(first.Binary, tool, "--addr", first.Addr()).CombinedOutput() // doctor exits with its findings
		if !strings.Contains(string(out), want) {
			t.Errorf("cached %s does not print %q:\n%s", tool, want, out)
		}
	}

	status, err := first.Status()
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range c.Nodes() {
		if n.ID == status.Meta.Leader { // it runs the simulations
			n.Kill()
		}
	}
	app.playUntil(t, c, func(r advice.Report) bool { return r.TooSmall && slices.Contains(r.MissingNodes, status.Meta.Leader) })

	app.wires[0].Run(t, "CONFIG SET hit-ratio-prediction no")
	app.playUntil(t, c, func(r advice.Report) bool { return r.State == advice.Off && len(r.Curves) == 0 })
}
