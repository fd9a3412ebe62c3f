package chaos

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
)

// TestAWriteTakesARoundTrip measures in virtual time, where the network takes what it takes and
// the processors nothing: what a write waits for beside the way to a follower and back, it shows.
func TestAWriteTakesARoundTrip(t *testing.T) {
	suite.Long(t)
	for _, x := range []struct {
		what    string
		words   string // of which k is the key
		clients int
		most    float64 // round trips, on average
	}{
		{"SET, one connection", "SET k v", 1, 1.1},
		{"SET, 50 connections", "SET k v", 50, 1.4},
		{"what must be speculated, 50 connections", "XADD k MAXLEN ~ 1000 * f v", 50, 2.5},
	} {
		for _, way := range []time.Duration{1000, 250, 500, 5000}[:suite.Rounds(1, 4)] {
			way *= time.Microsecond
			t.Run(fmt.Sprint(x.what, ", ", way), func(t *testing.T) {
				mean, p99 := timeWrites(t, way, x.clients, x.words)
				t.Logf("%.2f round trips, the 99th percentile %.2f", mean, p99)
				if mean > x.most {
					t.Errorf("a write takes %.2f round trips, more than %.2f", mean, x.most)
				}
			})
		}
	}
}

// timeWrites has clients write on the leaders of their keys, and returns how many round trips a write takes.
func timeWrites(t *testing.T, way time.Duration, clients int, words string) (mean, p99 float64) {
	dir := shm(t)
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, dir)
		w.net.Close()
		w.net = sim.New(sim.Options{Seed: 1, MinDelay: way})
		w.nodes, w.durable, w.logBytes = make([]*simulated, 3), false, 0
		defer w.end()
		w.start()
		time.Sleep(3 * time.Second) // leaders settle, and have learnt
		var mu sync.Mutex
		var took []time.Duration
		var all sync.WaitGroup
		for id := range clients {
			rnd := rand.New(rand.NewPCG(1, uint64(id)))
			all.Go(func() {
				time.Sleep(time.Duration(rnd.Int64N(int64(4 * way)))) // not all at once
				for end := time.Now().Add(400 * way); time.Now().Before(end); {
					key := fmt.Sprint("k", rnd.IntN(10000))
					node := w.leaderOf(key)
					began := time.Now()
					if _, o := w.do(node, rnd.Uint64(), strings.Fields(strings.Replace(words, "k", key, 1))...); o != done {
						t.Errorf("outcome %d", o)
						return
					}
					mu.Lock()
					took = append(took, time.Since(began))
					mu.Unlock()
				}
			})
		}
		all.Wait()
		slices.SortFunc(took, cmp.Compare)
		sum := time.Duration(0)
		for _, d := range took {
			sum += d
		}
		trip := float64(2 * way)
		mean, p99 = float64(sum)/float64(len(took))/trip, float64(took[len(took)*99/100])/trip
	})
	return mean, p99
}

// leaderOf is the node that leads a key's partition.
func (w *world) leaderOf(key string) int {
	top := w.node(0).node.Topology()
	leader := top.Partitions[top.Layout().Durable().OfSlot(int(protocol.Slot([]byte(key))))].Leader
	for i := range w.nodes {
		if name(i) == leader {
			return i
		}
	}
	return 0
}
