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

// A transaction whose watched key has changed shares an entry with a write. Its leader dies before it answers, and
// the next one is asked. It must say again that the guard is broken: an empty reply leaves the client waiting.
func TestABrokenTransactionIsBrokenWhenAskedAgain(t *testing.T) {
	for name, breakGuard := range map[string]func(*fake){
		"by a write":        func(f *fake) { f.client(0).do("SET n 2") },
		"by another leader": func(f *fake) { f.move(0, 1); f.client(1).do("SET n 2"); f.move(0, 0) },
		"after its loss":    func(f *fake) { f.nodes[0].engine.DropGuards(0); f.client(0).do("SET n 2") },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { askAgainWhenBroken(t, breakGuard) })
		})
	}
}

func askAgainWhenBroken(t *testing.T, breakGuard func(*fake)) {
	f := newFakeOf(t, 3, 1, 10*time.Millisecond, 0)
	guard, err := f.nodes[0].log.Watch(f.nodes[0].ks.View(), time.Now().UnixMilli(), []byte("n"))
	if err != nil {
		t.Fatal(err)
	}
	breakGuard(f)
	attempt := func(node int) *engine.Batch {
		db, out := f.nodes[node].ks.View(), new(protocol.Writer)
		b := &engine.Batch{DB: db, Now: time.Now().UnixMilli(), All: true, Out: out, Guards: []engine.Guard{guard}, Origin: 7, Seq: 1<<61 | 1}
		b.Body = func(tx *engine.Tx) {
			tx.Run(&engine.Call{Call: command.Call{DB: db, Now: b.Now, Out: out, Settings: settings, Cmd: table.Lookup([]byte("INCR")), Args: [][]byte{[]byte("INCR"), []byte("n")}}})
		}
		f.nodes[node].log.Transact(b)
		return b
	}
	var all sync.WaitGroup
	for _, call := range []func(){
		func() { f.client(0).look("SET first 1") }, // the next two wait for it, and are run together
		func() { attempt(0) },
		func() { f.client(0).look("SET beside 1") },
	} {
		all.Go(call)
		time.Sleep(3 * time.Millisecond)
	}
	all.Wait()
	f.move(0, 1)
	if b := attempt(1); b.Err != nil || !b.Broken || b.Elsewhere || !b.Out.Empty() {
		t.Errorf("error %v, broken %t, answered elsewhere %t, reply %q", b.Err, b.Broken, b.Elsewhere, b.Out.Drain())
	}
}
