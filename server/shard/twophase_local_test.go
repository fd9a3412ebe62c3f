package shard_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
)

// newOneLeader returns a cluster whose node 0 leads all four partitions, and a key of each partition.
func newOneLeader(t *testing.T) (*fake, []string) {
	f := newFakeOf(t, 3, 4, time.Millisecond, 0).servesExec()
	for p := 1; p < 3; p++ {
		f.move(p, 0)
	}
	return f, keysAmong(4, 4)
}

// callOn returns the call for a command line.
func callOn(b *engine.Batch, line string) *engine.Call {
	var args [][]byte
	for _, word := range strings.Fields(line) {
		args = append(args, []byte(word))
	}
	return &engine.Call{Call: command.Call{Cmd: table.Lookup(args[0]), Args: args, DB: b.DB, Now: b.Now, Out: b.Out, Settings: settings}}
}

// countEntries counts the entries of two-phase commit from now on.
func countEntries(f *fake) *atomic.Int32 {
	var entries atomic.Int32
	count := func(step string) bool {
		if step == "decided" || step == "prepared" || step == "finished" {
			entries.Add(1)
		}
		return true
	}
	f.steps.Store(&count)
	return &entries
}

func TestUnplannedLocalTransactionsShareEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, keys := newOneLeader(t)
		entries := countEntries(f)
		if done := increase(t, f, keys, 30, 4); int(entries.Load()) > done {
			t.Errorf("%d transactions logged %d entries", done, entries.Load())
		}
		checkReplicasEqual(t, f)
	})
}

func TestLocalGroupsCommitOnceWhenLeadersChange(t *testing.T) {
	for _, step := range []string{"before prepared", "prepared", "before decided", "decided", "before finished", "finished"} {
		for i := range 4 {
			p, notice := i%2, time.Duration(i/2)*time.Second
			t.Run(fmt.Sprint(step, "/partition ", p, "/noticed after ", notice), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					f, keys := newOneLeader(t)
					var seen atomic.Int32
					strike := func(at string) bool {
						if at == step && seen.Add(1) == 4 {
							time.AfterFunc(notice, f.overtake(p, 2))
						}
						return true
					}
					f.steps.Store(&strike)
					if increase(t, f, keys, 12, 5); seen.Load() < 4 {
						t.Errorf("the step occurred only %d times", seen.Load())
					}
					checkReplicasEqual(t, f)
				})
			})
		}
	}
}

func TestLocalTransactionRestartsAfterLeaderChangeBetweenCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, keys := newOneLeader(t)
		n, runs := f.nodes[0], 0
		b := &engine.Batch{DB: n.ks.View(), Out: new(protocol.Writer), Keys: [][]byte{[]byte(keys[0]), []byte(keys[1])}}
		b.Body = func(tx *engine.Tx) {
			tx.Run(callOn(b, "INCR "+keys[0]))
			tx.Run(callOn(b, "INCR "+keys[1]))
			if runs++; runs == 1 {
				if got := f.client(0).do("GET", "{"+keys[1]+"}unchanged"); got != "$-1" {
					t.Errorf("a read of an unchanged key returned %s", got)
				}
				f.move(1, 2)
				f.client(2).do("SET", keys[1], "10")
			}
			tx.Run(callOn(b, "INCR "+keys[1]))
		}
		n.log.Transact(b)
		if got, want := string(b.Out.Drain()), ":1\r\n:11\r\n:12\r\n"; got != want || b.Err != nil {
			t.Errorf("got %q, %v; want %q", got, b.Err, want)
		}
		checkReplicasEqual(t, f)
	})
}

func TestGroupedTransactionsDoNotRunInThePast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, keys := newOneLeader(t)
		var all sync.WaitGroup
		for i := range 40 {
			time.Sleep(300 * time.Microsecond)
			all.Go(func() {
				a, b, earliest := keys[0], keys[1+i%3], time.Now().UnixMilli()+1000
				got := f.exec(0, "PSETEX "+a+" 1000 v", "PSETEX "+b+" 1000 v", "PEXPIRETIME "+a, "PEXPIRETIME "+b)
				var home, other int64
				if _, err := fmt.Sscanf(got, "*4 +OK +OK :%d :%d", &home, &other); err != nil || home < earliest || other != home {
					t.Errorf("got %s, want two equal expiry times of at least %d", got, earliest)
				}
			})
		}
		all.Wait()
		checkReplicasEqual(t, f)
	})
}

// The fake cluster cannot copy values between partitions, so SINTER succeeds only in place.
func TestLocalReadsUseOperandsInPlaceAndLogNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, keys := newOneLeader(t)
		f.client(0).do("SADD", keys[1], "a", "b")
		f.client(0).do("SADD", keys[2], "b", "c")
		entries := countEntries(f)
		if got := f.exec(1, "SINTER "+keys[1]+" "+keys[2]); got != "*1 *1 $1 b" || entries.Load() > 0 {
			t.Errorf("got %s after %d entries", got, entries.Load())
		}
	})
}

func TestReadLocalSeesOnlyCommittedData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, keys := newOneLeader(t)
		check := func(when, want string) {
			b := &engine.Batch{DB: f.nodes[0].ks.View(), Out: new(protocol.Writer)}
			done := f.nodes[0].log.ReadLocal(callOn(b, "SINTERCARD 2 "+keys[0]+" "+keys[1]))
			if got := string(b.Out.Drain()); got != want || done != (want != "") {
				t.Errorf("%s: got %q, %v; want %q", when, got, done, want)
			}
		}
		during := func(step string) bool {
			if strings.HasPrefix(step, "before") {
				check(step, "")
			}
			return true
		}
		f.steps.Store(&during)
		f.exec(0, "SADD "+keys[0]+" a", "SADD "+keys[1]+" a")
		time.Sleep(time.Second)
		check("after the commit", ":1\r\n")
		defer f.overtake(1, 2)()
		check("on a deposed leader", "")
	})
}

func TestABrokenGuardFailsOnlyItsOwnTransactionOfAGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const keysWatched = 12
		f, keys := newOneLeader(t)
		n, entries, batches := f.nodes[0], countEntries(f), make([]engine.Batch, 2*keysWatched)
		for i := range batches { // two transactions watch and change each key
			g, err := n.log.Watch(n.ks.View(), 0, fmt.Appendf(nil, "{%s}%d", keys[i/2%3], i/2))
			if err != nil {
				t.Fatal(err)
			}
			batches[i].Guards, batches[i].Out = []engine.Guard{g}, new(protocol.Writer)
		}
		var all sync.WaitGroup
		for i := range batches {
			all.Go(func() { n.exec(&batches[i], []string{"INCR " + string(batches[i].Guards[0].Key), "INCR " + keys[3]}) })
		}
		all.Wait()
		for pair := range slices.Chunk(batches, 2) {
			if pair[0].Broken == pair[1].Broken {
				t.Errorf("two transactions on one key replied %q and %q", pair[0].Out.Drain(), pair[1].Out.Drain())
			}
		}
		if got := f.client(0).do("GET", keys[3]); got != fmt.Sprint("$2 ", keysWatched) || entries.Load() > 2*keysWatched {
			t.Errorf("the counter is %s after %d entries", got, entries.Load())
		}
		checkReplicasEqual(t, f)
	})
}

func TestALazyTransactionDoesNotWaitForPartitionsThatItDoesNotReach(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, keys := newOneLeader(t)
		n, began := f.nodes[0], time.Now()
		if !n.log.TryLock(1, 2, 0) {
			t.Fatal("cannot lock the partition")
		}
		b := &engine.Batch{DB: n.ks.View(), Out: new(protocol.Writer), Keys: [][]byte{[]byte(keys[1]), []byte(keys[2])}, LockLazily: true}
		b.Body = func(tx *engine.Tx) { tx.Run(callOn(b, "INCR "+keys[1])) }
		if n.log.Transact(b); b.Err != nil || time.Since(began) > 10*time.Millisecond {
			t.Errorf("error %v after %s", b.Err, time.Since(began))
		}
	})
}
