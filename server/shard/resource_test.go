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

// countedResource stands for the variables of the function libraries.
type countedResource struct {
	lock chan struct{}
	kept int
}

func (r *countedResource) End(discarded bool) {
	if !discarded {
		r.kept++
	}
	<-r.lock
}

// One transaction holds the resource and needs a higher partition, whose holder needs the resource.
func TestTheHolderOfAResourceDoesNotWaitForAPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeOf(t, 3, 2, time.Millisecond, 0)
		keys, r := keysAmong(2, 2), &countedResource{lock: make(chan struct{}, 1)}
		began := time.Now()
		var both sync.WaitGroup
		for p, key := range keys {
			home := f.leader(p)
			b := &engine.Batch{DB: home.ks.View(), Keys: [][]byte{[]byte(key)}, All: true, Undeclared: p == 0, Out: new(protocol.Writer)}
			b.Body = func(tx *engine.Tx) {
				time.Sleep(time.Duration(p+1) * 5 * time.Millisecond)
				if tx.Attempt().Enlist(r) {
					r.lock <- struct{}{}
				}
				args := [][]byte{[]byte("INCR"), []byte(keys[1])}
				tx.Run(&engine.Call{Call: command.Call{Cmd: table.Lookup(args[0]), Args: args, DB: b.DB, Now: b.Now, Out: b.Out, Settings: settings}})
			}
			both.Go(func() {
				if home.log.Transact(b); b.Err != nil {
					t.Error(b.Err)
				}
			})
		}
		both.Wait()
		if took, got := time.Since(began), f.client(0).do("GET", keys[1]); took > time.Second || r.kept != 2 || got != "$1 2" {
			t.Errorf("after %s, the resource has kept %d runs and the counter is %s", took, r.kept, got)
		}
	})
}
