package cluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/test/suite"
)

// TestANewcomersVoteMakesTheMetaGroupNoWeaker: while a voter does not answer, another gets
// a vote only if the silent one loses its own right after; else the loss of either of the
// newcomer and the two that are left would end the group.
func TestANewcomersVoteMakesTheMetaGroupNoWeaker(t *testing.T) {
	n := &Node{options: Options{DeadAfter: time.Minute, Heartbeat: 500 * time.Millisecond}}
	n.metadata = newMetadata(n)
	c := newController(n)
	a := candidate{id: "a", member: true, voter: true, fit: true, itself: true}
	dead := func(d time.Duration) candidate {
		return candidate{id: "b", member: true, voter: true, silence: d}
	}
	third := candidate{id: "c", member: true, voter: true, fit: true}
	learner := candidate{id: "d", member: true, fit: true}
	voter := learner
	voter.voter = true
	gone := candidate{id: "e", member: true, silence: 2 * time.Minute}
	young := candidate{id: "e", member: true, silence: time.Second}
	drained := candidate{id: "f", member: true, caughtUp: true}
	drainedLeader := candidate{id: "a", member: true, voter: true, caughtUp: true, itself: true}
	removed := candidate{id: "g", voter: true, caughtUp: true}
	lost := candidate{id: "h", voter: true}
	c.conflicts = map[string]time.Time{"g": {}}
	for _, x := range []struct {
		name string
		all  []candidate
		want string
	}{
		{"not yet", []candidate{a, dead(20 * time.Second), third, learner}, ""},
		{"instead of one that is silent for long", []candidate{a, dead(2 * time.Minute), third, learner}, "promote d"},
		{"which then goes", []candidate{a, dead(2 * time.Minute), third, voter}, "demote b"},
		{"whatever is heard of it", []candidate{a, dead(20 * time.Second), third, voter}, "demote b"},
		{"though five are wanted", []candidate{a, dead(20 * time.Second), third, voter, young}, "demote b"},
		{"a group that grows", []candidate{a, third, learner}, "promote d"},
		{"members that are gone count for nothing", []candidate{a, third, voter, gone, dead(2 * time.Minute)}, "demote b"},
		{"a drained member fills a missing vote", []candidate{a, third, drained}, "promote f"},
		{"but an active one is preferred", []candidate{a, third, drained, learner}, "promote d"},
		{"a drained sole voter gets a successor", []candidate{drainedLeader, learner}, "promote d"},
		{"a removed voter stays while the majority needs it", []candidate{removed, a, third, lost, dead(time.Second)}, "demote h"},
		{"at rest", []candidate{a, third, voter, gone}, ""},
	} {
		if _, what := c.metaStep(x.all, c.votesWanted(x.all)); what != x.want {
			t.Errorf("%s: %q, want %q", x.name, what, x.want)
		}
	}
}

func TestVotesWanted(t *testing.T) {
	for _, x := range []struct{ members, heard, want int }{
		{1, 1, 1}, {2, 2, 1}, {3, 3, 3}, {3, 2, 3}, {4, 2, 3}, {5, 5, 5}, {5, 3, 3}, {7, 5, 5}, {7, 4, 3},
	} {
		if got := votesWanted(x.members, x.heard); got != x.want {
			t.Errorf("%d of %d members heard: %d votes, want %d", x.heard, x.members, got, x.want)
		}
	}
}

func TestASilentFollowerHasNoContactInThisTerm(t *testing.T) {
	const heartbeat = 500 * time.Millisecond
	for since, want := range map[time.Duration]bool{-1: false, 0: true, heartbeat: true, 2 * heartbeat: false} {
		if heardLately(since, heartbeat) != want {
			t.Errorf("%v since the last answer: heard is %v", since, !want)
		}
	}
}

// TestARemovedNodeThatAsksAgainLeavesTheMetaGroupAlone: its process still runs, and applies
// for membership all the time. Each change of the group's members costs an entry or two.
func TestARemovedNodeThatAsksAgainLeavesTheMetaGroupAlone(t *testing.T) {
	suite.Long(t)
	virtual(t, func(t *testing.T) {
		all := trio(t, fast(Options{DeadAfter: time.Minute}))
		d := start(t, fast(Options{NodeID: "d", Dir: t.TempDir(), Join: []string{all[0].Addr()}, DeadAfter: time.Minute}))
		eventually(t, 20*time.Second, "four nodes", formed(3, append(all, d)...))
		removed := make(chan error, 1)
		all[0].ProposeMeta(meta.Command{Kind: meta.Remove, ID: "d"}, func(err error) { removed <- err })
		if err := <-removed; err != nil {
			t.Fatal(err)
		}
		config := func() group.Configuration { return all[0].metadata.group.Load().Configuration() }
		eventually(t, 2*time.Minute, "three members of the meta group", func() string {
			if n := len(config().Servers); n != 3 || all[0].Meta().Nodes["d"] != nil {
				return fmt.Sprint(n, " members")
			}
			return ""
		})
		before := config().Index
		time.Sleep(time.Minute)
		if now := config().Index; now != before {
			t.Errorf("the members of the meta group changed in entry %d, and before in %d", now, before)
		}
	})
}
