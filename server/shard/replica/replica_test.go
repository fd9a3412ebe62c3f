package replica_test

import (
	"bytes"
	"testing"
	"testing/synctest"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/shardtest"
	"github.com/cachedserver/cached/server/shard/fsm"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/replica"
	"github.com/cachedserver/cached/server/shard/wire"
)

const speculated = wire.FlagWrites | wire.FlagSpeculate

// eachWritePath runs a test for writes that are logged as commands and as effects.
func eachWritePath(t *testing.T, test func(t *testing.T, flags, kind uint8)) {
	t.Run("commands", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { test(t, wire.FlagWrites, wire.KindBatches) })
	})
	t.Run("effects", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { test(t, speculated, wire.KindEffects) })
	})
}

func TestReplyIsHeldUntilCommit(t *testing.T) {
	eachWritePath(t, func(t *testing.T, flags, kind uint8) {
		a, b := shardtest.New(t, shardtest.A), shardtest.New(t, shardtest.B)
		reply := a.Enqueue(1, flags, "INCR b")
		shardtest.Pending(t, reply)
		a.Commit(0, kind, b)
		shardtest.Equal(t, shardtest.Ready(t, reply), ":1")
		shardtest.Equal(t, a.Stored("b"), "1")
		shardtest.Equal(t, b.Stored("b"), "1")
	})
}

func TestNextLeaderAnswersRetryFromReplyCache(t *testing.T) {
	eachWritePath(t, func(t *testing.T, flags, kind uint8) {
		a, b := shardtest.New(t, shardtest.A), shardtest.New(t, shardtest.B)
		a.Enqueue(1, flags, "INCR b")
		a.Commit(0, kind, b)
		shardtest.Elect(0, shardtest.B, a, b)
		shardtest.Equal(t, shardtest.Ready(t, a.Enqueue(1, flags, "INCR b")), host.ErrNotLogged.Error())
		retry := b.Enqueue(1, flags, "INCR b")
		if kind == wire.KindBatches { // such a retry is detected when it is applied
			b.Commit(0, kind)
		}
		shardtest.Equal(t, shardtest.Ready(t, retry), ":1")
		shardtest.Equal(t, b.Stored("b"), "1")
	})
}

func TestReadWaitsOnlyForUncommittedKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := shardtest.New(t, shardtest.A)
		a.Enqueue(1, speculated, "SET b new")
		shardtest.Equal(t, shardtest.Ready(t, a.Enqueue(0, 0, "GET {b}other")), "$-1")
		read := a.Enqueue(0, 0, "GET b")
		shardtest.Pending(t, read)
		a.Commit(0, wire.KindEffects)
		shardtest.Equal(t, shardtest.Ready(t, read), "$3 new")
	})
}

func TestFailedEntryIsRolledBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := shardtest.New(t, shardtest.A)
		a.Write("SET b old")
		reply := a.Enqueue(1, speculated, "SET b new")
		shardtest.Equal(t, a.Stored("b"), "new")
		a.Proposal(0, wire.KindEffects).Done(cluster.ErrNotLeader)
		shardtest.Equal(t, shardtest.Ready(t, reply), cluster.ErrNotLeader.Error())
		shardtest.Equal(t, shardtest.Ready(t, a.Enqueue(0, 0, "GET b")), "$3 old")
	})
}

func TestEntryOfNextLeaderRollsBackSpeculation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := shardtest.New(t, shardtest.A), shardtest.New(t, shardtest.B)
		a.Enqueue(1, speculated, "SET b 10")
		shardtest.Elect(0, shardtest.B, a, b)
		b.Write("INCR b", a)
		shardtest.Equal(t, a.Stored("b"), "1")
		shardtest.Equal(t, a.Cluster.Resyncs.Load(), 0)
	})
}

func TestWriteWaitsForRoomInLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := shardtest.New(t, shardtest.A)
		reply := a.Enqueue(1, wire.FlagWrites, "INCR b")
		a.Proposal(0, wire.KindBatches).Done(cluster.ErrBusy)
		shardtest.Equal(t, len(a.Proposals(0)), 0)
		a.Replicas[0].Room()
		a.Commit(0, wire.KindBatches)
		shardtest.Equal(t, shardtest.Ready(t, reply), ":1")
	})
}

type changeKinds chan fsm.ChangeKind

func (c changeKinds) Observe(change fsm.Change) { c <- change.Kind }

func TestObserverSeesOnlyCommittedWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, seen := shardtest.New(t, shardtest.A), make(changeKinds, 8)
		snapshot, err := a.Machine.Subscribe(t.Context(), 0, seen)
		shardtest.Equal(t, err, nil)
		snapshot.Close()
		a.Enqueue(1, speculated, "SET b lost")
		a.Proposal(0, wire.KindEffects).Done(cluster.ErrNotLeader)
		shardtest.Pending(t, seen)
		a.Enqueue(2, speculated, "SET b kept")
		shardtest.Pending(t, seen)
		a.Commit(0, wire.KindEffects)
		shardtest.Equal(t, shardtest.Ready(t, seen), fsm.Written)
		shardtest.Elect(0, shardtest.B, a)
		shardtest.Equal(t, shardtest.Ready(t, seen), fsm.Interrupted)
		shardtest.Equal(t, a.Replicas[0].Observers.Recording(), false)
	})
}

func TestSnapshotKeepsKeysRepliesAndPreparedTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b, c := shardtest.New(t, shardtest.A), shardtest.New(t, shardtest.B), shardtest.New(t, shardtest.C)
		a.Enqueue(1, wire.FlagWrites, "INCR b")
		a.Commit(0, wire.KindBatches, b)
		hold(a, "INCRBY b 10", func(run *replica.Run) { run.Prepare(txID) })
		a.Commit(0, wire.KindPrepare, b)

		snapshot, err := b.Replicas[0].Snapshot()
		shardtest.Equal(t, err, nil)
		defer snapshot.Close()
		var data bytes.Buffer
		_, err = snapshot.WriteTo(&data)
		shardtest.Equal(t, err, nil)
		shardtest.Equal(t, c.Replicas[0].Restore(&data), nil)
		shardtest.Equal(t, c.Stored("b"), "1")

		shardtest.Elect(0, shardtest.C, c)
		c.Replicas[0].Finish(txID, true)
		c.Commit(0, wire.KindFinish)
		shardtest.Equal(t, shardtest.Ready(t, c.Enqueue(1, speculated, "INCR b")), ":1")
		shardtest.Equal(t, c.Stored("b"), "11")
	})
}
