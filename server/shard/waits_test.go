package shard_test

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
)

// pop begins to wait for an element of a list at a node; the reply comes by the channel.
func (f *fake) pop(node int, list, seconds string) chan string {
	reply := make(chan string, 1)
	go func() { reply <- f.client(node).do("BLPOP", list, seconds) }()
	synctest.Wait()
	return reply
}

func waits(t *testing.T, reply chan string) {
	t.Helper()
	synctest.Wait()
	select {
	case got := <-reply:
		t.Fatalf("the command replied too early: %s", got)
	default:
	}
}

func gets(t *testing.T, reply chan string, want string) {
	t.Helper()
	select {
	case got := <-reply:
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	case <-time.After(time.Minute):
		t.Errorf("no reply, want %s", want)
	}
}

// TestADeposedLeaderDoesNotSayThatAListIsEmpty: the time of a BLPOP is up when another node
// leads, of which the old leader has not heard yet.
func TestADeposedLeaderDoesNotSayThatAListIsEmpty(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeOf(t, 3, 1, 0, 0)
		for _, node := range []int{0, 2} {
			reply := f.pop(node, "l", "0.1")
			told := f.overtake(0, 1)
			f.client(1).do("RPUSH l x")
			time.Sleep(200 * time.Millisecond)
			waits(t, reply)
			told()
			gets(t, reply, "*2 $1 l $1 x")
			f.move(0, 0)
		}
	})
}

// xread sends an XREAD to a node, and returns when the command can make no more progress.
func (f *fake) xread(node int, args string) chan string {
	reply := make(chan string, 1)
	go func() { reply <- f.client(node).do("XREAD " + args) }()
	synctest.Wait()
	return reply
}

func TestXReadSeesEntriesAddedDuringALeaderChange(t *testing.T) {
	for _, node := range []int{0, 2} {
		for _, streams := range []string{"s $", "missing s $ $", "$ s other 0 $ +"} {
			synctest.Test(t, func(t *testing.T) {
				f := newFakeOf(t, 3, 1, 0, 0)
				f.client(0).do("XADD s 1-1 k old")
				reply := f.xread(node, "BLOCK 0 STREAMS "+streams)
				waits(t, reply)
				told := f.overtake(0, 1)
				f.client(1).do("XADD s 2-1 k new")
				told()
				gets(t, reply, "*1 *2 $1 s *1 *2 $3 2-1 *2 $1 k $3 new")
			})
		}
	}
}

func TestXReadWaitsForALeaderToResolveItsID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeOf(t, 3, 1, 0, 0)
		f.client(0).do("XADD s 1-1 k old")
		f.orphan(0)
		reply, timed := f.xread(2, "BLOCK 0 STREAMS s $"), f.xread(2, "BLOCK 9900 STREAMS s $")
		expired := f.xread(2, "BLOCK 5000 STREAMS s $")
		time.Sleep(10 * time.Second)
		gets(t, expired, "-CLUSTERDOWN The partition of the key has no leader; nothing was changed")
		f.move(0, 1)
		time.Sleep(time.Second)
		waits(t, reply)
		told := f.overtake(0, 0)
		f.client(0).do("XADD s 2-1 k new")
		told()
		gets(t, reply, "*1 *2 $1 s *1 *2 $3 2-1 *2 $1 k $3 new")
		gets(t, timed, "*-1")
	})
}

// TestATimeoutGoesOnWithTheNextLeader and does not begin anew.
func TestATimeoutGoesOnWithTheNextLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeOf(t, 3, 1, 0, 0)
		for _, node := range []int{0, 2} {
			began := time.Now()
			reply := f.pop(node, "l", "10")
			time.Sleep(6 * time.Second)
			f.move(0, 1)
			waits(t, reply)
			gets(t, reply, "*-1")
			if took := time.Since(began); took < 10*time.Second || took > 10*time.Second+100*time.Millisecond {
				t.Errorf("BLPOP l 10 at node %d took %v", node, took)
			}
			f.move(0, 0)
		}
	})
}

// TestACallThatWaitsSinceItsLeaderWasDeposedGoesOn: leadership ends between the check before a run
// and the moment at which the call is noted as one that waits.
func TestACallThatWaitsSinceItsLeaderWasDeposedGoesOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeOf(t, 2, 1, 0, 0)
		inside, leave := make(chan struct{}), make(chan struct{})
		var all sync.WaitGroup
		defer all.Wait()
		transact := func(body func(*engine.Tx)) {
			f.nodes[0].log.Transact(&engine.Batch{DB: f.nodes[0].ks.View(), Now: time.Now().UnixMilli(), All: true, Out: new(protocol.Writer), Body: body})
		}
		all.Go(func() { transact(func(*engine.Tx) { <-inside }) })
		synctest.Wait()
		all.Go(func() { transact(func(*engine.Tx) { <-leave }) }) // goes with BLPOP
		synctest.Wait()
		reply := f.pop(0, "l", "0")
		close(inside)
		synctest.Wait()
		f.move(0, 1)
		close(leave)
		synctest.Wait()
		f.client(1).do("RPUSH l x")
		gets(t, reply, "*2 $1 l $1 x")
	})
}

// TestNothingIsTakenForAClientThatHasGone: it went while no leader was known, who would have been told.
func TestNothingIsTakenForAClientThatHasGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeOf(t, 3, 1, 0, 0)
		// The repetitions let the race detector see a cancellation that arrives while the call is being parked.
		for _, node := range slices.Repeat([]int{0, 2}, 100) {
			f.orphan(0)
			n := f.nodes[node]
			calls, completed := n.log.NewInflight(), make(chan struct{})
			c := &engine.Call{Call: command.Call{Cmd: table.Lookup([]byte("BLPOP")), Args: [][]byte{[]byte("BLPOP"), []byte("l"), []byte("0")}, DB: n.ks.View(), Now: time.Now().UnixMilli(), Settings: settings, Out: calls.Out()}, Inflight: calls}
			n.log.Propose(c)
			calls.Submit(func() { close(completed) })
			time.Sleep(100 * time.Millisecond)
			calls.Abandon()
			f.move(0, 1)
			time.Sleep(time.Second) // a word of it that came before the call is repeated
			f.client(1).do("RPUSH l x")
			if got := f.client(1).do("LPOP l"); got != "$1 x" {
				t.Errorf("node %d: the list has %s", node, got)
			}
			select {
			case <-completed:
			case <-time.After(time.Minute):
				t.Errorf("node %d: the call does not end", node)
			}
			f.move(0, 0)
		}
	})
}

// TestACallThatWaitsSeesWhatIsTakenBack: it came behind a transaction that had taken the last
// element, and did not count.
func TestACallThatWaitsSeesWhatIsTakenBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeOf(t, 2, 1, 0, 0)
		f.client(0).do("RPUSH l x")
		inside := make(chan struct{})
		transact := func(body func(*engine.Tx, *engine.Batch)) {
			b := &engine.Batch{DB: f.nodes[0].ks.View(), Now: time.Now().UnixMilli(), All: true, Out: new(protocol.Writer)}
			b.Body = func(tx *engine.Tx) { body(tx, b) }
			f.nodes[0].log.Transact(b)
		}
		go transact(func(*engine.Tx, *engine.Batch) { <-inside })
		synctest.Wait()
		go transact(func(tx *engine.Tx, b *engine.Batch) {
			tx.Run(&engine.Call{Call: command.Call{DB: b.DB, Now: b.Now, Out: b.Out, Settings: settings, Cmd: table.Lookup([]byte("DEL")), Args: [][]byte{[]byte("DEL"), []byte("l")}}})
			tx.Cut()
		})
		synctest.Wait()
		reply := f.pop(0, "l", "0")
		close(inside)
		gets(t, reply, "*2 $1 l $1 x")
	})
}
