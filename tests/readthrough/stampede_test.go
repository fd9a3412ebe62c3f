package readthrough

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/client/cachetest"
	"github.com/cachedserver/cached/internal/test/suite"
)

// lasts is how long the long forms last; 0: the short ones are run.
func lasts(t *testing.T) time.Duration {
	t.Helper()
	text := os.Getenv("PROOF")
	if text == "" {
		return 0
	}
	d, err := time.ParseDuration(text)
	if err != nil {
		t.Fatalf("PROOF: %v", err)
	}
	return d
}

// rounds is how often what has no length is done.
func rounds() int {
	if os.Getenv("PROOF") != "" {
		return 20
	}
	return 1
}

// alongside runs a test beside the others, unless PROOF asks for many rounds: those judge
// times closely.
func alongside(t *testing.T) {
	if rounds() == 1 {
		t.Parallel()
	}
}

// TestLeases has processes of clients at a cluster of three nodes.
func TestLeases(t *testing.T) {
	suite.Long(t)
	alongside(t)
	if suite.RunsAlone(t) {
		return
	}
	cl := cachetest.NewCluster(t, 3)
	each := suite.Rounds(500, 3334)
	t.Run("one of thousands loads", func(t *testing.T) { oneOfThousandsLoads(t, cl, each) })
	t.Run("the next loads within the lease of one that was killed", func(t *testing.T) { theNextLoads(t, cl) })
	t.Run("a token is good alone, though a leader is killed", func(t *testing.T) { aTokenIsGoodAlone(t, cl) })
}

// oneOfThousandsLoads: callers, so many in each of three processes, miss one key at once.
func oneOfThousandsLoads(t *testing.T, cl *cachetest.Cluster, each int) {
	for round := range rounds() {
		began := time.Now()
		loads, seen := stampede(t, cl, fmt.Sprint("crowd", round), each)
		if len(loads) != 1 {
			t.Errorf("%d loads", len(loads))
		}
		if len(seen) != 1 {
			t.Errorf("several values were seen: %v", seen)
		}
		for v, n := range seen {
			if strings.HasPrefix(v, "error") || n != 3*each {
				t.Errorf("%d callers got %q", n, v)
			}
			t.Logf("%d callers, %d load: all have it after %v", n, len(loads), time.Since(began).Round(time.Millisecond))
		}
	}
}

// patient is a lease that does not end before its holder has filled, however busy the machine is.
const patient = time.Minute

// stampede has three processes of so many callers want an id, and returns when loads
// began, and how many callers saw which value.
func stampede(t *testing.T, cl *cachetest.Cluster, id string, callers int) (loads []int64, seen map[string]int) {
	t.Helper()
	what := task{Callers: true, URL: cl.URL(), ID: id, Count: callers, Load: 200 * time.Millisecond, Lease: patient}
	var processes []*process
	for range 3 {
		processes = append(processes, startProcess(t, what))
	}
	for _, p := range processes {
		p.begin()
	}
	seen = map[string]int{}
	for _, p := range processes {
		for n := range p.untilDone(t) {
			switch n.What {
			case "load":
				loads = append(loads, n.Recv)
			case "seen":
				seen[n.Token] += n.Number
			}
		}
	}
	return loads, seen
}

// theNextLoads: the process that loads is killed; the others wait, and one of them loads
// when the lease ends at the latest.
func theNextLoads(t *testing.T, cl *cachetest.Cluster) {
	const lease = time.Second
	slack := time.Minute // of a busy machine; what it took is logged
	if rounds() > 1 {
		slack = 100 * time.Millisecond
	}
	for round := range rounds() {
		what := task{Callers: true, URL: cl.URL(), ID: fmt.Sprint("killed", round), Count: 100, Load: time.Hour, Lease: lease}
		doomed := startProcess(t, what)
		what.Load, what.Lease = 10*time.Millisecond, patient
		heirs := []*process{startProcess(t, what), startProcess(t, what)}
		doomed.begin()
		doomed.await(t, "load")
		for _, p := range heirs {
			p.begin()
		}
		time.Sleep(lease / 2) // they wait by now
		doomed.kill()
		killed := time.Now().UnixNano()
		var loads []int64
		for _, p := range heirs {
			for n := range p.untilDone(t) {
				if n.What == "load" {
					loads = append(loads, n.Recv)
				}
				if n.What == "seen" && (n.Number != what.Count || strings.HasPrefix(n.Token, "error")) {
					t.Errorf("%d callers of %d got %q", n.Number, what.Count, n.Token)
				}
			}
		}
		if len(loads) != 1 {
			t.Fatalf("%d loads after the kill", len(loads))
		}
		took := time.Duration(loads[0] - killed)
		if took > lease+slack || took < 0 {
			t.Errorf("the next load began %v after the kill, the lease being %v", took, lease)
		}
		t.Logf("the next load began %v after the kill (lease %v)", took.Round(time.Millisecond), lease)
	}
}
