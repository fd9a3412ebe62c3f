package cli

import (
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster"
)

func TestStatusShowsToleranceCapacityAndBlockedMoves(t *testing.T) {
	for reply, want := range map[string]string{
		`{"tolerance": {"why": "x"}}`:                                 "tolerates no node failure right now, because x\n",
		`{"tolerance": {"node_failures": 2}}`:                         "tolerates 2 node failures",
		`{"capacity": {"bytes": 30, "limited_by": ["a"]}}`:            "about 30 B of data, limited by the memory of node a\n",
		`{"capacity": {"limited_by": ["a", "b"]}}`:                    "node a and 1 more",
		`{"capacity": {"limited_by": ["a", "b"]}, "nodes": [{}, {}]}`: "all nodes equally",
		`{"moves": [{"to": "a"}, {"to": "b", "leader": "c"}, {"to": "a", "leader": "c"}], "nodes": [{"id": "a", "answers": true}, {"id": "b"}]}`: "1 replicas are being moved",
	} {
		var out strings.Builder
		if _, err := writeStatus(&out, []byte(reply), style{}); err != nil || !strings.Contains(out.String(), want) {
			t.Errorf("%s: error %v, want %q in:\n%s", reply, err, want, &out)
		}
	}
}

func TestDoctorWarnsIfNoFailureIsTolerated(t *testing.T) {
	for failures, want := range [][]string{{"warning: the cluster tolerates no node failure right now, because x | y"}, nil} {
		d := &diagnosis{}
		d.cluster(&cluster.Status{Copies: 2, Nodes: make([]cluster.NodeStatus, 3), Tolerance: &cluster.Tolerance{Failures: failures, Why: "x", Remedy: "y"}}, nil)
		d.expect(t, want...)
	}
}
