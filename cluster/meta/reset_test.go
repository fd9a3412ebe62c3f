package meta

import (
	"testing"
	"time"
)

func TestResetNeedsExpiredLeasesInEveryQuorum(t *testing.T) {
	for name, x := range map[string]struct {
		roles                    []Role
		leased, expired, renewed string // node IDs
		want                     bool
	}{
		"the only replica expired":       {[]Role{Voter}, "a", "a", "", true},
		"it renewed in the meantime":     {[]Role{Voter}, "a", "a", "a", false},
		"its policy is wait":             {[]Role{Voter}, "", "a", "", false},
		"a minority expired":             {[]Role{Voter, Voter, Voter}, "abc", "a", "", false},
		"a majority expired":             {[]Role{Voter, Voter, Voter}, "abc", "ab", "", true},
		"the survivor's policy is wait":  {[]Role{Voter, Voter, Voter}, "ab", "ab", "", false},
		"the survivor may vote alone":    {[]Role{Expelling, Voter}, "ab", "a", "", false},
		"a promotion may be in progress": {[]Role{Voter, Voter, Promoting}, "abc", "a", "", false},
	} {
		s := stateWithRoles(len(x.roles), x.roles...)
		renew := func(ids string) {
			for _, id := range ids {
				var err error
				if s, err = Apply(s, Command{Kind: RenewLease, ID: string(id), Generation: 1, Period: time.Minute}); err != nil {
					t.Fatal(err)
				}
			}
		}
		renew(x.leased)
		reset := Command{Kind: Reset, Epoch: 1, Table: [][]NodeID{{"d"}}, Expired: map[NodeID]uint64{}}
		for _, id := range x.expired {
			reset.Expired[string(id)] = s.Nodes[string(id)].Lease.Renewal
		}
		renew(x.renewed)
		next, err := Apply(s, reset)
		if (err == nil) != x.want || next.WasReset(1) != x.want || (next.Partitions[0].Epoch == 2) != x.want {
			t.Errorf("%s: error %v, partition %+v", name, err, next.Partitions[0])
		}
	}
}

func TestResetIsValidOnlyInTheTermThatPlannedIt(t *testing.T) {
	s := stateWithRoles(1, Voter)
	batch := &Command{Kind: Many, Term: 4, Batch: []Command{{Kind: Assign}, {Kind: Reset}}}
	if err := s.CheckTerm(batch, 5); err != nil {
		t.Errorf("before leases can be extended: %v", err)
	}
	s.Feature = FeatureRelease7
	if err := s.CheckTerm(batch, 4); err != nil {
		t.Errorf("in its own term: %v", err)
	}
	if s.CheckTerm(batch, 5) == nil {
		t.Error("the reset was accepted in a later term")
	}
	if err := s.CheckTerm(&Command{Kind: Assign}, 5); err != nil {
		t.Errorf("another command: %v", err)
	}
}
