package cli

import (
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster"
)

// Node a is declared lost, b is reachable, and c is not.
func TestLossesConsiderTheDisksOfAllMembers(t *testing.T) {
	s := &cluster.Status{Count: 1, Nodes: []cluster.NodeStatus{{ID: "a"}, {ID: "b", Answers: true}, {ID: "c"}}}
	const kept, recovers, waits, empty = "No keys will be lost", "Later writes may be lost", "are on c.", "restart EMPTY"
	for name, x := range map[string]struct {
		other  cluster.ReplicaStatus
		unread []string
		want   string
	}{
		"a second voter":          {cluster.ReplicaStatus{Node: "b", Role: "voter"}, nil, kept},
		"a fenced voter":          {cluster.ReplicaStatus{Node: "b", Role: "voter", Fenced: true}, nil, recovers},
		"a voter that is demoted": {cluster.ReplicaStatus{Node: "c", Role: "expelling"}, nil, waits},
		"a stopped learner":       {cluster.ReplicaStatus{Node: "c", Role: "learner"}, nil, waits},
		"an old WAL":              {cluster.ReplicaStatus{Node: "c", Role: "voter", Dead: true}, []string{"c"}, waits},
		"an old WAL that is lost": {cluster.ReplicaStatus{Node: "b", Role: "voter", Dead: true}, []string{"a"}, empty},
		"a node that has no copy": {cluster.ReplicaStatus{Node: "b", Role: "voter", Dead: true}, nil, empty},
	} {
		p := cluster.PartitionStatus{Replicas: []cluster.ReplicaStatus{{Node: "a", Role: "voter"}, x.other}, Unread: x.unread}
		var out strings.Builder
		if lossesOf(s, []cluster.PartitionStatus{p}, []string{"a"}).tell(&out); !strings.Contains(out.String(), x.want) {
			t.Errorf("%s: got %q, want %q", name, &out, x.want)
		}
	}
}
