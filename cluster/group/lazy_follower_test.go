package group_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/group"
)

// stamped notes when entries are applied.
type stamped struct {
	group.Machine
	mu    sync.Mutex
	times map[time.Time]int
}

func (s *stamped) Apply(index, term uint64, data []byte) {
	s.mu.Lock()
	s.times[time.Now()]++
	s.mu.Unlock()
	s.Machine.Apply(index, term, data)
}

// moments is at how many moments entries were applied, since the last call.
func (s *stamped) moments() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := len(s.times)
	clear(s.times)
	return n
}

// foundStamped is found, with machines that note times.
func foundStamped(l *lab, nodes ...string) (all []*replica, stamps map[*replica]*stamped) {
	stamps = map[*replica]*stamped{}
	for _, n := range nodes {
		s := &stamped{times: map[time.Time]int{}}
		r := l.open(n, 1, ids(nodes...), func(o *group.Options) { s.Machine, o.Machine = o.Machine, s })
		stamps[r] = s
		all = append(all, r)
	}
	return all, stamps
}

// writes makes n writes, a millisecond apart. It returns how long each took, and how many of
// them a replica had when they were answered: of all replicas, if all are given, a majority.
func writes(t *testing.T, lead *replica, n int, others ...*replica) (took []time.Duration, had map[*replica]int) {
	t.Helper()
	had = map[*replica]int{}
	for i := range n {
		began := time.Now()
		if _, err := lead.do(op{Kind: "set", Key: "k", Value: fmt.Sprint(i)}); err != nil {
			t.Fatal(err)
		}
		took = append(took, time.Since(began))
		have := 0
		for _, r := range others {
			if r.Last() == lead.Last() {
				had[r]++
				have++
			}
		}
		if len(others) > 1 && have <= len(others)/2 {
			t.Errorf("a write was acknowledged that %d of %d replicas have", have, len(others))
		}
		time.Sleep(time.Millisecond)
	}
	return took, had
}

// quorumFollowerOf is who follows by name: the one that gets the leader's entries at once.
func quorumFollowerOf(all []*replica, lead *replica) *replica {
	return all[(slices.Index(all, lead)+1)%len(all)]
}

func TestLazyFollowerGetsEntriesInBatches(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		all, stamps := foundStamped(l, abc...)
		lead := l.leader(all)
		writes(t, lead, 500) // heartbeats are answered meanwhile
		for _, s := range stamps {
			s.moments()
		}
		_, had := writes(t, lead, 200, all...)
		time.Sleep(300 * time.Millisecond) // the last commit index goes with a heartbeat
		quorum := quorumFollowerOf(all, lead)
		for _, r := range others(all, lead) {
			switch {
			case r == quorum && had[r] < 190: // the lazy follower may answer first when its turn comes
				t.Errorf("the quorum follower had %d of 200 entries when they were acknowledged", had[r])
			case r != quorum && had[r] > 70:
				t.Errorf("the lazy follower had %d of 200 entries when they were acknowledged", had[r])
			}
			if n := stamps[r].moments(); n > 70 {
				t.Errorf("%s applied 200 entries at %d moments", r.id, n)
			}
			if got, want := r.machine.get("k"), lead.machine.get("k"); got != want {
				t.Errorf("%s has %s, the leader %s", r.id, got, want)
			}
		}
	})
}

func TestFollowersApplySmallEntriesPromptlyAfterALargeOne(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		var all []*replica
		for _, n := range abc {
			all = append(all, l.open(n, 1, ids(abc...), func(o *group.Options) { o.Budget.AddGroups(3) }))
		}
		lead := l.leader(all)
		writes(t, lead, 500)
		began := time.Now()
		for range 40 {
			if _, err := lead.do(op{Kind: "set", Key: "large", Value: strings.Repeat("x", 40<<10)}); err != nil {
				t.Fatal(err)
			}
			writes(t, lead, 4)
			for _, r := range others(all, lead) { // a batch that was already waiting takes up to 35 ms
				if behind := lead.Applied() - r.Applied(); behind > 1 && time.Since(began) > 40*time.Millisecond {
					t.Fatalf("after %v, %s is %d entries behind", time.Since(began), r.id, behind)
				}
			}
		}
	})
}

func TestSolePartitionBatchesLargeValues(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		all, stamps := foundStamped(l, abc...)
		lead := l.leader(all)
		writes(t, lead, 500)
		for _, s := range stamps {
			s.moments()
		}

		for range 40 {
			if _, err := lead.do(op{Kind: "set", Key: "large", Value: strings.Repeat("x", 40<<10)}); err != nil {
				t.Fatal(err)
			}
			writes(t, lead, 4)
		}
		time.Sleep(300 * time.Millisecond)

		for _, r := range others(all, lead) {
			if n := stamps[r].moments(); n > 70 || r.Applied() != lead.Applied() {
				t.Errorf("%s applied 200 entries at %d moments, up to %d of %d", r.id, n, r.Applied(), lead.Applied())
			}
		}
	})
}

func TestLazyFollowerReplacesASilentQuorumFollower(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		all := l.found(abc...)
		lead := l.leader(all)
		writes(t, lead, 500)
		quorum := quorumFollowerOf(all, lead)
		lazy := others(others(all, lead), quorum)[0]
		l.sim.Pause(quorum.node) // it says nothing, and its connections stand
		took, had := writes(t, lead, 200, lazy)
		late := 0
		for _, d := range took {
			if d > 20*time.Millisecond {
				t.Errorf("a write took %s", d)
			}
			if d > time.Millisecond {
				late++
			}
		}
		if late > 20 {
			t.Errorf("%d of 200 writes waited for the lazy follower", late)
		}
		if had[lazy] < 150 {
			t.Errorf("the lazy follower had %d of 200 entries when they were acknowledged", had[lazy])
		}
	})
}
