package shard_test

import (
	"bytes"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/server/command"
)

const notAtomic = "it takes Transact"

// atomically proposes commands as an atomic batch, and returns the reply.
func (c *client) atomically(lines ...string) string {
	var calls [][][]byte
	for _, line := range lines {
		calls = append(calls, bytes.Fields([]byte(line)))
	}
	if !c.n.log.ProposeAtomic(&c.call, calls) {
		return notAtomic
	}
	c.n.fake.settle()
	return strings.TrimSpace(strings.ReplaceAll(string(c.out.Drain()), "\r\n", " "))
}

func TestOnlyTransactionsThatEveryReplicaCanRunAreAtomicBatches(t *testing.T) {
	f := newFake(t, 3, 0)
	for _, x := range []struct{ commands, want string }{
		{"SET {a}1 x;INCR {a}1;APPEND {a}1 y;GET {a}1", "*4 +OK -ERR value is not an integer or out of range :2 $2 xy"},
		{"GET {a}1", notAtomic},
		{"SET {a}1 x;SET {b}1 x", notAtomic},
		{"SPOP {a}set", notAtomic},
		{"SET {a}1 x;BLPOP {a}list 0", notAtomic},
		{"SET {a}1 x;FLUSHALL", notAtomic},
		{"SET {a}1 x;SORT {a}list BY w*", notAtomic},
		{strings.Repeat("INCR {a}n;", 64) + "INCR {a}n", notAtomic},
	} {
		for node := range f.nodes {
			if got := f.client(node).atomically(strings.Split(x.commands, ";")...); got != x.want {
				t.Errorf("%.40s at node %d: %s, want %s", x.commands, node, got, x.want)
			}
		}
	}
}

func TestAtomicBatchesAreInFlightTogetherAndNoReadWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t, 3, roundTrip)
		p := layout.New(parts).Of([]byte("k"))
		f.move(p, 0)
		var all sync.WaitGroup
		for range 3 {
			all.Go(func() { f.client(0).atomically("INCR {k}a", "INCR {k}b") })
			time.Sleep(roundTrip / 4)
		}
		if n := len(f.logs[p]); n != 2 {
			t.Errorf("%d entries are in flight behind the first, want 2", n)
		}
		begun := time.Now()
		if got := f.client(0).do("MGET {k}a {k}b"); got != "*2 $-1 $-1" || time.Since(begun) > 0 {
			t.Errorf("MGET: %s after %s", got, time.Since(begun))
		}
		all.Wait()
		if got := f.client(1).do("MGET {k}a {k}b"); got != "*2 $1 3 $1 3" {
			t.Errorf("MGET: %s", got)
		}
	})
}

func TestWhoWaitsIsServedWhenAllOfAnAtomicBatchIsDone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t, 3, roundTrip)
		popped := make(chan string, 1)
		go func() { popped <- f.client(0).do("BLPOP jobs 0") }()
		time.Sleep(time.Second)
		if got := f.client(1).atomically("RPUSH jobs undone", "DEL jobs", "RPUSH jobs a b", "LLEN jobs"); got != "*4 :1 :1 :2 :2" {
			t.Errorf("the transaction: %s", got)
		}
		if got := <-popped; got != "*2 $4 jobs $1 a" {
			t.Errorf("BLPOP: %s", got)
		}
	})
}

// TestALeaderShowsNoHalfOfATransactionThatItHadRolledBack for a snapshot, and replays when it is committed.
func TestALeaderShowsNoHalfOfATransactionThatItHadRolledBack(t *testing.T) {
	var lines []string
	for i := range 500 {
		lines = append(lines, fmt.Sprint("INCR {k}", i))
	}
	f, p := newFake(t, 1, 5*time.Millisecond), layout.New(parts).Of([]byte("k"))
	var stop atomic.Bool
	var others sync.WaitGroup
	others.Go(func() {
		for c := f.client(0); !stop.Load(); {
			if got := strings.Fields(c.look("MGET {k}0 {k}499")); len(got) != 3 && (len(got) != 5 || got[2] != got[4]) {
				t.Errorf("the leader shows %q", got)
				return
			}
		}
	})
	others.Go(func() {
		for ; !stop.Load(); time.Sleep(time.Millisecond) {
			if sn, err := f.nodes[0].log.Snapshot(p); err == nil {
				sn.Close()
			}
		}
	})
	for range 30 {
		f.exec(0, lines...)
	}
	stop.Store(true)
	others.Wait()
}

// TestNoReplicaShowsHalfATransaction, be that an atomic batch or effects, and the partition one stripe or many.
func TestNoReplicaShowsHalfATransaction(t *testing.T) {
	var lines []string
	for i := range 60 {
		lines = append(lines, fmt.Sprint("INCR {k}", i))
	}
	for _, n := range []int{1, parts} {
		f := newFakeOf(t, 2, n, 0, 0)
		f.move(layout.New(n).Of([]byte("k")), 0)
		var stop atomic.Bool
		var readers sync.WaitGroup
		for node := range f.nodes {
			readers.Go(func() {
				c := f.client(node)
				c.call.Age = command.AnyAge
				for !stop.Load() {
					if got := strings.Fields(c.look("MGET {k}0 {k}59")); len(got) != 3 && (len(got) != 5 || got[2] != got[4]) {
						t.Errorf("node %d shows %q", node, got)
						return
					}
				}
			})
		}
		for range 200 {
			f.client(0).atomically(lines...)
			f.exec(0, lines...)
		}
		stop.Store(true)
		readers.Wait()
	}
}
