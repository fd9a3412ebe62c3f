package group_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/group"
)

// TestAHandOverThatFailsLeavesNothingBehind orders leadership to a replica that is
// cut off, again and again, loses leadership meanwhile and gets it back: the
// replica must serve again.
func TestAHandOverThatFailsLeavesNothingBehind(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		l.patience = 6 * time.Second
		all := l.found(abc...)
		lead := l.leader(all)
		rest := others(all, lead)
		for _, r := range rest {
			r.SetCandidacy(group.Never)
		}
		for range 8 {
			to := rest[0]
			l.must(all, op{Kind: "set", Key: "k", Value: "before"})
			l.sim.Cut(lead.node, to.node)
			l.must(all, op{Kind: "set", Key: "k", Value: "behind it"})
			time.Sleep(7 * time.Second) // Raft has left its pipeline and waits for an answer
			for _, patience := range []time.Duration{1050 * time.Millisecond, 1050 * time.Millisecond, 50 * time.Millisecond} {
				if err := lead.TransferLeadership(within(t, patience), to.id); !errors.Is(err, group.ErrTransfer) {
					t.Fatalf("handed over to one that is cut off: %v", err)
				}
				time.Sleep(10 * time.Millisecond)
			}
			l.sim.Cut(rest[1].node, lead.node)
			l.eventually("leadership is lost", 3*time.Second, func() bool { return !lead.Readable() })
			l.sim.HealAll()
			l.eventually("the replica leads again", 10*time.Second, lead.Readable)
			time.Sleep(3 * time.Second)
		}
		l.must(all, op{Kind: "set", Key: "k", Value: "after"})
	})
}

// TestNoWriteWaitsForAHandOverToTheDead: who has just died is offered leadership like any
// other, and clients must not notice.
func TestNoWriteWaitsForAHandOverToTheDead(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		all := l.found(abc...)
		lead := l.leader(all)
		to := others(all, lead)[0]
		l.must(all, op{Kind: "set", Key: "k", Value: "before"})
		l.sim.Cut(lead.node, to.node)
		ended := make(chan error, 1)
		go func() { ended <- lead.TransferLeadership(context.Background(), to.id) }()
		longest, err := writesDuring(t, lead, ended)
		if !errors.Is(err, group.ErrTransfer) {
			t.Fatalf("handed over to one that is cut off: %v", err)
		}
		if longest > 100*time.Millisecond {
			t.Errorf("a write took %s", longest)
		}
	})
}

// writesDuring writes until a hand-over has ended, and returns how that did and how long the
// longest write took. None may fail.
func writesDuring(t *testing.T, lead *replica, ended chan error) (longest time.Duration, err error) {
	t.Helper()
	for {
		began := time.Now()
		if _, err := lead.do(op{Kind: "set", Key: "k", Value: "meanwhile"}); err != nil {
			t.Fatal(err)
		}
		longest = max(longest, time.Since(began))
		select {
		case err := <-ended:
			return longest, err
		default:
		}
	}
}

// TestWritesWaitForAHandOver: those that come while leadership is handed over are
// logged when it stays, and surely not when it goes.
func TestWritesWaitForAHandOver(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		all := l.found(abc...)
		lead := l.leader(all)
		to := others(all, lead)[0]
		l.must(all, op{Kind: "set", Key: "k", Value: "before"})
		ended := make(chan error, 1)
		handOver := func() { ended <- lead.TransferLeadership(context.Background(), to.id) }
		to.SetCandidacy(group.Never)
		go handOver()
		if _, err := writesDuring(t, lead, ended); !errors.Is(err, group.ErrTransfer) {
			t.Fatalf("handed over to one that may not lead: %v", err)
		}
		to.SetCandidacy(group.Always)
		go handOver()
		for lead.Readable() {
			_, err := lead.do(op{Kind: "set", Key: "k", Value: "late"})
			if err != nil && !errors.Is(err, group.ErrNotLeader) {
				t.Fatal(err)
			}
			time.Sleep(time.Millisecond)
		}
		if err := <-ended; err != nil {
			t.Fatal(err)
		}
	})
}

func TestLeasesReturnAfterARefusedHandOver(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		lead, _, target, _ := l.leased()
		target.SetCandidacy(group.LastResort)
		if err := lead.TransferLeadership(within(t, 5*time.Second), target.id); !errors.Is(err, group.ErrTransfer) {
			t.Fatalf("the hand-over ended with %v", err)
		}
		l.eventually("the leader's lease", time.Second, lead.LeaseHolds)
		l.awaitLease(lead, target)
	})
}

func TestLeaseReturnsInANewTermAfterAnUnansweredHandOver(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		all := l.found(abc...)
		lead := l.leader(all)
		silent, term := others(all, lead)[0], lead.Term()
		l.sim.Cut(lead.node, silent.node)

		if lead.OrderTakeOver(silent.id) == nil {
			t.Fatal("the hand-over succeeded")
		}
		l.eventually("a lease in the next term", 200*time.Millisecond, func() bool { return lead.Leads() == term+1 && lead.LeaseHolds() })
	})
}

func TestLeaseStaysOffAfterAnUnansweredHandOver(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		lead, refuser, silent, _ := l.leased()
		refuser.SetCandidacy(group.LastResort)
		l.sim.Cut(lead.node, silent.node)
		for _, to := range []*replica{silent, refuser} {
			if lead.SendTimeoutNow(to.id) == nil {
				t.Fatalf("%s accepted the order", to.id)
			}
		}
		if time.Sleep(time.Second); !lead.Readable() || lead.LeaseHolds() {
			t.Errorf("leads: %v, lease: %v; want a leader without a lease", lead.Readable(), lead.LeaseHolds())
		}
	})
}
