package status

import (
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster/meta"
)

// TestStatusNamesWaitingLearners: and for whom, with the remedy.
func TestStatusNamesWaitingLearners(t *testing.T) {
	replica := func(node meta.NodeID, role meta.Role, caughtUp bool) ReplicaStatus {
		return ReplicaStatus{Node: node, Role: role.String(), Known: true, CaughtUp: caughtUp}
	}
	g := &View{accounts: map[meta.NodeID]Account{"a": {}, "b": {}, "d": {}}, out: &Status{Partitions: []PartitionStatus{
		{Leader: "a", Replicas: []ReplicaStatus{replica("a", meta.Voter, true), replica("b", meta.Voter, true), replica("c", meta.Voter, false), replica("d", meta.Learner, true)}},
		{Leader: "a", Replicas: []ReplicaStatus{replica("a", meta.Voter, true), replica("b", meta.Voter, true), replica("d", meta.Learner, true)}},
		{Leader: "a", Replicas: []ReplicaStatus{replica("a", meta.Voter, true), replica("b", meta.Voter, true), replica("c", meta.Voter, false), replica("d", meta.Learner, false)}},
	}}}
	g.judgeVotes()
	if len(g.out.Problems) != 1 || g.out.Problems[0].What != "1 partitions cannot finish adding a replica while these nodes are unreachable: c" || !strings.Contains(g.out.Problems[0].Remedy, "start c if it is not running;") {
		t.Errorf("%+v", g.out.Problems)
	}
}
