package shard_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
)

// TestAWriteThatCameDuringATransactionIsProposed: the transaction changes nothing, so
// no entry comes that would have others look at what waits.
func TestAWriteThatCameDuringATransactionIsProposed(t *testing.T) {
	f := newFake(t, 1, 0)
	c := f.client(0)
	inside, leave, got := make(chan struct{}), make(chan struct{}), make(chan string, 1)
	b := engine.Batch{DB: f.nodes[0].ks.View(), Now: time.Now().UnixMilli(), Keys: [][]byte{[]byte("k")}, Out: new(protocol.Writer),
		Body: func(*engine.Tx) { close(inside); <-leave }}
	go f.nodes[0].log.Transact(&b)
	<-inside
	go func() { got <- c.do("SET k v") }()
	time.Sleep(50 * time.Millisecond)
	close(leave)
	select {
	case reply := <-got:
		if reply != "+OK" {
			t.Errorf("SET: %s", reply)
		}
	case <-time.After(time.Minute):
		t.Error("the write is not proposed")
		f.client(0).do("SET k w") // brings it along
	}
}

// TestNothingOfATransactionCutShortCounts: it had written when its node closed.
func TestNothingOfATransactionCutShortCounts(t *testing.T) {
	f := newFake(t, 3, 0)
	f.client(0).do("SET k before")
	key := []byte("k")
	lead := f.leader(int(protocol.Slot(key)) * parts / 16384)
	for _, writes := range []bool{true, false} {
		db, out := lead.ks.View(), new(protocol.Writer)
		b := engine.Batch{DB: db, Now: time.Now().UnixMilli(), Keys: [][]byte{key}, Out: out}
		b.Body = func(tx *engine.Tx) {
			if writes {
				tx.Run(&engine.Call{Call: command.Call{DB: db, Now: b.Now, Out: out, Settings: new(command.Settings), Cmd: table.Lookup([]byte("DEL")), Args: [][]byte{[]byte("DEL"), key}}})
			}
			tx.Cut()
		}
		lead.log.Transact(&b)
		if b.Err == nil {
			t.Errorf("it was acknowledged: %v", writes)
		}
		for i := range f.nodes {
			if got := f.client(i).do("GET k"); got != "$6 before" {
				t.Errorf("node %d has %s, written: %v", i, got, writes)
			}
		}
	}
}

// TestALongTransactionKeepsNobodyWaiting: writes, reads and transactions are answered BUSY
// once it has taken too long, and none of them was run.
func TestALongTransactionKeepsNobodyWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeOf(t, 2, 1, 0, 0)
		f.busy.Store(int64(time.Second))
		f.client(0).do("SET k v")
		lead := f.leader(0)
		transaction := func(body func(*engine.Tx)) *engine.Batch {
			return &engine.Batch{DB: lead.ks.View(), Now: time.Now().UnixMilli(), All: true, Out: new(protocol.Writer), Body: body}
		}
		leave := make(chan struct{})
		long := transaction(func(*engine.Tx) { <-leave })
		var ended, all sync.WaitGroup
		ended.Go(func() { lead.log.Transact(long) })
		synctest.Wait()
		begun := time.Now()
		for i := range f.nodes {
			for _, line := range []string{"SET k w", "GET k", "BLPOP list 0"} {
				all.Go(func() {
					if got := f.client(i).do(line); got != "-"+string(protocol.ErrBusy) {
						t.Errorf("node %d: %s: %s", i, line, got)
					}
				})
			}
		}
		all.Go(func() {
			b := transaction(func(*engine.Tx) { t.Error("it was run") })
			if lead.log.Transact(b); b.Err != protocol.ErrBusy {
				t.Errorf("a transaction: %v", b.Err)
			}
		})
		all.Wait()
		if took := time.Since(begun); took < time.Second || took > 2*time.Second {
			t.Errorf("they were answered after %s", took)
		}
		close(leave)
		ended.Wait()
		if got := f.client(1).do("GET k"); got != "$1 v" || long.Err != nil {
			t.Errorf("afterwards GET says %s, and the transaction %v", got, long.Err)
		}
	})
}

// TestABlockedClientIsNotAnsweredBusy: it waits when a long transaction begins, and its node asks
// the leader again meanwhile, since the call is not answered in time.
func TestABlockedClientIsNotAnsweredBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeOf(t, 2, 1, 0, 0)
		f.busy.Store(int64(time.Second))
		f.answers.Store(int64(10 * time.Second))
		lead := f.nodes[0]
		list, leave := []byte("list"), make(chan struct{})
		reply := f.pop(1, "list", "0")
		push := &engine.Batch{DB: lead.ks.View(), Now: time.Now().UnixMilli(), Keys: [][]byte{list}, Out: new(protocol.Writer)}
		push.Body = func(tx *engine.Tx) {
			<-leave
			tx.Run(&engine.Call{Call: command.Call{DB: push.DB, Now: push.Now, Out: push.Out, Settings: settings, Cmd: table.Lookup([]byte("RPUSH")), Args: [][]byte{[]byte("RPUSH"), list, []byte("x")}}})
		}
		var ended sync.WaitGroup
		ended.Go(func() { lead.log.Transact(push) })
		time.Sleep(25 * time.Second)
		waits(t, reply)
		close(leave)
		ended.Wait()
		gets(t, reply, "*2 $4 list $1 x")
	})
}

// TestATransactionIsNotRefusedBecauseOfItself: its node took the leader for dead while it ran, and
// asks again. The partition is busy with the first attempt, whose reply is the transaction's.
func TestATransactionIsNotRefusedBecauseOfItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeOf(t, 3, 1, 0, 0)
		f.busy.Store(int64(time.Second))
		leave := make(chan struct{})
		f.runs = func(on *node, _ []byte, _ int, _, origin, seq uint64) ([]byte, error) {
			db, out := on.ks.View(), new(protocol.Writer)
			b := engine.Batch{DB: db, Now: time.Now().UnixMilli(), All: true, Out: out, Origin: origin, Seq: seq}
			b.Body = func(tx *engine.Tx) {
				<-leave
				tx.Run(&engine.Call{Call: command.Call{DB: db, Now: b.Now, Out: out, Settings: settings, Cmd: table.Lookup([]byte("INCR")), Args: [][]byte{[]byte("INCR"), []byte("n")}}})
			}
			on.log.Transact(&b)
			return out.Drain(), b.Err
		}
		asks := f.nodes[1]
		tx := engine.Batch{DB: asks.ks.View(), All: true, Out: new(protocol.Writer), Encode: func() []byte { return []byte("what") }}
		var ended sync.WaitGroup
		ended.Go(func() { asks.log.Transact(&tx) })
		f.nodes[0].mute.Store(true)
		time.Sleep(4 * time.Second)
		f.nodes[0].mute.Store(false)
		time.Sleep(10 * time.Second)
		close(leave)
		ended.Wait()
		if reply, _ := tx.Out.Bytes(); tx.Err != nil || string(reply) != ":1\r\n" {
			t.Errorf("it replies %q, error %v", reply, tx.Err)
		}
		if got := f.client(1).do("GET n"); got != "$1 1" {
			t.Errorf("n is %s", got)
		}
	})
}

// TestAGuardedTransactionThatWasRunIsNotCalledBroken: its leader died before it answered, and
// the next one is asked.
func TestAGuardedTransactionThatWasRunIsNotCalledBroken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeOf(t, 3, 1, time.Millisecond, 0)
		f.client(0).do("SET n 1")
		guard, err := f.nodes[0].log.Watch(f.nodes[0].ks.View(), time.Now().UnixMilli(), []byte("n"))
		if err != nil {
			t.Fatal(err)
		}
		attempt := func(node int, number uint64) *engine.Batch {
			db, out := f.nodes[node].ks.View(), new(protocol.Writer)
			b := &engine.Batch{DB: db, Now: time.Now().UnixMilli(), All: true, Out: out, Guards: []engine.Guard{guard}, Origin: 7, Seq: 1<<61 | number}
			b.Body = func(tx *engine.Tx) {
				tx.Run(&engine.Call{Call: command.Call{DB: db, Now: b.Now, Out: out, Settings: settings, Cmd: table.Lookup([]byte("INCR")), Args: [][]byte{[]byte("INCR"), []byte("n")}}})
			}
			f.nodes[node].log.Transact(b)
			return b
		}
		if b := attempt(0, 1); b.Err != nil || b.Broken {
			t.Fatalf("the first attempt: %v, broken: %v", b.Err, b.Broken)
		}
		f.move(0, 1)
		b := attempt(1, 1)
		if reply, _ := b.Out.Bytes(); b.Err != nil || b.Broken || string(reply) != ":2\r\n" {
			t.Errorf("asked again, it replies %q, error %v, broken: %v", reply, b.Err, b.Broken)
		}
		if b := attempt(1, 2); b.Err != nil || !b.Broken {
			t.Errorf("one that was never run: error %v, broken: %v", b.Err, b.Broken)
		}
		if got := f.client(2).do("GET n"); got != "$1 2" {
			t.Errorf("n is %s", got)
		}
	})
}
