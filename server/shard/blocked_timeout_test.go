package shard_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
)

func TestWaitingBehindATransactionCountsTowardsATimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeOf(t, 2, 1, 0, 0)
		lead := f.leader(0)
		go lead.log.Transact(&engine.Batch{DB: lead.ks.View(), Now: time.Now().UnixMilli(), All: true, Out: new(protocol.Writer),
			Body: func(*engine.Tx) { time.Sleep(300 * time.Millisecond) }})
		synctest.Wait()
		began := time.Now()
		got := f.client(1).look("BLPOP list 1")
		if took := time.Since(began); got != "*-1" || took < time.Second || took > 1020*time.Millisecond {
			t.Errorf("got %s after %v, want a timeout after 1s", got, took)
		}
	})
}
