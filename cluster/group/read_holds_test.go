package group_test

import (
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/group"
)

func grant(lead, to *replica) (group.ReadLease, bool) {
	return lead.GrantReadLease(to.node, to.Term(), func() bool { return true })
}

// leased starts a group, and has the leader grant a lease to the follower that no majority needs.
func (l *lab) leased() (lead, other, holder *replica, lease group.ReadLease) {
	l.t.Helper()
	all := l.found(abc...)
	lead = l.leader(all)
	l.expressed(lead)
	other = quorumFollowerOf(all, lead)
	holder = others(others(all, lead), other)[0]
	return lead, other, holder, l.awaitLease(lead, holder)
}

func (l *lab) awaitLease(lead, holder *replica) (lease group.ReadLease) {
	l.t.Helper()
	l.eventually("a read lease", 5*time.Second, func() (ok bool) {
		lease, ok = grant(lead, holder)
		return ok && lease.Duration == 150*time.Millisecond
	})
	return lease
}

func TestWritesReachALeaseHolderBeforeTheyAreApplied(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		lead, _, holder, first := l.leased()
		for i := range 400 {
			lease, ok := grant(lead, holder)
			if !ok || lease.Start != first.Start || l.now()+lease.Hold() > lead.LeaseUntil() {
				t.Fatalf("renewal %d: %+v, %v; the first lease was %+v, and the leader's lasts %s", i, lease, ok, first, lead.LeaseUntil()-l.now())
			}
			began := l.now()
			if _, err := lead.do(op{Kind: "set", Key: "k"}); err != nil {
				t.Fatal(err)
			}
			if holder.stored.Load() < lead.Applied() {
				t.Fatalf("entry %d was applied, but the holder has only %d", lead.Applied(), holder.stored.Load())
			}
			if took := l.now() - began; took > 2*time.Millisecond {
				t.Fatalf("write %d took %s, so it waited for a batch", i, took)
			}
		}
	})
}

func TestLeaseHolderAppliesALargeEntryPromptly(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		lead, _, holder, _ := l.leased()
		for i := range 3 {
			grant(lead, holder)
			if _, err := lead.do(op{Kind: "set", Key: strings.Repeat("k", 256<<10)}); err != nil {
				t.Fatal(err)
			}
			if time.Sleep(5 * time.Millisecond); holder.Applied() != lead.Applied() {
				t.Fatalf("write %d: the holder has applied %d of %d entries", i, holder.Applied(), lead.Applied())
			}
		}
	})
}

func TestASilentHolderDelaysWritesOnce(t *testing.T) {
	t.Run("lazy follower", func(t *testing.T) {
		bubble(t, func(t *testing.T, l *lab) {
			lead, other, holder, lease := l.leased()
			silenceHolder(t, l, lead, other, holder, lease)
		})
	})
	// The write is committed late, when the lazy follower has received it.
	t.Run("quorum follower", func(t *testing.T) {
		bubble(t, func(t *testing.T, l *lab) {
			all := l.found(abc...)
			lead := l.leader(all)
			l.expressed(lead)
			holder := quorumFollowerOf(all, lead)
			writes(t, lead, 3) // the lazy follower now waits for its next batch
			silenceHolder(t, l, lead, others(others(all, lead), holder)[0], holder, l.awaitLease(lead, holder))
		})
	})
}

func silenceHolder(t *testing.T, l *lab, lead, other, holder *replica, lease group.ReadLease) {
	l.sim.Pause(holder.node)
	began, applied, ended := l.now(), lead.Applied(), make(chan error, 1)
	go func() {
		_, err := lead.do(op{Kind: "set", Key: "k", Value: "new"})
		ended <- err
	}()
	for len(ended) == 0 {
		if l.now()-began < lease.Hold() && max(lead.Applied(), other.Applied()) > applied {
			t.Fatalf("the write was applied %s into a hold of %s", l.now()-began, lease.Hold())
		}
		grant(lead, holder) // as if only its disk hung
		lead.Announce()
		time.Sleep(time.Millisecond)
	}
	if err, took := <-ended, l.now()-began; err != nil || took > 200*time.Millisecond {
		t.Fatalf("the write ended with %v after %s", err, took)
	}
	l.sim.Resume(holder.node)
	for resumed := l.now(); l.now()-resumed < 1900*time.Millisecond; time.Sleep(50 * time.Millisecond) {
		if _, ok := grant(lead, holder); ok || !acknowledges(lead, 2*time.Millisecond) {
			t.Fatalf("%s later: lease %v; want none, and prompt writes", l.now()-resumed, ok)
		}
	}
	l.eventually("a new lease", time.Second, func() (ok bool) {
		lease, ok = grant(lead, holder)
		return ok
	})
	if lease.Start != lead.Last() {
		t.Errorf("the new lease starts at %d, but the log ends at %d", lease.Start, lead.Last())
	}
}

// While the fast path is off, acknowledgements take the library's route.
func TestHoldersAcknowledgeWithoutTheFastPath(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		lead, _, holder, _ := l.leased()
		lead.StopFastPath()
		for range 3 {
			began := l.now()
			if _, err := lead.do(op{Kind: "set", Key: "k", Value: strings.Repeat("v", 1<<16)}); err != nil || l.now()-began > 20*time.Millisecond {
				t.Fatalf("the write ended with %v after %s", err, l.now()-began)
			}
			if holder.stored.Load() < lead.Applied() {
				t.Fatal("the write was applied before the holder had it")
			}
		}
	})
}

func TestReadLeasesEndBeforeTheLeaderCanChange(t *testing.T) {
	for name, change := range map[string]func(t *testing.T, lead, other *replica) error{
		"transfer": func(t *testing.T, lead, other *replica) error {
			return lead.TransferLeadership(within(t, time.Second), other.id)
		},
		"membership": func(t *testing.T, lead, other *replica) error {
			_, err := lead.Remove(within(t, time.Second), other.id, 0)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, l *lab) {
				lead, other, holder, lease := l.leased()
				if lead.MayVoteForItself() {
					t.Error("the leader may vote while its lease is held")
				}
				began, term, last, ended := l.now(), lead.Term(), lead.Last(), make(chan error, 1)
				go func() { ended <- change(t, lead, other) }()
				for time.Sleep(time.Millisecond); l.now()-began < lease.Hold(); time.Sleep(time.Millisecond) {
					if _, ok := grant(lead, holder); ok || other.Term() != term || lead.Last() != last {
						t.Fatalf("%s into the hold: renewed %v, term %d (was %d), index %d (was %d)", l.now()-began, ok, other.Term(), term, lead.Last(), last)
					}
				}
				if err := <-ended; err != nil {
					t.Error(err)
				}
			})
		})
	}
}

func TestNoReadLeaseWithoutItsConditions(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		lead, other, holder, lease := l.leased()
		if _, ok := lead.GrantReadLease(holder.node, holder.Term()-1, nil); ok {
			t.Error("granted to a follower in another term")
		}
		if _, ok := lead.GrantReadLease(other.node, other.Term(), func() bool { return false }); ok {
			t.Error("granted although the caller refused a new hold")
		}
		l.avoided.Store(holder.id)
		if _, ok := grant(lead, holder); ok {
			t.Error("granted to an unhealthy follower")
		}
		l.avoided.Store(group.ServerID(""))
		l.sim.Partition([]string{lead.node}, []string{other.node, holder.node})
		time.Sleep(lead.LeaseUntil() - l.now())
		if lease, ok := grant(lead, holder); ok {
			t.Errorf("granted %+v after the leader's lease", lease)
		}
		if time.Sleep(lease.Hold()); lead.HasReadLeases() {
			t.Error("a hold outlasts the leader's lease")
		}
	})
}

func TestAnnounceToReachesOnlyALeaseHolder(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		lead, other, holder, _ := l.leased()
		informed := 0 // a heartbeat may inform any follower
		for i := range 10 {
			grant(lead, holder)
			if _, err := lead.do(op{Kind: "set", Key: "k"}); err != nil {
				t.Fatal(err)
			}
			lead.AnnounceTo(holder.node)
			lead.AnnounceTo(other.node)
			other.AnnounceTo(holder.node)
			if time.Sleep(2 * time.Millisecond); holder.Applied() != lead.Applied() {
				t.Fatalf("write %d: the holder has applied %d of %d entries", i, holder.Applied(), lead.Applied())
			}
			if other.Applied() == lead.Applied() {
				informed++
			}
		}
		if informed > 2 {
			t.Errorf("the follower without a lease learned of %d commits", informed)
		}
	})
}
