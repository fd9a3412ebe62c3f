package cluster_test

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/test/suite"
)

// These simulations check the invariants of CACHE.md in virtual time, with resyncs that take minutes. In all of them,
// clients check that no overwritten or emptied value returns, and that a partition restarts only after the cleanup.
//
// CACHE_SEEDS sets the number of schedules of each test, and CACHE_SEED the first. A seed fixes the faults. If
// tests/internal/seeded builds the test, it also fixes the order of goroutines, and a stall suspends the process.
// Otherwise a stalled node only neither sends nor receives.

// simulateCache runs a test for each seed.
func simulateCache(t *testing.T, seeds int, test func(t *testing.T, seed uint64)) {
	first, _ := strconv.ParseUint(os.Getenv("CACHE_SEED"), 10, 64)
	if n, err := strconv.Atoi(os.Getenv("CACHE_SEEDS")); err == nil {
		seeds = n
	}

	for seed := first; seed < first+uint64(seeds); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			if !sim.Seeded { // that runtime has one seed at a time
				t.Parallel()
			}
			nodetest.Simulate(t, seed, func(t *testing.T) { test(t, seed) })
		})
	}
}

// newMixedCacheWorld returns a cluster of three or six nodes. Three nodes have a split cache for every second seed.
func newMixedCacheWorld(t *testing.T, seed uint64) *cacheWorld {
	return newCacheWorld(t, seed, 3+3*int(seed%2), seed%4 != 0)
}

// One partition is more than 5% of the cache, so all must survive.
func TestSimulatedCacheSurvivesOneBadNode(t *testing.T) {
	simulateCache(t, suite.Rounds(4, suite.Nightly(18, 1000)), func(t *testing.T, seed uint64) {
		w := newMixedCacheWorld(t, seed)
		w.padding.Store(int64(w.rand.IntN(2)) << 13)
		victim := w.chooseVictim().ID()
		faults := []func(string){w.stutter, w.stutter, w.hang, w.hang, w.dropPackets, w.flap, w.crashAndRestart, w.shutDownAndRestart, w.blip, w.blip}

		for range 2 + w.rand.IntN(5) {
			faults[w.rand.IntN(len(faults))](victim)
			time.Sleep(w.upTo(100 * time.Millisecond << w.rand.IntN(8)))
		}

		// The node may never return, so the others must have a copy of everything.
		if w.rand.IntN(2) == 0 {
			w.logf("%s is lost", victim)
			w.crash(w.node(victim))
		}
		time.Sleep(8 * time.Second)
		w.expectOnlyLost(nil)
		w.deliverLateOrders()
	})
}

// A fenced replica leads if it wins an election before the takeover.
func TestSurvivorShutsDownWhileTheFencedReplicaLeads(t *testing.T) {
	simulateCache(t, 1, func(t *testing.T, seed uint64) {
		w := newCacheWorld(t, seed, 3, false)
		holders := w.holders(cachePartition)
		leader, survivor := holders[0], holders[1]
		if !leader.Readable(cachePartition) {
			leader, survivor = survivor, leader
		}

		survivor.Proc.BeginDrain()
		time.Sleep(3 * time.Second) // the controller learns that it must not lead
		r := leader.Meta().Partition(cachePartition).Find(leader.ID())
		fence := meta.Command{Kind: meta.FenceReplica, Partition: cachePartition, ID: r.Node, Generation: r.Generation, Demote: true}
		if err := leader.Metadata.CommitMeta(t.Context(), fence); err != nil {
			t.Fatal(err)
		}

		w.shutDownAndRestart(survivor.ID())
		time.Sleep(8 * time.Second)
		w.expectOnlyLost(nil)
	})
}

func TestSimulatedBlipFencesNobody(t *testing.T) {
	simulateCache(t, suite.Rounds(2, suite.Nightly(10, 100)), func(t *testing.T, seed uint64) {
		w := newMixedCacheWorld(t, seed)
		before := w.nodes[0].Meta()
		w.blip("")
		time.Sleep(10 * time.Second)

		w.expectOnlyLost(nil)
		for _, p := range w.partitions() {
			if was, is := before.Partitions[p], w.nodes[0].Meta().Partitions[p]; is.Config != was.Config || !slices.Equal(is.Replicas, was.Replicas) {
				t.Errorf("partition %d has changed from %+v to %+v", p, was, is)
			}
		}
	})
}

func TestSimulatedFailurePausesTheCacheBriefly(t *testing.T) {
	simulateCache(t, suite.Rounds(2, suite.Nightly(10, 100)), func(t *testing.T, seed uint64) {
		w := newMixedCacheWorld(t, seed)
		victim, event := w.chooseVictim(), time.Now()
		if w.rand.IntN(2) == 0 {
			w.logf("%s crashes", victim.ID())
			w.crash(victim)
		} else {
			w.logf("%s hangs", victim.ID())
			w.net.Pause(victim.ID())
			w.omit(victim)
		}

		for _, p := range w.partitions() {
			nodetest.Add(t, w.nodes, p, "other")
		}
		if pause := time.Since(event); pause > longestPause {
			t.Errorf("the cache paused for %s", pause)
		}
		w.expectOnlyLost(nil)
	})
}

func TestSimulatedStallsOfTwoNodesDiscardNoReplica(t *testing.T) {
	simulateCache(t, suite.Rounds(1, suite.Nightly(6, 100)), func(t *testing.T, seed uint64) {
		w := newMixedCacheWorld(t, seed)
		before, first := w.nodes[0].Meta(), w.rand.IntN(2)
		victims := w.holders(cachePartition + w.rand.IntN(len(w.partitions())))

		// The second node may have the only copy by then.
		w.stall(victims[first].ID(), time.Second+w.upTo(2*time.Second))
		time.Sleep(w.upTo(200 * time.Millisecond))
		w.stall(victims[1-first].ID(), time.Second+w.upTo(20*time.Second))
		w.expectOnlyLost(nil)

		// The node that has just returned must first learn whether it was fenced.
		time.Sleep(5 * time.Second)

		// This wait is shorter than a resync, so the replicas must catch up from the log.
		nodetest.Eventually(t, resyncTime/2, "the old replicas vote again", func() string {
			for _, p := range w.partitions() {
				for _, r := range before.Partitions[p].Replicas {
					if is := w.nodes[0].Meta().Partitions[p].Replicas; !slices.Contains(is, r) {
						return fmt.Sprintf("partition %d has %+v", p, is)
					}
				}
			}
			return ""
		})
		w.deliverLateOrders()
	})
}

func TestSimulatedRestartBesideADeadHostKeepsTheCache(t *testing.T) {
	simulateCache(t, suite.Rounds(0, suite.Nightly(2, 20)), func(t *testing.T, seed uint64) {
		w := newCacheWorld(t, seed, 6, seed%2 == 1)
		victims := w.holders(cachePartition + w.rand.IntN(len(w.partitions())))
		w.crash(victims[0])
		time.Sleep(w.upTo(10 * time.Second))

		w.shutDownAndRestart(victims[1].ID())
		w.expectOnlyLost(nil)
	})
}

func TestSimulatedLossOfTwoHostsCostsOnlyTheirShare(t *testing.T) {
	simulateCache(t, suite.Rounds(1, suite.Nightly(6, 40)), func(t *testing.T, seed uint64) {
		w := newCacheWorld(t, seed, 6+6*int(seed%2), true)
		victims := w.holders(cachePartition + w.rand.IntN(len(w.partitions())))
		lost := w.lostWith(victims...)

		w.logf("%s and %s are lost with the partitions %v", victims[0].ID(), victims[1].ID(), lost)
		var cutOff []*nodetest.Peer
		for _, n := range victims {
			if w.rand.IntN(2) == 0 {
				w.crash(n)
			} else {
				w.net.Pause(n.ID()) // its client continues
				w.omit(n)
				cutOff = append(cutOff, n)
			}
			time.Sleep(w.upTo(3 * time.Second))
		}
		w.expectOnlyLost(lost)

		// The old replicas must not serve when they return.
		w.net.HealAll()
		w.nodes = append(w.nodes, cutOff...)
		time.Sleep(3 * time.Second)
		w.expectOnlyLost(lost)
	})
}

// chooseVictim returns the metadata leader or a node with a cache replica.
func (w *cacheWorld) chooseVictim() *nodetest.Peer {
	if w.rand.IntN(2) == 0 {
		return w.node(w.nodes[0].Metadata.Leader())
	}
	return w.holders(cachePartition + w.rand.IntN(len(w.partitions())))[w.rand.IntN(2)]
}

func (w *cacheWorld) node(id string) *nodetest.Peer {
	return w.nodes[slices.IndexFunc(w.nodes, func(n *nodetest.Peer) bool { return n.ID() == id })]
}

func (w *cacheWorld) stall(id string, d time.Duration) {
	if !sim.Seeded {
		w.disconnect(id, d)
		return
	}

	w.logf("%s stalls for %s", id, d)
	w.processes[id].resumeAt.Store(time.Now().Add(d).UnixNano())
	time.Sleep(d)
}

func (w *cacheWorld) disconnect(id string, d time.Duration) {
	w.logf("%s is disconnected for %s", id, d)
	w.net.Pause(id)
	time.Sleep(d)
	w.net.Resume(id)
}

func (w *cacheWorld) stutter(id string) {
	for range 1 + w.rand.IntN(6) {
		w.stall(id, 400*time.Millisecond+w.upTo(600*time.Millisecond))
		time.Sleep(5*time.Millisecond + w.upTo(100*time.Millisecond))
	}
}

func (w *cacheWorld) hang(id string) {
	w.stall(id, time.Second+w.upTo(3*time.Second<<w.rand.IntN(5)))
}

func (w *cacheWorld) flap(id string) {
	for range 2 + w.rand.IntN(4) {
		w.disconnect(id, w.upTo(3*time.Second))
		time.Sleep(w.upTo(2 * time.Second))
	}
}

func (w *cacheWorld) dropPackets(id string) {
	share, d := 0.05+w.rand.Float64()*0.45, time.Second+w.upTo(10*time.Second)
	w.logf("%s drops %.0f%% of its packets for %s", id, 100*share, d)
	w.net.DropPackets(id, share)
	time.Sleep(d)
	w.net.DropPackets(id, 0)
}

func (w *cacheWorld) crashAndRestart(id string) {
	n, down := w.node(id), time.Millisecond+w.upTo(8*time.Second)
	w.logf("%s exits for %s", id, down)
	w.crash(n)
	time.Sleep(down)

	o := n.Opts
	o.Join = []string{w.nodes[0].Addr()}
	w.nodes = append(w.nodes, w.start(w.T, o))
}

// longestDrain allows two resyncs in turn.
const longestDrain = 3 * resyncTime

func (w *cacheWorld) shutDownAndRestart(id string) {
	w.logf("%s shuts down", id)
	ctx, cancel := context.WithCancel(w.Context()) // a deadline would change how Drain waits
	defer cancel()
	defer time.AfterFunc(longestDrain, cancel).Stop()

	if err := w.node(id).Drain(ctx); ctx.Err() != nil {
		w.Fatalf("the shutdown does not end: %v", err)
	} else if err != nil {
		w.logf("%v", err)
	}
	w.crashAndRestart(id)
}

// blip cuts all links. They return one by one, as TCP connections do after their backoff.
func (w *cacheWorld) blip(string) {
	d := 300*time.Millisecond + w.upTo(4*time.Second)
	w.logf("the network fails for %s", d)

	var healed sync.WaitGroup
	for i, a := range w.nodes {
		for _, b := range w.nodes[:i] {
			w.net.Cut(a.ID(), b.ID())
			w.net.Cut(b.ID(), a.ID())

			down := d + w.upTo(d/4)
			healed.Go(func() {
				time.Sleep(down)
				w.net.Heal(a.ID(), b.ID())
				w.net.Heal(b.ID(), a.ID())
			})
		}
	}
	healed.Wait()
}
