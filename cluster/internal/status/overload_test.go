package status

import (
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/overload"
)

func TestUnreachableNodesAreNotAdvisedToRestart(t *testing.T) {
	for source, want := range map[overload.Source]string{overload.None: "start b if it is not running", overload.Handshakes: "relieve the CPU overload of node b"} {
		g := &View{state: &meta.State{}, out: &Status{
			Nodes:      []NodeStatus{{ID: "b", Overload: source}},
			Partitions: []PartitionStatus{{Epoch: 1, Replicas: []ReplicaStatus{{Node: "b"}}}},
		}}
		g.judgeLeaders()
		g.judgeNodes()
		if p := g.out.Problems; len(p) != 2 || !strings.Contains(p[0].Remedy, keepRunning) || !strings.Contains(p[0].Remedy, want) || !strings.Contains(p[1].Remedy, want) {
			t.Errorf("overload %q: got %+v, want the advice %q", source, p, want)
		}
	}
}
