package chaos

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
)

const (
	resetAfter = 5 * time.Second  // dead-after
	resetLimit = 15 * time.Second // includes the detection of the failure
)

// partitionKeys returns one key of each partition.
func (w *world) partitionKeys() (keys []string) {
	for p := range w.parts {
		keys = append(keys, keyIn(p*shares/w.parts))
	}
	return keys
}

// watchForOldValues reads a key through node i in several ways. It fails the test if the key exists
// after any client has found it missing.
func (w *world) watchForOldValues(i int, key string, missed *atomic.Bool, stop chan struct{}) {
	for turn := 0; ; turn++ {
		select {
		case <-stop:
			return
		case <-time.After(100 * time.Millisecond):
		}
		wasMissing := missed.Load()
		r, o := w.at(i, func(n *simulated, out *protocol.Writer) {
			c := n.prepare(out, 0, 1, toArgs([]string{"GET", key}))
			switch {
			case turn%3 == 0:
				n.call(out, 0, 1, []string{"SET", key, "old", "XX", "GET"})
				return
			case turn%3 == 1 && w.replicas == 1: // a reachable follower may lag behind a reset
				c.Age = command.AnyAge
			}
			n.log.Read(c)
		})
		switch {
		case o != done:
		case len(r.Str) == 0:
			missed.Store(true)
		case wasMissing:
			w.t.Errorf("%s returned the old value of %s after the reset", name(i), key)
			return
		}
	}
}

// incrementAll runs one transaction over the partitions of the keys through node i.
func (w *world) incrementAll(i int, keys []string) outcome {
	var calls [][]string
	for _, key := range keys {
		calls = append(calls, []string{"INCR", "{" + key + "}:count"})
	}
	_, o := (&visit{w: w, node: i, rnd: rand.New(rand.NewPCG(w.seed, 0))}).act(0, calls, true)
	return o
}

// playReset fails a majority of partition 0, which is the home of a stream of transactions.
func (w *world) playReset(fault string) {
	keys, stop := w.partitionKeys(), make(chan struct{})
	before := w.node(0).node.Meta()
	var failed, healthy []int
	for _, i := range w.rnd.Perm(len(w.nodes)) {
		if before.Partitions[0].Find(name(i)) != nil && len(failed) <= w.replicas/2 {
			failed = append(failed, i)
		} else {
			healthy = append(healthy, i)
		}
	}
	missed := make([]atomic.Bool, len(keys))
	var clients sync.WaitGroup
	for p, key := range keys {
		w.finally("SET", key, "old")
		for i := range w.nodes {
			clients.Go(func() { w.watchForOldValues(i, key, &missed[p], stop) })
		}
	}
	clients.Go(func() {
		for range 100 {
			if w.incrementAll(healthy[0], keys) != done {
				return
			}
		}
	})
	time.Sleep(time.Duration(5000+w.rnd.IntN(5000)) * time.Microsecond)
	w.failNodes(fault, failed, healthy)
	time.Sleep(resetLimit)
	if o := w.incrementAll(healthy[0], keys); o != done {
		w.t.Errorf("a transaction over all partitions fails %s after the fault", resetLimit)
	}
	w.net.HealAll()
	for _, i := range failed {
		if w.node(i) == nil {
			w.open(i)
		}
	}
	time.Sleep(5 * time.Second)
	w.ready(time.Minute)
	close(stop)
	clients.Wait()
	for p, part := range before.Partitions {
		lost := !slices.ContainsFunc(failed, func(i int) bool { return part.Find(name(i)) == nil })
		if missed[p].Load() != lost {
			w.t.Errorf("partition %d: lost its majority: %v, lost its key: %v", p, lost, missed[p].Load())
		}
	}
	if w.durable {
		dir := fmt.Sprint("partition-0.", before.Partitions[0].Find(name(failed[0])).Generation)
		if files, err := w.disk(failed[0]).ReadDir(filepath.Join(w.folder(failed[0]), "wal.reset", dir)); len(files) == 0 {
			w.t.Errorf("the log was not moved aside: %v", err)
		}
	}
}

func (w *world) failNodes(fault string, failed, healthy []int) {
	w.notes.fault("%s %v", fault, failed)
	for _, i := range failed {
		switch fault {
		case "isolate":
			w.net.Partition(others(failed), others(healthy))
		case "hang":
			w.net.Pause(name(i))
		case "crash":
			w.crash(i)
		}
	}
}

func TestResetNeverBringsBackOldValues(t *testing.T) {
	first, seeds := played(suite.Rounds(2, 4))
	for seed := first; seed < first+seeds; seed++ {
		fault := []string{"hang", "isolate", "crash"}[seed%3]
		t.Run(fmt.Sprint("seed ", seed, " ", fault), func(t *testing.T) {
			inCalm(t, uint64(seed), resetAfter, func(w *world) {
				time.Sleep(10 * time.Second) // placement settles
				w.playReset(fault)
			}, func(w *world) {
				w.resets, w.parts, w.replicas, w.durable = true, 4, 1, seed%2 == 0
				if seed%5 >= 3 {
					w.replicas, w.nodes = seed%5-1, make([]*simulated, 5)
				}
			})
		})
	}
}

func TestNoResetWithoutAMetadataMajority(t *testing.T) {
	inCalm(t, 1, resetAfter, func(w *world) {
		time.Sleep(5 * time.Second) // placement settles
		for _, key := range w.partitionKeys() {
			w.finally("SET", key, "kept")
		}
		w.net.Partition([]string{"n0"}, []string{"n1"}, []string{"n2"})
		time.Sleep(resetLimit)
		for i := range w.nodes {
			if _, o := w.do(i, 1, "GET", keyIn(0)); o == done {
				w.t.Errorf("%s serves reads without its lease", name(i))
			}
		}
		w.net.HealAll()
		for _, key := range w.partitionKeys() {
			if r, _ := w.finally("GETSET", key, "new"); string(r.Str) != "kept" {
				w.t.Errorf("%s is %q", key, r.Str)
			}
		}
		w.expectNoLoss()
	}, func(w *world) { w.resets, w.parts, w.replicas = true, 4, 1 })
}
