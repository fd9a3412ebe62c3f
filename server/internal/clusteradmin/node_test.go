package clusteradmin

import (
	"errors"
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
)

func TestRecoveryEventNamesTheNodesThatWereGivenUp(t *testing.T) {
	state := func(removed string) *meta.State {
		s := &meta.State{Nodes: map[meta.NodeID]*meta.Node{"a": {State: meta.Active}, "b": {State: meta.Active}}}
		for id := range strings.FieldsSeq(removed) {
			s.Nodes[meta.NodeID(id)].State = meta.Removed
		}
		return s
	}
	for name, tc := range map[string]struct {
		before, after string
		outcome       error
		want          string
	}{
		"success":         {after: "a b", want: "a b"},
		"not applied yet": {want: "a b"},
		"repeated":        {before: "a b", after: "a b"},
		"refused":         {outcome: meta.ErrNoNode},
		"failed halfway":  {after: "a", outcome: errors.New("stopped"), want: "a"},
		"timed out":       {before: "a", after: "a", outcome: cluster.ErrUnknown, want: "b"},
	} {
		gone := givenUp([]cluster.NodeID{"a", "b"}, state(tc.before), state(tc.after), tc.outcome)
		if got := strings.Join(gone, " "); got != tc.want {
			t.Errorf("%s: the event names %q, want %q", name, got, tc.want)
		}
	}
}
