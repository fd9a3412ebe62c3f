package txn_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/shardtest"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/txn"
	"github.com/cachedserver/cached/server/shard/wire"
)

// scenario is a transaction that writes to its home, partition 0, and to partition 1.
type scenario struct {
	home, other *shardtest.Node // the leaders, which may be the same node
	batch       *engine.Batch
	done        <-chan error
}

func newManager(n *shardtest.Node) *txn.Manager {
	m := txn.New(n.Host, n.Leaders, n.Demand, n.Replicas, txn.Commands{}, 0)
	m.Join()
	n.Homes = m.Outcomes
	return m
}

// eachParticipant runs a test with a local and a remote participant, which has just proposed its prepare entry.
func eachParticipant(t *testing.T, test func(*testing.T, *scenario)) {
	for _, name := range []string{"local", "remote"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, begin(t, name == "remote")) })
		})
	}
}

func begin(t *testing.T, remote bool) *scenario {
	a := shardtest.New(t, shardtest.A)
	s, m := &scenario{home: a, other: a, batch: a.Transaction("INCR b", "INCRBY a 2")}, newManager(a)
	if remote {
		s.other = shardtest.New(t, shardtest.B)
		newManager(s.other)
		shardtest.Elect(1, shardtest.B, a, s.other)
	}
	s.done = shardtest.Go(func() error { return m.Execute(s.batch, 0, []int{1}, nil) })
	s.deliver()
	return s
}

// deliver passes the coordinator's messages to the participant until there are no more.
func (s *scenario) deliver() {
	for list := s.home.Messages(host.CallTx); len(list) > 0; list = s.home.Messages(host.CallTx) {
		s.other.Deliver(list...)
	}
}

// ask makes the participant ask the home for the outcome.
func (s *scenario) ask() {
	time.Sleep(250 * time.Millisecond)
	s.other.Replicas[1].Tick(s.other.Host.Clock.Millis())
	s.home.Deliver(s.other.Messages(host.CallTx)...)
}

func (s *scenario) values() [2]string { return [2]string{s.home.Stored("b"), s.other.Stored("a")} }

func TestCommitPreparesThenDecidesThenFinishes(t *testing.T) {
	eachParticipant(t, func(t *testing.T, s *scenario) {
		shardtest.Equal(t, len(s.home.Proposals(0)), 0)
		s.other.Commit(1, wire.KindPrepare)
		shardtest.Pending(t, s.done)
		s.home.Commit(0, wire.KindDecide)
		shardtest.Equal(t, shardtest.Ready(t, s.done), nil)
		shardtest.Equal(t, shardtest.Text(s.batch.Out.Drain()), ":1 :2")
		s.deliver()
		s.other.Commit(1, wire.KindFinish)
		shardtest.Equal(t, s.values(), [2]string{"1", "2"})
	})
}

func TestFailedPrepareAborts(t *testing.T) {
	eachParticipant(t, func(t *testing.T, s *scenario) {
		s.other.Proposal(1, wire.KindPrepare).Done(cluster.ErrNotLeader)
		shardtest.Equal(t, shardtest.Ready(t, s.done), host.ErrNotLogged)
		shardtest.Equal(t, len(s.home.Proposals(0)), 0)
		shardtest.Equal(t, s.values(), [2]string{})
	})
}

func TestFailedDecisionAborts(t *testing.T) {
	eachParticipant(t, func(t *testing.T, s *scenario) {
		s.other.Commit(1, wire.KindPrepare)
		s.home.Proposal(0, wire.KindDecide).Done(cluster.ErrNotLeader)
		shardtest.Equal(t, shardtest.Ready(t, s.done), host.ErrNotLogged)
		s.deliver()
		s.other.Commit(1, wire.KindFinish)
		shardtest.Equal(t, s.values(), [2]string{})
	})
}

// loseDecision fails the decide entry with an unknown outcome, and checks that the participant keeps waiting.
func (s *scenario) loseDecision(t *testing.T) (entry []byte) {
	s.other.Commit(1, wire.KindPrepare)
	decision := s.home.Proposal(0, wire.KindDecide)
	decision.Done(cluster.ErrUnknown)
	shardtest.Equal(t, shardtest.Ready(t, s.done), cluster.ErrUnknown)
	s.deliver()
	s.ask()
	shardtest.Equal(t, len(s.other.Proposals(1)), 0)
	return decision.Entry
}

func TestParticipantLearnsOfLateCommit(t *testing.T) {
	eachParticipant(t, func(t *testing.T, s *scenario) {
		s.home.Replicas[0].Apply(1, 1, s.loseDecision(t))
		s.ask()
		s.other.Commit(1, wire.KindFinish)
		shardtest.Equal(t, s.values(), [2]string{"1", "2"})
	})
}

func TestOnlyConfirmedNextLeaderReportsAbort(t *testing.T) {
	eachParticipant(t, func(t *testing.T, s *scenario) {
		s.loseDecision(t)
		shardtest.Elect(0, "", s.home)
		shardtest.Elect(0, shardtest.A, s.home)
		s.home.Cluster.NoMajority.Store(true)
		s.ask()
		shardtest.Equal(t, len(s.other.Proposals(1)), 0)
		s.home.Cluster.NoMajority.Store(false)
		s.ask()
		s.other.Commit(1, wire.KindFinish)
		shardtest.Equal(t, s.values(), [2]string{})
	})
}
