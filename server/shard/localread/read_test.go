package localread_test

import (
	"testing"
	"testing/synctest"

	"github.com/cachedserver/cached/internal/test/shardtest"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/localread"
	"github.com/cachedserver/cached/server/shard/wire"
)

// read returns the reply of a local read, or "" if the read must go to the leader's queue.
func read(t *testing.T, n *shardtest.Node, age command.Age, line string) string {
	t.Helper()
	r, c := localread.New(n.Host, n.Leaders, n.Demand, n.Replicas), n.Call(line)
	c.Age = age
	var done bool
	switch {
	case age != command.Newest:
		done = r.ReadStale(c)
	case len(c.Args) > 2:
		done = r.ReadLocal(c)
	default:
		done = r.ReadHere(c, n.Host.Layout().Durable().Of(c.Args[1]))
	}
	reply := shardtest.Text(c.Out.Drain())
	shardtest.Equal(t, done, reply != "")
	return reply
}

func TestLeaderReadsOnlyWithItsLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := shardtest.New(t, shardtest.A)
		a.Write("SET b v")
		shardtest.Equal(t, read(t, a, command.Newest, "GET b"), "$1 v")
		a.Cluster.NoMajority.Store(true)
		shardtest.Equal(t, read(t, a, command.Newest, "GET b"), "")
	})
}

func TestUncommittedKeyIsNotReadLocally(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := shardtest.New(t, shardtest.A)
		a.Enqueue(1, wire.FlagWrites|wire.FlagSpeculate, "SET b v")
		shardtest.Equal(t, read(t, a, command.Newest, "GET {b}other"), "$-1")
		shardtest.Equal(t, read(t, a, command.Newest, "GET b"), "")
		shardtest.Equal(t, read(t, a, command.AnyAge, "GET b"), "")
		shardtest.Equal(t, read(t, a, command.Newest, "MGET a b"), "")
		a.Commit(0, wire.KindEffects)
		shardtest.Equal(t, read(t, a, command.Newest, "MGET a b"), "*2 $-1 $1 v")
	})
}

func TestFollowerWithoutLeaseServesOnlyStaleReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := shardtest.New(t, shardtest.A), shardtest.New(t, shardtest.B)
		a.Write("SET b old", b)
		a.Write("SET b new")
		shardtest.Equal(t, read(t, b, command.Newest, "GET b"), "")
		shardtest.Equal(t, read(t, b, command.AnyAge, "GET b"), "$3 old")
	})
}
