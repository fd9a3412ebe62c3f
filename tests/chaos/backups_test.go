package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/store"
)

// TestAPartitionGoesOnWhenItsOnlyCurrentFollowerDiesDuringABackup: the leader has run a command ahead
// while a backup was open. The follower that is left needs a snapshot before it can take the entry, and
// the snapshot needs a rollback.
func TestAPartitionGoesOnWhenItsOnlyCurrentFollowerDiesDuringABackup(t *testing.T) {
	dir := shm(t)
	synctest.Test(t, func(t *testing.T) {
		w := newWorldOf(t, 1, dir, 0, 1)
		w.parts, w.durable, w.logBytes, w.nodes = 1, false, 128<<10, make([]*simulated, 3)
		defer w.end()
		w.start()
		all := w.running()
		w.leaderFirst(all)
		leader, current, behind := all[0], all[1], all[2]
		w.finally("SADD", "bag", "a", "b", "c")

		w.net.Partition([]string{string(name(behind))}, others(all[:2]))
		for i := range 100 { // more than the log keeps
			if _, o := w.do(leader, 1, "SET", fmt.Sprint("k", i), strings.Repeat("v", 20<<10)); o != done {
				t.Fatalf("SET %d was not done", i)
			}
		}
		backup, err := w.node(leader).log.Mark(t.Context(), 0)
		if err != nil {
			t.Fatal(err)
		}
		w.net.HealAll()
		w.crash(current)
		popped := make(chan outcome, 1)
		go func() {
			_, o := w.do(leader, 1, "SPOP", "bag")
			popped <- o
		}()

		select {
		case o := <-popped:
			if o != done {
				t.Error("SPOP has failed")
			}
		case <-time.After(10 * time.Second):
			t.Fatal("the partition has stopped")
		}
		if r, answered := w.finally("SCARD", "bag"); answered && r.Int != 2 {
			t.Errorf("%d members are left, want 2", r.Int)
		}
		w.finally("SET", "after", "it")
		if n := readAll(t, backup, 0); n != 101 { // the resync did not wait for it
			t.Errorf("the backup has %d keys, want 101", n)
		}
	})
}

// readAll reads a snapshot with a pause behind each key, and closes it.
func readAll(t *testing.T, sn *store.Snapshot, pause time.Duration) (keys int) {
	defer sn.Close()
	for ; ; keys++ {
		r, err := sn.Next()
		if err != nil {
			t.Error(err)
		}
		if r == nil {
			return keys
		}
		time.Sleep(pause)
	}
}

// TestTransactionsBesideBackups is TestTransactionsOverPartitions while partitions are read slowly, so that
// most rollbacks happen beside a snapshot. CHAOS_SIM=n plays n seeds.
func TestTransactionsBesideBackups(t *testing.T) {
	first, seeds := played(suite.Rounds(2, 20))
	for seed := first; seed < first+seeds; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			const clients, parts = 8, 4
			w, d := combined(t, uint64(seed), parts, true, func(w *world, d *diary) {
				w.storm(2, clients+parts, func(id int, stop chan struct{}) {
					if id <= clients {
						w.combine(d, id, stop)
					} else {
						w.backUp(id-clients-1, stop)
					}
				})
			})
			d.judge(w)
		})
	}
}

// backUp reads a partition again and again, at whichever node leads it.
func (w *world) backUp(p int, stop chan struct{}) {
	rnd := rand.New(rand.NewPCG(w.seed, uint64(p)))
	for {
		select {
		case <-stop:
			return
		case <-time.After(time.Duration(1+rnd.IntN(20)) * time.Millisecond):
		}
		for _, i := range w.running() {
			if n := w.node(i); n != nil && n.log.Leader(p) == name(i) && n.enter() {
				n.backUp(p, time.Duration(rnd.IntN(30))*time.Millisecond)
				n.calls.Done()
			}
		}
	}
}

func (n *simulated) backUp(p int, pause time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	sn, err := n.log.Mark(ctx, p)
	if err != nil {
		return // it leads no more
	}
	sn.WithMarks = false
	pause /= time.Duration(1 + sn.Keys()/16) // limits the total time
	if want, got := sn.Keys(), readAll(n.world.t, sn, pause); got != want {
		n.world.t.Errorf("a backup of partition %d has %d keys of %d", p, got, want)
	}
}
