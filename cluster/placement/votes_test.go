package placement

import (
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
)

// TestANewcomersVoteMakesTheMetaGroupNoWeaker: while a voter does not answer, another gets
// a vote only if the silent one loses its own right after; else the loss of either of the
// newcomer and the two that are left would end the group.
func TestANewcomersVoteMakesTheMetaGroupNoWeaker(t *testing.T) {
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
	removed := candidate{id: "g", expired: true, voter: true, caughtUp: true}
	lost := candidate{id: "h", voter: true}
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
		pl, what := votePlanner{state: meta.New(), all: x.all, patience: time.Minute, silentAfter: 8 * time.Second}, ""
		if step, ok := pl.next(); ok {
			what = step.String()
		}
		if what != x.want {
			t.Errorf("%s: %q, want %q", x.name, what, x.want)
		}
	}
}

func TestVotesWanted(t *testing.T) {
	for _, x := range []struct{ members, heard, want int }{
		{1, 1, 1}, {2, 2, 1}, {3, 3, 3}, {3, 2, 3}, {4, 2, 3}, {5, 5, 5}, {5, 3, 3}, {7, 5, 5}, {7, 4, 3},
	} {
		if got := votesFor(x.members, x.heard); got != x.want {
			t.Errorf("%d of %d members heard: %d votes, want %d", x.heard, x.members, got, x.want)
		}
	}
}

func TestVotesStaySpreadWhileZonesGrow(t *testing.T) {
	for _, zones := range []string{"abcaabbcc", "aaaaabbcc"} {
		f := newFleet(t, 16, 2, zones[:3], 9000)
		for _, zone := range zones[3:] {
			f.start("", string(zone), 9000)
			f.settle() // fails if one of three zones has a majority
		}
	}
}
