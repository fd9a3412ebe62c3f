package replication

import (
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// failback has a region of one node that can restart, and a region that keeps running. They mirror queue: to each other.
type failback struct {
	t              *testing.T
	dir            string
	east, west     *testcluster.InProcess
	toEast, toWest *detour
}

func newFailback(t *testing.T) *failback {
	f := &failback{t: t, dir: t.TempDir(), east: &testcluster.InProcess{T: t}, west: lone(t, "--partitions", "1")}
	f.toWest = newDetour(t, f.west.Nodes[0].Addr())
	east, west := f.startEast(), harness.DialWire(t, f.west.Nodes[0].Addr())
	f.toEast = newDetour(t, f.east.Nodes[0].Addr())
	harness.Expect(t, east, "MIRROR ADD west "+f.toWest.Addr().String()+" PREFIX queue:", "OK", "RPUSH queue:jobs old", "(integer) 1")
	harness.Expect(t, west, "MIRROR ADD east "+f.toEast.Addr().String()+" PREFIX queue:", "OK")
	west.AwaitReply(t, "LLEN queue:jobs", "(integer) 1")
	f.west.Await("nothing is left to send", func() bool { return mirrorFigure(t, west, "to-send") == 0 })

	f.toEast.lead("")
	testcluster.CloseServers(time.Minute, f.east.Nodes...)
	f.east.Nodes = nil
	harness.Expect(t, west, "LPOP queue:jobs", `"old"`, "RPUSH queue:jobs new1 new2 new3", "(integer) 3")
	f.west.Await("the mirror stalls", func() bool { return strings.Contains(west.Do(t, "NODE STATUS"), "has stalled") })
	return f
}

func (f *failback) startEast() *harness.Wire {
	f.east.Join(f.east.Listen(f.dir, "--cluster-enabled", "yes", "--replicas", "1", "--partitions", "1", "--appendonly", "yes", "--cluster-write-timeout", "60"))
	f.east.Await("a leader", func() bool { return f.east.Healthy(1) })
	return harness.DialWire(f.t, f.east.Nodes[0].Addr())
}

func TestAReturningRegionCatchesUpBeforeItAcceptsWrites(t *testing.T) {
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	f := newFailback(t)
	east := f.startEast()
	harness.Expect(t, east, "LRANGE queue:jobs 0 -1", `1) "old"`, "SET other x", "OK")

	pops := [][]string{{"BLPOP queue:jobs 0"}, {"MULTI", "LPOP queue:jobs", "EXEC"}, {"EVAL return(redis.call('lpop',KEYS[1])) 1 queue:jobs"}}
	jobs := make(chan string, len(pops))
	for _, lines := range pops {
		worker := harness.DialWire(t, f.east.Nodes[0].Addr())
		go func() {
			var reply string
			defer func() { jobs <- reply }()
			for _, line := range lines {
				reply = worker.Do(t, line)
			}
		}()
	}
	f.east.Await("the workers wait", func() bool {
		return len(jobs) > 0 || strings.Count(east.Do(t, "CLIENT LIST"), "wait=joining") == len(pops)
	})
	if got := east.Do(t, "NODE STATUS"); !strings.Contains(got, "writes to mirrored keys wait") {
		t.Errorf("NODE STATUS: %s", got)
	}

	f.toEast.lead(f.east.Nodes[0].Addr())
	for range pops {
		if job := <-jobs; !strings.Contains(job, "new") {
			t.Errorf("a worker got %s", job)
		}
	}
	harness.DialWire(t, f.west.Nodes[0].Addr()).AwaitReply(t, "LLEN queue:jobs", "(integer) 0")
}

func TestAReturningRegionAcceptsWritesIfItsSourceIsUnreachable(t *testing.T) {
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	f := newFailback(t)
	f.toWest.lead("")
	harness.Expect(t, f.startEast(), "LPOP queue:jobs", `"old"`)
}

// The other region is reachable and has changes that it cannot deliver, so a node that asked it would wait.
func TestANodeThatJoinsARunningRegionHoldsNoWrites(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	r := newRegions(t)
	r.ways[1].lead("")
	harness.Expect(t, r.wires[1], "SET session:unsent x", "OK")
	r.clusters[1].Await("the mirror stalls", func() bool { return strings.Contains(r.wires[1].Do(t, "NODE STATUS"), "has stalled") })

	east := r.clusters[0]
	node := east.Add("--join", east.BusAddr(0), "--partitions", "1", "--cluster-write-timeout", "20") // shorter than the wait for a stalled source
	harness.Expect(t, harness.DialWire(t, node.Addr()), "SET session:1 x", "OK")
}
