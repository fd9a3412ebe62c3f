package group_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/internal/test/suite"
)

func TestFastPathAppliesBeforeRaftCommits(t *testing.T) {
	suite.Extended(t)
	for _, writers := range []int{1, suite.Rounds(5, 40)} { // who writes when the fast path starts
		t.Run(fmt.Sprint(writers), func(t *testing.T) {
			bubble(t, func(t *testing.T, l *lab) { countsAhead(t, l, writers) })
		})
	}
}

func countsAhead(t *testing.T, l *lab, writers int) {
	all := l.found(abc...)
	lead := l.leader(all)
	var ahead, done atomic.Int64
	var wg sync.WaitGroup
	for end := l.now() + 600*time.Millisecond; writers > 0; writers-- {
		wg.Go(func() {
			for l.now() < end {
				if _, err := lead.do(op{Kind: "set", Key: "k"}); err != nil {
					t.Error(err)
					return
				}
				if end-l.now() < 200*time.Millisecond {
					done.Add(1)
					if lead.Counted() < lead.Applied() {
						ahead.Add(1)
					}
				}
			}
		})
	}
	wg.Wait()
	if a, d := ahead.Load(), done.Load(); a < d*3/4 {
		t.Errorf("only %d of %d writes were acknowledged before Raft had counted", a, d)
	}
	l.eventually("Raft counts", time.Second, func() bool { return lead.Counted() == lead.Last() })
}

// expressed makes writes until they are acknowledged before Raft has counted.
func (l *lab) expressed(lead *replica) {
	l.t.Helper()
	l.eventually("the fast path runs", 20*time.Second, func() bool {
		_, err := lead.do(op{Kind: "set", Key: "k"})
		return err == nil && lead.Counted() < lead.Applied()
	})
}

// acknowledges reports whether a write is acknowledged within a time; afterwards it may be.
func acknowledges(lead *replica, d time.Duration) bool {
	ended := make(chan error, 1)
	o := op{ID: lead.lab.operations.Add(1), Kind: "set", Key: "k", Value: "v"}
	if err := lead.Propose(o.encode(), func(err error) { ended <- err }); err != nil {
		return false
	}
	select {
	case err := <-ended:
		return err == nil
	case <-time.After(d):
		return false
	}
}

func TestOneFollowerOfFiveIsNoMajority(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		all := l.found("a", "b", "c", "d", "e")
		lead := l.leader(all)
		l.expressed(lead)
		rest := others(others(all, lead), quorumFollowerOf(all, lead))
		l.sim.Pause(rest[0].node)
		l.sim.Pause(rest[1].node)
		if !acknowledges(lead, 100*time.Millisecond) {
			t.Error("two followers of four do not suffice")
		}
		l.sim.Pause(rest[2].node)
		if acknowledges(lead, 300*time.Millisecond) {
			t.Error("a write was acknowledged that two of five replicas have")
		}
	})
}

// TestFastPathCountsANewVoter: from the moment in which it is logged that a fourth has a vote
// three must have each entry, though the configuration before needed two.
func TestFastPathCountsANewVoter(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		all := l.found(abc...)
		lead := l.leader(all)
		added := l.open("d", 1, nil)
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		if _, err := lead.AddLearner(ctx, added.id, 0); err != nil {
			t.Fatal(err)
		}
		l.eventually("the learner has caught up", 10*time.Second, func() bool {
			return slices.ContainsFunc(lead.Progress(), func(p group.Peer) bool { return p.ID == added.id && p.CaughtUp })
		})
		l.expressed(lead)
		l.sim.Pause(added.node)
		l.sim.Pause(others(others(all, lead), quorumFollowerOf(all, lead))[0].node)
		before := lead.Last()
		go lead.Promote(ctx, added.id, 0) //nolint:errcheck // it cannot be committed
		l.eventually("the vote is logged", 100*time.Millisecond, func() bool { return lead.Last() > before })
		if acknowledges(lead, 250*time.Millisecond) {
			t.Error("a write was acknowledged that two of four voters have")
		}
		if quorum := quorumFollowerOf(all, lead); quorum.machine.get("k") == "v" || quorum.Last() < lead.Last() {
			t.Error("the write was applied by the one that has it, or nobody has")
		}
		if lead.Leads() == 0 {
			t.Error("the leader has gone: nothing was tried")
		}
	})
}

// TestFastPathEndsWithTheTerm: it was cut off, has not noticed yet that others have
// elected another, and can reach them again. What reaches it first is left to chance.
func TestFastPathEndsWithTheTerm(t *testing.T) {
	for range 5 {
		bubble(t, replacedLeader)
	}
}

func replacedLeader(t *testing.T, l *lab) {
	var all []*replica
	for _, n := range abc {
		all = append(all, l.open(n, 1, ids(abc...), func(o *group.Options) {
			if n == "a" {
				o.Timings = group.Timings{Heartbeat: 3 * time.Second, Lease: 300 * time.Millisecond, VoteLease: 450 * time.Millisecond}
			}
		}))
	}
	old := all[0]
	l.eventually("the patient one leads", 10*time.Second, func() bool {
		_ = l.leader(all).TransferLeadership(within(t, time.Second), old.id)
		return old.Readable()
	})
	l.expressed(old)
	time.Sleep(100 * time.Millisecond) // the lazy follower has all
	l.sim.Partition([]string{old.node}, nodesOf(all[1:]))
	l.leader(all[1:])
	if old.Leads() == 0 {
		t.Fatal("it has noticed: nothing was tried")
	}
	quorum := quorumFollowerOf(all, old)
	l.sim.Heal(old.node, quorum.node)
	l.sim.Heal(quorum.node, old.node)
	if acknowledges(old, 100*time.Millisecond) {
		t.Error("a write was acknowledged that the new leader does not have")
	}
}

// TestCloseWhileFastPathHoldsReplication: Raft's word that leadership was lost may come before its
// state says so, and counts for nothing then. The fast path must not keep Raft from ending. (In
// real time: a lock is held meanwhile, for which a bubble's clock stands still.)
func TestCloseWhileFastPathHoldsReplication(t *testing.T) {
	suite.Extended(t)
	t.Parallel()
	l := newLab(t, sim.Options{Seed: 1})
	l.timings = group.Timings{Commit: 10 * time.Millisecond}
	lead := l.leader(l.found(abc...))
	time.Sleep(time.Second) // heartbeats are answered, and Raft repeats its commit index to quorum followers
	ended := make(chan error, 1)
	go func() { ended <- lead.ShutDownUnheard() }()
	select {
	case err := <-ended:
		if err != nil {
			t.Error(err)
		}
	case <-time.After(time.Minute):
		t.Fatal("Raft does not end") // nor would the lab
	}
	l.close()
}
