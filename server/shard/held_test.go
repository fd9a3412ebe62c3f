package shard_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
)

// TestWritesWaitForAFullLog: what a log refuses, because it is at its bound or leadership is being
// transferred, stays in the queue, in order, until it takes entries again or another node leads.
func TestWritesWaitForAFullLog(t *testing.T) {
	for _, moves := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeOf(t, 3, 1, 0, 0)
			lead := f.nodes[0]
			f.client(0).do("SADD s a b c d")
			lead.full.Store(true)
			replies := make([]chan string, 9)
			for i := range replies {
				replies[i] = make(chan string, 1)
				line := []string{"RPUSH l x", "SPOP s"}[i%2]
				go func() { replies[i] <- f.client(i % 3).do(line) }()
				synctest.Wait()
			}
			if n := lead.refused.Load(); n == 0 || n > 3 {
				t.Errorf("the log was asked %d times while it took nothing", n)
			}
			for _, r := range replies {
				waits(t, r)
			}
			if moves {
				f.move(0, 1)
			}
			lead.full.Store(false)
			lead.log.Room(0)
			for i, r := range replies {
				if got := <-r; got[0] == '-' {
					t.Errorf("write %d: %s", i, got)
				}
			}
			if got := f.client(2).do("LLEN l"); got != ":5" {
				t.Errorf("the list has %s elements, want 5", got)
			}
		})
	}
}

// TestNobodyWaitsForeverForAFullLog: writes and transactions are refused at their deadlines, and say
// that they were not done.
func TestNobodyWaitsForeverForAFullLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeOf(t, 2, 1, 0, 0)
		lead := f.nodes[0]
		lead.full.Store(true)
		begun := time.Now()
		replies := make(chan string, 3)
		for i := range f.nodes {
			go func() { replies <- f.client(i).do("SET k v") }()
		}
		synctest.Wait() // the log has refused them
		go func() {
			b := engine.Batch{DB: lead.ks.View(), Now: time.Now().UnixMilli(), All: true, Out: new(protocol.Writer), Body: func(*engine.Tx) {
				t.Error("a transaction was run")
			}}
			lead.log.Transact(&b)
			replies <- fmt.Sprint("-", b.Err)
		}()
		for range 3 {
			if got := <-replies; got != "-TRYAGAIN The replication log of the key's partition is full because a replica is slow or resyncing; nothing was changed" {
				t.Error(got)
			}
		}
		if took := time.Since(begun); took > 10*time.Second {
			t.Errorf("they were answered after %s", took)
		}
		lead.full.Store(false)
		lead.log.Room(0)
		if got := f.client(1).do("SET k v"); got != "+OK" {
			t.Errorf("afterwards: %s", got)
		}
	})
}
