package machine_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/internal/test/shardtest"
	"github.com/cachedserver/cached/server/shard/fsm"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/marks"
	"github.com/cachedserver/cached/server/shard/wire"
)

func TestDropClearsOnlyItsPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := shardtest.New(t, shardtest.A)
		a.Write("SET a v")
		a.Write("SET b v")
		a.Machine.Drop(0)
		shardtest.Equal(t, a.Stored("a"), "v")
		shardtest.Equal(t, a.Stored("b"), "")
		shardtest.Equal(t, a.Machine.Drain(t.Context(), 0), host.ErrNotLogged)
	})
}

func TestTickLogsMirrorsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := shardtest.New(t, shardtest.A)
		shardtest.Elect(1, shardtest.B, a)
		a.Machine.SetMirrors([]marks.Mirror{{Name: "m", Version: 1, Prefixes: []string{""}}})
		a.Machine.Tick(1)
		shardtest.Equal(t, a.Machine.MirrorState(0, "m", 1).Known, false)
		a.Commit(0, wire.KindMirrors)
		shardtest.Equal(t, a.Machine.MirrorState(0, "m", 1).Known, true)
		a.Machine.Tick(2)
		a.Commit(0, wire.KindMirrors) // the partition starts to hold marks
		a.Machine.Tick(3)
		shardtest.Equal(t, len(a.Proposals(0))+len(a.Proposals(1)), 0)
	})
}

type records chan string

func (r records) Observe(c fsm.Change) { r <- string(c.Record) }

func TestSubscriberReceivesWritesOfItsPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, seen := shardtest.New(t, shardtest.A), make(records, 8)
		snapshot, err := a.Machine.Subscribe(t.Context(), 1, seen)
		shardtest.Equal(t, err, nil)
		snapshot.Close()
		a.Write("SET b elsewhere")
		a.Write("SET a subscribed")
		shardtest.Equal(t, strings.Contains(shardtest.Ready(t, seen), "subscribed"), true)
		a.Machine.Unsubscribe(1, seen)
		a.Write("SET a later")
		shardtest.Pending(t, seen)
	})
}

func TestExpiredKeyIsDeletedOnceItsTimeCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := shardtest.New(t, shardtest.A)
		a.Host.Go(a.Machine.ExpireAll)
		a.Write("SET b v PX 10")
		time.Sleep(2 * time.Second)
		a.Machine.Tick(1)
		a.Settle()
		shardtest.Equal(t, a.Host.Keyspace.Memory().Keys, 1)
		a.Commit(0, wire.KindTick)
		a.Machine.Tick(2)
		time.Sleep(time.Second)
		a.Settle()
		shardtest.Equal(t, a.Host.Keyspace.Memory().Keys, 0)
	})
}
