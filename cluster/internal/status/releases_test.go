package status

import (
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster/meta"
)

func TestStatusNamesNodesOnOlderReleases(t *testing.T) {
	member := func(id meta.NodeID, release string, protocol uint32) meta.Node {
		return meta.Node{ID: id, Release: release, Version: protocol, State: meta.Active}
	}
	removed := func(n meta.Node) meta.Node {
		n.State = meta.Removed
		return n
	}
	for _, tc := range []struct {
		name  string
		nodes []meta.Node
		want  string
	}{
		{"one release", []meta.Node{member("a", "0.4.0", 9), member("b", "0.4.0", 9)}, ""},
		{
			"several releases",
			[]meta.Node{member("a", "0.8.0", 13), member("b", "0.9.0", 14), member("c", "0.8.1", 13)},
			"these nodes run an older version than 0.9.0: a (0.8.0), c (0.8.1)",
		},
		{
			"same protocol",
			[]meta.Node{member("a", "0.4.10", 9), member("b", "0.4.9", 9)},
			"these nodes run an older version than 0.4.10: b (0.4.9)",
		},
		{
			"removed nodes",
			[]meta.Node{member("a", "0.4.0", 9), removed(member("b", "0.1.0", 8)), removed(member("c", "0.5.0", 10))},
			"",
		},
	} {
		g := &View{out: &Status{}}
		for _, n := range tc.nodes {
			g.out.Nodes = append(g.out.Nodes, NodeStatus{ID: n.ID, State: n.State.String(), Release: n.Release})
		}
		g.noteReleases()
		if got := strings.Join(g.out.Notes, "\n"); got != tc.want {
			t.Errorf("%s: got %q, want %q", tc.name, got, tc.want)
		}
	}
}
