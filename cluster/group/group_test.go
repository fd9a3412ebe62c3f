package group_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/cluster/group"
)

var abc = []string{"a", "b", "c"}

// bubble runs a test in virtual time on a network with a small delay.
func bubble(t *testing.T, f func(t *testing.T, l *lab)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, sim.Options{Seed: 1, MinDelay: 100 * time.Microsecond, MaxDelay: 300 * time.Microsecond})
		defer l.close()
		f(t, l)
		for _, r := range l.all {
			r.machine.check(t)
		}
	})
}

func within(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	t.Cleanup(cancel)
	return ctx
}

func TestThreeReplicasAgree(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		all := l.found(abc...)
		lead := l.leader(all)
		for i := range 50 {
			if _, err := lead.do(op{Kind: "add", Key: "k", Value: fmt.Sprint(i, ",")}); err != nil {
				t.Fatal(err)
			}
		}
		want := lead.machine.get("k")
		if strings.Count(want, ",") != 50 {
			t.Fatalf("the leader has %q", want)
		}
		for _, r := range all {
			l.eventually("the followers know", time.Second, func() bool { return r.machine.get("k") == want })
		}
	})
}

func TestFollowersLearnAtOnceWhatIsAnnounced(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		all := l.found(abc...)
		lead := l.leader(all)
		for i := range 20 {
			time.Sleep(time.Second) // the followers have what was committed before
			want := fmt.Sprint(i)
			if _, err := lead.do(op{Kind: "set", Key: "k", Value: want}); err != nil {
				t.Fatal(err)
			}
			lead.Announce()
			time.Sleep(5 * time.Millisecond) // the next heartbeat comes 50 ms after the last at the soonest
			for _, r := range all {
				if got := r.machine.get("k"); got != want {
					t.Errorf("%s has %q, want %q", r.id, got, want)
				}
			}
		}
	})
}

func TestAFollowerRefuses(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		all := l.found(abc...)
		lead := l.leader(all)
		follower := others(all, lead)[0]
		if _, err := follower.do(op{Kind: "set", Key: "k"}); !errors.Is(err, group.ErrNotLeader) {
			t.Fatalf("a follower's proposal ends with %v", err)
		}
		if follower.Readable() || follower.LeaseHolds() {
			t.Fatal("a follower may be read")
		}
		if err := follower.TransferLeadership(within(t, time.Second), ""); !errors.Is(err, group.ErrNotLeader) {
			t.Fatal(err)
		}
		l.eventually("the follower knows its leader", time.Second, func() bool {
			id, term := follower.Leader()
			return id == lead.id && term == lead.Term()
		})
	})
}

func TestALeaderThatDiesIsReplacedSoon(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		all := l.found(abc...)
		lead := l.leader(all)
		l.must(all, op{Kind: "set", Key: "k", Value: "v"})
		lead.kill()
		dead := time.Now()
		rest := others(all, lead)
		next := l.leader(rest)
		if gap := time.Since(dead); gap > 2500*time.Millisecond {
			t.Errorf("nobody led for %s", gap)
		}
		if v, err := next.read("k", false); err != nil || v != "v" {
			t.Fatalf("the new leader has %q, %v", v, err)
		}
	})
}

func TestALeaseIsHeldWithoutLoad(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		all := l.found(abc...)
		lead := l.leader(all)
		time.Sleep(time.Second)
		held := 0
		for range 1000 {
			time.Sleep(3 * time.Millisecond)
			if lead.LeaseHolds() {
				held++
			}
		}
		if held < 995 {
			t.Errorf("the lease held %d times in 1000", held)
		}
	})
}

// TestNoLeaseOverlapsAnotherLeader cuts leaders off, pauses them, and looks each
// millisecond whether an old lease holds when somebody else leads.
func TestNoLeaseOverlapsAnotherLeader(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		all := l.found(abc...)
		for round := range 8 {
			lead := l.leader(all)
			term := lead.Term()
			switch round % 3 {
			case 0:
				l.sim.Pause(lead.node)
			case 1:
				l.sim.Partition([]string{lead.node}, nodesOf(others(all, lead)))
			case 2: // its words arrive nowhere, but it hears
				for _, o := range others(all, lead) {
					l.sim.Cut(lead.node, o.node)
				}
			}
			for range 3000 {
				time.Sleep(time.Millisecond)
				for _, o := range others(all, lead) {
					if o.Leads() > term && lead.Leads() == term && lead.LeaseHolds() {
						t.Fatalf("round %d: %s leads in term %d while the lease of %s in %d holds", round, o.id, o.Leads(), lead.id, term)
					}
				}
			}
			next := l.leader(others(all, lead))
			if next.Term() <= term {
				t.Fatalf("round %d: no new leader", round)
			}
			l.must(others(all, lead), op{Kind: "set", Key: "k", Value: fmt.Sprint(round)})
			if v, err := lead.read("k", false); err == nil && v != fmt.Sprint(round) {
				t.Fatalf("round %d: the cut-off leader reads %q", round, v)
			}
			l.sim.Resume(lead.node)
			l.sim.HealAll()
			time.Sleep(time.Second)
		}
	})
}

func nodesOf(rs []*replica) []string {
	var names []string
	for _, r := range rs {
		names = append(names, r.node)
	}
	return names
}

func TestABarrierFailsWithoutAQuorum(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		all := l.found(abc...)
		lead := l.leader(all)
		if _, err := lead.read("k", true); err != nil {
			t.Fatal(err)
		}
		l.sim.Partition([]string{lead.node}, nodesOf(others(all, lead)))
		if _, err := lead.read("k", true); !errors.Is(err, group.ErrNotLeader) {
			t.Fatalf("a barrier of a lonely leader ends with %v", err)
		}
	})
}

func TestStrictNeverTrustsTheLease(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		var all []*replica
		for _, n := range abc {
			all = append(all, l.open(n, 1, ids(abc...), func(o *group.Options) { o.Strict = true }))
		}
		lead := l.leader(all)
		time.Sleep(time.Second)
		if lead.LeaseHolds() {
			t.Fatal("a strict group has a lease")
		}
		if _, err := lead.read("k", false); err != nil {
			t.Fatal(err)
		}
	})
}

func TestOneVoterNeedsNobody(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		all := l.found("a")
		lead := l.leader(all)
		if _, err := lead.do(op{Kind: "set", Key: "k", Value: "v"}); err != nil {
			t.Fatal(err)
		}
		if !lead.LeaseHolds() {
			t.Fatal("no lease")
		}
		if v, err := lead.read("k", true); err != nil || v != "v" {
			t.Fatal(v, err)
		}
	})
}

// TestTheRestartTrap restarts a follower empty at the same node while a write
// is only on it and on the leader, and then takes the leader away. The third,
// which lacks the write, must not win by the vote of the empty one.
func TestTheRestartTrap(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		all := l.found(abc...)
		lead := l.leader(all)
		l.must(all, op{Kind: "set", Key: "k", Value: "old"})
		time.Sleep(time.Second)
		rest := others(all, lead)
		trapped, behind := rest[0], rest[1]
		l.sim.Pause(behind.node)
		if _, err := lead.do(op{Kind: "set", Key: "k", Value: "new"}); err != nil {
			t.Fatal(err)
		}
		trapped.kill()
		again := l.open(trapped.node, 2, nil)
		l.sim.Pause(lead.node)
		l.sim.Resume(behind.node)
		for range 5000 {
			time.Sleep(time.Millisecond)
			if behind.Leads() != 0 || again.Leads() != 0 {
				t.Fatal("a leader without the acknowledged write was elected")
			}
		}
		l.sim.Resume(lead.node)
		next := l.leader(all[:])
		if v, err := next.read("k", true); err != nil || v != "new" {
			t.Fatalf("read %q, %v", v, err)
		}
		// The empty one comes in as what it is: a new replica.
		if _, err := next.Remove(within(t, 5*time.Second), trapped.id, 0); err != nil {
			t.Fatal(err)
		}
		l.join(next, again)
		l.eventually("it has the write", 2*time.Second, func() bool { return again.machine.get("k") == "new" })
	})
}

// join brings a replica in: learner, caught up, voter.
func (l *lab) join(lead, r *replica) {
	l.t.Helper()
	ctx := context.Background()
	step := func(what string, do func() error) {
		l.eventually(what, 30*time.Second, func() bool {
			err := do()
			if errors.Is(err, group.ErrNotLeader) { // a busy machine may have changed that
				lead = l.leader(l.all)
				return false
			}
			if err != nil && !errors.Is(err, group.ErrLagging) && !errors.Is(err, group.ErrChanged) {
				l.t.Fatal(err)
			}
			return err == nil
		})
	}
	step("the learner is added", func() error { _, err := lead.AddLearner(ctx, r.id, 0); return err })
	step("the learner is promoted", func() error { _, err := lead.Promote(ctx, r.id, 0); return err })
}

func TestStepsOfMembership(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		all := l.found(abc...)
		lead := l.leader(all)
		l.must(all, op{Kind: "set", Key: "k", Value: "v"})
		ctx := within(t, time.Minute)
		prev := lead.Configuration().Index
		d := l.open("d", 1, nil)
		index, err := lead.AddLearner(ctx, d.id, prev)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := lead.AddLearner(ctx, id("e", 1), prev); !errors.Is(err, group.ErrChanged) {
			t.Fatalf("a step for an old configuration ends with %v", err)
		}
		if _, err := lead.AddLearner(ctx, d.id, index); !errors.Is(err, group.ErrStep) {
			t.Fatalf("a second learner of that name: %v", err)
		}
		l.eventually("promoted", 10*time.Second, func() bool { _, err := lead.Promote(ctx, d.id, 0); return err == nil })
		if d.machine.get("k") != "v" {
			t.Fatal("the new voter lacks the state")
		}
		if _, err := lead.Remove(ctx, lead.id, 0); !errors.Is(err, group.ErrStep) {
			t.Fatalf("a leader removes itself: %v", err)
		}
		gone := others(all, lead)[0]
		if _, err := lead.Remove(ctx, gone.id, 0); err != nil {
			t.Fatal(err)
		}
		if c := lead.Configuration(); len(c.Servers) != 3 {
			t.Fatalf("configuration %v", c)
		}
		time.Sleep(time.Second)
		if !lead.LeaseHolds() {
			t.Fatal("no lease after the steps")
		}
		if gone.Readable() {
			t.Fatal("the removed one leads")
		}
	})
}

// TestAPromotionThatOnlyTheNewVoterHeardOf: its leader is lost, and the other voter takes
// it for a learner still. By the old configuration there is no majority any more, so the
// new voter must get the other's vote.
func TestAPromotionThatOnlyTheNewVoterHeardOf(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		all := l.found("a", "b")
		lead := l.leader(all)
		other := others(all, lead)[0]
		l.must(all, op{Kind: "set", Key: "k", Value: "old"})
		added := l.open("c", 1, nil)
		ctx := within(t, time.Minute)
		if _, err := lead.AddLearner(ctx, added.id, 0); err != nil {
			t.Fatal(err)
		}
		l.eventually("the learner has the state", 10*time.Second, func() bool { return added.machine.get("k") == "old" })
		time.Sleep(time.Second)
		l.sim.Partition([]string{other.node}, []string{lead.node, added.node})
		l.eventually("promoted", 10*time.Second, func() bool { _, err := lead.Promote(ctx, added.id, 0); return err == nil })
		if _, err := lead.do(op{Kind: "set", Key: "k", Value: "new"}); err != nil {
			t.Fatal(err)
		}
		lead.kill()
		l.sim.HealAll()
		next := l.leader([]*replica{other, added})
		if v, err := next.read("k", true); err != nil || v != "new" || next != added {
			t.Fatalf("%s reads %q, %v", next.id, v, err)
		}
	})
}

func TestLeadershipIsHandedOver(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		all := l.found(abc...)
		for range 5 {
			lead := l.leader(all)
			to := others(all, lead)[0]
			term := lead.Term()
			l.must(all, op{Kind: "set", Key: "k", Value: "v"})
			before := time.Now()
			if err := lead.TransferLeadership(within(t, 5*time.Second), to.id); err != nil {
				t.Fatal(err)
			}
			if lead.LeaseHoldsIn(term, l.now()) {
				t.Fatal("the lease holds after the hand-over")
			}
			l.eventually("the other leads", 2*time.Second, to.Readable)
			if took := time.Since(before); took > 200*time.Millisecond {
				t.Errorf("it took %s", took)
			}
			time.Sleep(time.Second)
		}
	})
}

// TestALossThatIsHeardLateEndsNoLaterTerm: the term is opened once, so what its leader
// knows of the others would be gone for good.
func TestALossThatIsHeardLateEndsNoLaterTerm(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		all := l.found(abc...)
		lead := l.leader(all)
		l.must(all, op{Kind: "set", Key: "k", Value: "v"})
		lead.HearOfLoss()
		time.Sleep(time.Second)
		if !lead.Readable() {
			t.Fatal("it leads no more")
		}
		if err := lead.TransferLeadership(within(t, 2*time.Second), ""); err != nil {
			t.Error(err)
		}
	})
}

func TestANonCandidateIsNeverElected(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		all := l.found(abc...)
		lead := l.leader(all)
		rest := others(all, lead)
		rest[0].SetCandidacy(group.Never)
		if err := lead.TransferLeadership(within(t, 5*time.Second), rest[0].id); !errors.Is(err, group.ErrTransfer) {
			t.Fatalf("handed over to one that may not: %v", err)
		}
		if _, err := lead.read("k", false); err != nil {
			t.Fatal(err)
		}
		lead.kill()
		if next := l.leader(rest); next != rest[1] {
			t.Fatal("the wrong one leads")
		}
	})
}

// TestALeavingNodeLeadsOnlyAsLastResort has a leader die that acknowledged a write with a replica
// on its way out, and no other: nobody else can be elected.
func TestALeavingNodeLeadsOnlyAsLastResort(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		all := l.found(abc...)
		lead := l.leader(all)
		rest := others(all, lead)
		rest[0].SetCandidacy(group.LastResort)
		l.must(all, op{Kind: "set", Key: "k", Value: "all have it"})
		time.Sleep(time.Second)
		l.sim.Cut(lead.node, rest[1].node)
		l.sim.Cut(rest[0].node, rest[1].node)
		if _, err := lead.do(op{Kind: "set", Key: "k", Value: "two have it"}); err != nil {
			t.Fatal(err)
		}
		lead.kill()
		l.sim.HealAll()
		l.eventually("who leaves leads", 10*time.Second, rest[0].Readable)
		if got, err := rest[0].read("k", false); err != nil || got != "two have it" {
			t.Fatalf("%v, %v", got, err)
		}
	})
}

// TestALeaseEndsWhileItsLeaderSleeps: the machine was stopped or suspended, and
// the first thing that runs again is a read.
func TestALeaseEndsWhileItsLeaderSleeps(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		var slept atomic.Int64
		var all []*replica
		for _, n := range abc {
			all = append(all, l.open(n, 1, ids(abc...), func(o *group.Options) {
				o.Now = func() time.Duration { return l.now() + time.Duration(slept.Load()) }
			}))
		}
		lead := l.leader(all)
		time.Sleep(time.Second)
		if !lead.LeaseHolds() {
			t.Fatal("no lease")
		}
		slept.Store(int64(300 * time.Millisecond))
		if lead.LeaseHolds() {
			t.Fatal("the lease outlived its length")
		}
	})
}

// TestAnOldOrderToTakeOverIsRefused sends TimeoutNow as a leader of the past
// would have, and as a program that knows no terms: neither starts an election.
func TestAnOldOrderToTakeOverIsRefused(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		all := l.found(abc...)
		lead := l.leader(all)
		time.Sleep(time.Second)
		term := lead.Term()
		follower := others(all, lead)[0]
		stranger := lead.bus.Transport(1, bus.ServerID(lead.node, "1", 1), 1)
		for _, behind := range []string{"", "\x00\x00\x00\x00\x00\x00\x00\x00\x00", "\x00\x00\x00\x00\x00\x00\x00\x00\x01"} {
			args := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: 3, ID: []byte(lead.id), Addr: []byte(string(lead.id) + behind)}}
			if err := stranger.TimeoutNow(raft.ServerID(follower.id), "", args, &raft.TimeoutNowResponse{}); err == nil {
				t.Errorf("an order that ends in %q was taken", behind)
			}
		}
		time.Sleep(2 * time.Second)
		if lead.Leads() != term {
			t.Fatal("the leader was deposed")
		}
	})
}
