package replica_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/internal/test/shardtest"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/replica"
	"github.com/cachedserver/cached/server/shard/wire"
)

var txID = wire.TxID{Home: 1, Term: 1, Number: 7}

type batchRunner struct{ batch *engine.Batch }

func (r batchRunner) RunBody(run *replica.Run) bool {
	run.Speculate(r.batch)
	return false
}

// hold locks partition 0, runs a command and calls then. The channel receives the result of the turn.
func hold(n *shardtest.Node, line string, then func(*replica.Run)) <-chan error {
	batch, done := n.Transaction(line), make(chan error, 1)
	turn := &replica.Turn{Batch: batch, Runner: batchRunner{batch}}
	turn.Hold = func(run *replica.Run) {
		run.Execute(turn)
		then(run)
	}
	n.Replicas[0].Submit(turn, func(err error) { done <- turn.Result(err) })
	n.Settle()
	return done
}

func TestPartitionIsLockedFromHoldToFinish(t *testing.T) {
	for committed, want := range map[bool]string{true: "11", false: "1"} {
		synctest.Test(t, func(t *testing.T) {
			a, b := shardtest.New(t, shardtest.A), shardtest.New(t, shardtest.B)
			done := hold(a, "SET b 10", func(run *replica.Run) {
				run.Yield(func() { time.Sleep(time.Millisecond) })
				run.Prepare(txID)
			})
			shardtest.Equal(t, shardtest.Ready(t, a.Enqueue(0, 0, "GET {b}other")), "$-1")
			read, write := a.Enqueue(0, 0, "EXISTS b"), a.Enqueue(1, wire.FlagWrites, "INCR b")
			shardtest.Equal(t, len(a.Proposals(0)), 0)

			time.Sleep(time.Millisecond)
			shardtest.Pending(t, done)
			a.Commit(0, wire.KindPrepare, b)
			shardtest.Equal(t, shardtest.Ready(t, done), nil)
			a.Replicas[0].Finish(wire.TxID{Number: 8}, true) // another transaction
			shardtest.Equal(t, len(a.Proposals(0)), 0)
			shardtest.Equal(t, b.Stored("b"), "")
			shardtest.Pending(t, read)

			a.Replicas[0].Finish(txID, committed)
			a.Commit(0, wire.KindFinish, b)
			shardtest.Equal(t, shardtest.Ready(t, read) == ":1", committed)
			a.Commit(0, wire.KindBatches, b)
			shardtest.Equal(t, shardtest.Ready(t, write), ":"+want)
			shardtest.Equal(t, b.Stored("b"), want)
		})
	}
}

func TestYieldReportsRollback(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := shardtest.New(t, shardtest.A), shardtest.New(t, shardtest.B)
		open := make(chan bool, 1)
		done := hold(a, "SET b 10", func(run *replica.Run) { open <- run.Yield(func() { time.Sleep(time.Millisecond) }) })
		shardtest.Elect(0, shardtest.B, a, b)
		b.Write("INCR b", a)
		shardtest.Equal(t, <-open, false)
		shardtest.Equal(t, shardtest.Ready(t, done), host.ErrNotLogged)
		shardtest.Equal(t, a.Stored("b"), "1")
	})
}

func TestPrepareLoggedInLaterTermIsIgnored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := shardtest.New(t, shardtest.A)
		done := hold(a, "SET b 10", func(run *replica.Run) { run.Prepare(txID) })
		a.Replicas[0].Apply(1, 2, a.Proposal(0, wire.KindPrepare).Entry)
		shardtest.Equal(t, shardtest.Ready(t, done), host.ErrNotLogged)
		shardtest.Equal(t, a.Replicas[0].HasPrepared(txID), false)
		shardtest.Equal(t, a.Stored("b"), "")
	})
}
