package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/server/shard/verify"
)

// TestTransactionsInOnePartition has clients of all nodes combine keys of any slots, and two
// databases, while nodes and links fail: the whole keyspace is one history.
// CHAOS_SIM=n plays n seeds.
func TestTransactionsInOnePartition(t *testing.T) {
	first, seeds := played(1)
	for seed := first; seed < first+seeds; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			w, d := combined(t, uint64(seed), 1, false, func(w *world, d *diary) {
				w.storm(3, 8, func(id int, stop chan struct{}) { w.combine(d, id, stop) })
			}, (*world).chooseReadMode)
			d.judge(w)
		})
	}
}

// TestTransactionsOverPartitions is the same with keys in several partitions: each transaction is
// committed in all of them or in none.
func TestTransactionsOverPartitions(t *testing.T) {
	first, seeds := played(1)
	for seed := first; seed < first+seeds; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			w, d := combined(t, uint64(seed), shares, false, func(w *world, d *diary) {
				w.storm(3, 8, func(id int, stop chan struct{}) { w.combine(d, id, stop) })
			}, (*world).chooseReadMode, (*world).chooseLayout)
			d.judge(w)
		})
	}
}

// TestShortHistoriesOverPartitions is the same with one fault each, so that a seed costs little CPU time and
// very many can be played. Most have 4 partitions: the fewer there are, the more transactions meet.
func TestShortHistoriesOverPartitions(t *testing.T) {
	first, seeds := played(4)
	for seed := first; seed < first+seeds; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			parts := 4
			if seed%8 == 0 {
				parts = shares
			}
			w, d := combined(t, uint64(seed), parts, true, func(w *world, d *diary) {
				w.storm(1, 8, func(id int, stop chan struct{}) { w.combine(d, id, stop) })
			}, (*world).chooseReadMode, (*world).chooseLayout)
			d.judge(w)
		})
	}
}

// combined plays a seed with so many partitions, and reads everything at the end.
func combined(t *testing.T, seed uint64, parts int, brief bool, play func(*world, *diary), configure ...func(*world)) (w *world, d *diary) {
	dir := shm(t)
	synctest.Test(t, func(t *testing.T) {
		loss, slowest := 0.005, 10
		if parts > 1 { // most of the transactions go from node to node
			loss = 0
		}
		if brief { // more happens in less time
			slowest = 3
		}
		w = newWorldOf(t, seed, dir, loss, slowest)
		w.parts, w.databases, w.brief = parts, databases, brief
		if seed%4 < 2 { // transactions over several partitions are run together
			w.contention = 1
		}
		d = &diary{notes: w.notes, apart: parts > 1}
		w.chooseMemoryMode()
		w.chooseLeaderMode()
		for _, f := range configure {
			f(w)
		}
		defer w.end()
		w.start()
		play(w, d)
		d.finish(&visit{w: w, rnd: w.rnd, node: w.running()[0]})
		w.compareReplicas()
		w.conclude(d.String())
	})
	w.t = t
	return w, d
}

// judge checks the acts, outside of virtual time.
func (d *diary) judge(w *world) {
	faults := d.check()
	for _, x := range faults {
		w.t.Error(x)
	}
	if w.t.Failed() {
		d.save(w.keep())
	}
}

// TestHistoriesShowTransactionsThatRunTwiceOrByHalf breaks one transaction of a run, whose
// replies are right: the history must not pass.
func TestHistoriesShowTransactionsThatRunTwiceOrByHalf(t *testing.T) {
	twice := func(calls [][][]byte) [][][]byte { return calls }
	undo := func(calls [][][]byte) [][][]byte { return [][][]byte{{[]byte("DECRBY"), calls[1][1], calls[1][2]}} }
	for _, x := range []struct {
		name   string
		first  string // command of the transaction that is broken
		tamper func([][][]byte) [][][]byte
	}{{"a transfer runs twice", "DECRBY", twice}, {"a transfer runs by half", "DECRBY", undo}, {"elements are there twice", "RPUSH", twice}, {"none is broken", "", nil}} {
		t.Run(x.name, func(t *testing.T) {
			broken := 0
			_, d := combined(t, 1, 1, false, func(w *world, d *diary) {
				w.tamper = func(calls [][][]byte) [][][]byte {
					if broken > 0 || len(calls) < 2 || string(calls[0][0]) != x.first {
						return nil
					}
					broken++
					return x.tamper(calls)
				}
				stop := make(chan struct{})
				var all sync.WaitGroup
				for id := range 5 {
					all.Go(func() { w.combine(d, id+1, stop) })
				}
				time.Sleep(time.Second)
				close(stop)
				all.Wait()
			})
			faults := d.check()
			found := slices.ContainsFunc(faults, func(x string) bool { return strings.Contains(x, "not linearizable") })
			if found != (x.tamper != nil) || broken == 0 && found {
				t.Errorf("%d transactions were broken, found: %q", broken, faults)
			}
		})
	}
}

// compareReplicas finds one that has other content than its leader.
func (w *world) compareReplicas() {
	var list []verify.Verification
	for range 100 {
		list = w.node(w.running()[0]).log.VerifyAll(context.Background())
		state := func(s string) func(verify.Verification) bool {
			return func(v verify.Verification) bool { return v.State == s }
		}
		if slices.ContainsFunc(list, state(verify.Differs)) {
			w.t.Errorf("replicas differ: %+v", list)
			return
		}
		if !slices.ContainsFunc(list, state(verify.Unfinished)) {
			return
		}
		time.Sleep(100 * time.Millisecond) // one is being filled
	}
	w.t.Errorf("replicas cannot be compared: %+v", list)
}

// combine is a client that asks any node.
func (w *world) combine(d *diary, id int, stop chan struct{}) {
	rnd := rand.New(rand.NewPCG(w.seed, uint64(id)+200))
	for seq := 0; ; seq++ {
		select {
		case <-stop:
			return
		case <-time.After(time.Duration(rnd.IntN(20_000)) * time.Microsecond):
		}
		w.mu.Lock()
		i := rnd.IntN(len(w.nodes))
		w.mu.Unlock()
		if !w.maybePipeline(i, rnd, id, seq) && !d.play(&visit{w: w, node: i, rnd: rnd}, id, rnd, seq) {
			return
		}
	}
}
