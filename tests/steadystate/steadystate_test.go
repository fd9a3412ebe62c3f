package steadystate

import (
	"math"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

const (
	turnovers = 20
	warmUp    = 4   // turnovers before hits count, so that tag sets and counters have accumulated
	tolerance = 4.0 // points of hit ratio below exact LRU

	// Laravel 8 misses that goal, also without cutoffs. A page gets a new key whenever the ID of a tag is evicted, so
	// the policy cannot recognize it when it returns.
	laravel8Tolerance = 9.0

	expectedMisses = 0.65 // per request; it only sets the pace
	longestRun     = time.Hour
)

// A layout is a deployment with the pace of its requests.
type layout struct {
	nodes, maxMemory int
	size             int // roughly the bytes of data that the nodes can cache together

	// turnover is roughly the seconds in which the cache turns over. A short one exaggerates the margin of a cutoff,
	// which is a fixed time. A long one costs CPU time, because idle nodes have background work.
	turnover int
}

var (
	oneNode    = layout{nodes: 1, maxMemory: 6 << 20, size: 5 << 20, turnover: 60}
	threeNodes = layout{nodes: 3, maxMemory: 10 << 20, size: 6 << 20, turnover: 60}
	sixNodes   = layout{nodes: 6, maxMemory: 4 << 20, size: 5 << 20, turnover: 30}
)

func TestNeighboursOnOneNode(t *testing.T) { oneNode.run(t, frameworks...) }

func TestNeighboursOnThreeNodes(t *testing.T) {
	suite.Long(t)
	threeNodes.run(t, frameworks...)
}

// nightly skips a test in which twenty minutes of the nodes' background work cost several minutes of CPU time.
func nightly(t *testing.T) {
	if suite.Nightly(0, 1) == 0 {
		t.Skip("set NIGHTLY=1")
	}
}

func TestNeighboursOnSixNodes(t *testing.T) {
	suite.Long(t)
	nightly(t)
	sixNodes.run(t, frameworks...)
}

func TestEachApplicationOnOneNode(t *testing.T) {
	suite.Long(t)
	oneNode.runEach(t)
}

func TestEachApplicationInClusters(t *testing.T) {
	suite.Long(t)
	nightly(t)
	t.Run("three", threeNodes.runEach)
	t.Run("six", sixNodes.runEach)
}

func (l layout) runEach(t *testing.T) {
	for _, f := range frameworks {
		t.Run(f.name, func(t *testing.T) { l.run(t, f) })
	}
}

// run gives each framework a cache database, and checks the steady state.
func (l layout) run(t *testing.T, neighbours ...framework) {
	testcluster.RunVirtual(t, func(t *testing.T, c *testcluster.InProcess) {
		// These settings save CPU time. The test has this process to itself, and GOMEMLIMIT keeps the nodes from
		// limiting its heap.
		t.Setenv("GOMEMLIMIT", "off")
		runtime.GOMAXPROCS(1)
		debug.SetGCPercent(400)

		seed, d, model := suite.Seed(t), deploy(t, c, l.nodes, l.maxMemory, len(neighbours)), newLRU()
		var apps []*application
		for i, f := range neighbours {
			random := rand.New(rand.NewPCG(seed, uint64(i)))
			apps = append(apps, newApplication(f, l.size/len(neighbours), random, d.database(i+1), model.database(i+1)))
		}

		l.turnOver(d, model, apps, warmUp)
		for _, a := range apps {
			a.server.reads, a.server.hits, a.model.reads, a.model.hits = 0, 0, 0, 0
		}
		l.turnOver(d, model, apps, turnovers-warmUp)

		for _, a := range apps {
			check(t, a)
		}
	})
}

// turnOver runs the applications until they have added count times as many bytes of pages as the cache has room for.
func (l layout) turnOver(d *deployment, model *lru, apps []*application, count int) {
	requests := int(math.Round(float64(l.size/pageSize/len(apps)) / float64(l.turnover) / expectedMisses))
	began := time.Now()
	for done, step := 0.0, 0; done < float64(count); step++ {
		if time.Since(began) > longestRun {
			d.t.Fatalf("the cache has turned over %.1f times in %v, want %d", done, longestRun, count)
		}

		// The overhead of the nodes changes with their keys. It must not shrink the model until any hit ratio passes.
		if step%5 == 0 {
			model.capacity = d.capacity()
		}
		if model.capacity < l.size/2 {
			d.t.Fatalf("the cache has room for %d bytes, want about %d", model.capacity, l.size)
		}

		for _, a := range apps {
			before := a.server.added
			a.step(requests)
			done += float64((a.server.added-before)*pageSize) / float64(model.capacity)
		}
		time.Sleep(time.Second)
	}
	d.t.Logf("%d turnovers of %d KiB in %v", count, model.capacity>>10, time.Since(began).Round(time.Second))
}

func check(t *testing.T, a *application) {
	got, want := a.server.hitRatio(), a.model.hitRatio()
	t.Logf("%-9s %4.1f %% hits in %d reads; exact LRU has %4.1f %% (%+.1f), and returns %d stale pages",
		a.name, got, a.server.reads, want, got-want, a.model.stale)

	if a.server.stale > 0 {
		t.Errorf("%s had %d stale hits; the first was %s", a.name, a.server.stale, a.server.firstStale)
	}
	allowed := tolerance
	if a.name == "laravel8" {
		allowed = laravel8Tolerance
	}
	if got < want-allowed {
		t.Errorf("%s has a hit ratio of %.1f %%, want at most %v points below the %.1f %% of exact LRU", a.name, got, allowed, want)
	}
	if want < 3*tolerance {
		t.Errorf("%s has a hit ratio of %.1f %% under exact LRU, which is too low to detect a starved cache", a.name, want)
	}
}
