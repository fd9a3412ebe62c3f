package replica_test

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/shardtest"
	"github.com/cachedserver/cached/server/shard/fsm"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/replica"
	"github.com/cachedserver/cached/server/shard/wire"
)

func blockOnB(n *shardtest.Node, seq uint64) <-chan string {
	return n.Enqueue(fsm.BlockingSeq|seq, speculated|wire.FlagBlocks, "BLPOP b 0")
}

func TestBlockedCallsKeepTheirOrderThroughAnAbortedRun(t *testing.T) {
	for _, write := range []string{"INCR {b}other", "RPUSH b lost lost"} {
		synctest.Test(t, func(t *testing.T) {
			a := shardtest.New(t, shardtest.A)
			workers := []<-chan string{blockOnB(a, 1), blockOnB(a, 2), blockOnB(a, 3)}
			shardtest.Equal(t, shardtest.Ready(t, hold(a, write, (*replica.Run).Abort)), host.ErrNotLogged)
			for i, reply := range workers {
				shardtest.Pending(t, reply)
				a.Enqueue(uint64(1+i), speculated, fmt.Sprint("RPUSH b ", i))
				a.Commit(0, wire.KindEffects)
				shardtest.Equal(t, shardtest.Ready(t, reply), fmt.Sprint("*2 $1 b $1 ", i))
			}
		})
	}
}

func TestCallThatBlockedOnARolledBackPopIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := shardtest.New(t, shardtest.A)
		a.Write("RPUSH b job")
		a.Enqueue(1, speculated, "LPOP b")
		reply := blockOnB(a, 1)
		shardtest.Pending(t, reply)
		a.Proposal(0, wire.KindEffects).Done(cluster.ErrBusy)
		shardtest.Equal(t, shardtest.Ready(t, reply), host.ErrNotLogged.Error())
	})
}
