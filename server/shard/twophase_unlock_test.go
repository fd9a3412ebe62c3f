package shard_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
)

// A transaction whose home is partition 0 reads $2. If a write of $2 completed before the decision, a client
// could then read the transaction's other keys from a follower and get their old values.
func TestPartitionThatWasOnlyReadStaysLockedWhileFollowersRead(t *testing.T) {
	for _, test := range []struct {
		name, commands string
		leased         int  // the partition that has read leases
		watch          bool // $2 is watched instead of read
		moves          bool // partition 2 gets a new leader before the write
		local, remote  bool // whether the write must wait, under one leader and under three
	}{
		{name: "home written", commands: "GET $2,SET $0 v", leased: 0, local: true, remote: true},
		{name: "watched", commands: "SET $0 v", watch: true, leased: 0, local: true, remote: true},
		{name: "new leader", commands: "GET $2,SET $0 v", moves: true, leased: 0, local: true, remote: true},
		{name: "participant written", commands: "GET $0,GET $2,SET $1 v", leased: 1, local: true, remote: true},
		{name: "leases of another node are unknown", commands: "GET $0,GET $2,SET $1 v", leased: 0, remote: true},
		{name: "leases only where it reads", commands: "GET $2,SET $0 v", leased: 2},
	} {
		for mode := range 4 {
			local, planned := mode&1 != 0, mode&2 != 0
			t.Run(fmt.Sprintf("%s/local=%t/planned=%t", test.name, local, planned), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					f, k := newFakeWithLeases(t, test.leased, local, planned)
					b := engine.Batch{Out: new(protocol.Writer)}
					if n := f.nodes[0]; test.watch {
						guard, err := n.log.Watch(n.ks.View(), time.Now().UnixMilli(), []byte(k[2]))
						if err != nil {
							t.Fatal(err)
						}
						b.Guards = append(b.Guards, guard)
					}
					commands := strings.Split(strings.NewReplacer("$0", k[0], "$1", k[1], "$2", k[2]).Replace(test.commands), ",")
					began, done := time.Now(), make(chan struct{})
					f.holdLog(0, time.Second)
					go func() {
						defer close(done)
						f.nodes[0].exec(&b, commands)
					}()
					time.Sleep(100 * time.Millisecond)
					if test.moves {
						f.move(2, 1)
					}
					got := f.client(1).look("INCR", k[2])
					waited := time.Since(began) >= time.Second
					if want := local && test.local || !local && test.remote; got != ":1" || waited != want {
						t.Errorf("INCR replied %q after %v; it must wait for the decision: %t", got, time.Since(began), want)
					}
					<-done
					if reply := string(b.Out.Drain()); !strings.HasSuffix(reply, "+OK\r\n") {
						t.Errorf("the transaction replied %q", reply)
					}
					time.Sleep(time.Second)
				})
			})
		}
	}
}

func TestReadOnlyTransactionLogsNothingWhileFollowersRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, k := newFakeWithLeases(t, 0, false, true)
		applied := &f.nodes[0].applied[2]
		before := applied.Load()
		if got := f.exec(0, "GET "+k[0], "GET "+k[1], "GET "+k[2]); got != "*3 $-1 $-1 $-1" || applied.Load() != before {
			t.Errorf("the transaction replied %q and logged %d entries", got, applied.Load()-before)
		}
	})
}

// newFakeWithLeases returns a cluster in which one partition has read leases, and keys of partitions 0 to 2.
func newFakeWithLeases(t *testing.T, leased int, oneLeader, planned bool) (*fake, []string) {
	f := newFakeOf(t, 3, 4, time.Millisecond, 0).servesExec()
	f.ahead.Store(planned)
	f.leased[leased].Store(true)
	if oneLeader {
		f.move(1, 0)
		f.move(2, 0)
	}
	return f, keysAmong(3, 4)
}

// holdLog keeps a partition from committing entries for a while.
func (f *fake) holdLog(p int, d time.Duration) {
	end := time.Now().Add(d)
	f.logs[p] <- proposed{entry: []byte{0, 0}, done: func(error) { time.Sleep(time.Until(end)) }} // no leader proposed it, so it is not applied
}

// Partition 2 unlocks early, and its write is ordered after the transaction. A read that begins after
// that write must see the transaction, even if a resync has rolled back the run whose entry is in flight.
func TestResyncDoesNotRevealValuesFromBeforeATransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, k := newFakeWithLeases(t, 3, false, true)
		f.holdLog(0, time.Second)
		done := make(chan string, 1)
		go func() { done <- f.exec(0, "GET "+k[2], "SET "+k[0]+" v") }()
		time.Sleep(100 * time.Millisecond)
		sn, err := f.nodes[0].log.Snapshot(0)
		if err != nil {
			t.Fatal(err)
		}
		sn.Close()
		if got := f.client(1).look("INCR", k[2]); got != ":1" || len(done) > 0 {
			t.Errorf("INCR replied %q; it should not have waited for the decision", got)
		}
		if got := f.client(0).look("GET", k[0]); !strings.HasSuffix(got, "v") {
			t.Errorf("GET replied %q after a write that follows the transaction", got)
		}
		if got := <-done; got != "*2 $-1 +OK" {
			t.Errorf("the transaction replied %q", got)
		}
		time.Sleep(time.Second)
	})
}

func TestPartitionThatWasOnlyReadStaysLockedWhileAnotherReadIsUncommitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, k := newFakeWithLeases(t, 0, true, false)
		began := time.Now()
		f.holdLog(0, time.Second)
		write := started(func() string { return f.client(0).look("SET", k[0], "new") })
		transaction := started(func() string { return f.exec(0, "GET "+k[0], "GET "+k[2], "SET "+k[1]+" v") })
		time.Sleep(100 * time.Millisecond)
		if got := f.client(1).look("INCR", k[2]); time.Since(began) < time.Second {
			t.Errorf("INCR replied %q while a follower could still serve the old value of the first key", got)
		}
		if got := <-write + <-transaction; got != "+OK*3 $3 new $-1 +OK" {
			t.Errorf("replies: %s", got)
		}
		time.Sleep(time.Second)
	})
}
