package cluster

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/overload"
)

// healthyInput describes three nodes that have all replicas caught up. Node n0 leads everything.
func healthyInput(t *testing.T) statusInput {
	s := placedState(t, protocolVersion, 3, 0, 0, 0)
	in := statusInput{Asked: "n1", State: s, Accounts: map[NodeID]nodeAccount{}, MetaLeader: "n0", MetaVoters: []NodeID{"n2", "n0", "n1"}, VotesWanted: 3}
	var leader nodeAccount
	for p, part := range s.Partitions {
		led := groupAccount{Partition: p, Epoch: part.Epoch, Term: 1, Keys: 10}
		for _, r := range part.Replicas {
			led.Others = append(led.Others, peerAccount{Generation: r.Generation, CaughtUp: true})
		}
		leader.Led = append(leader.Led, led)
	}
	for _, id := range s.NodeIDs() {
		in.Members, in.Accounts[id] = append(in.Members, NodeStatus{ID: id, State: "alive"}), nodeAccount{}
	}
	in.Accounts["n0"] = leader
	return in
}

func TestBuildSummarizesAHealthyCluster(t *testing.T) {
	in := healthyInput(t)
	st := build(in).Status()
	if st.State != statusOK || st.Healthy != 16 || st.Data.Keys.Total != 160 || st.Nodes[0].Leads != 16 || st.Tolerance.Failures != 1 {
		t.Errorf("got %+v", st)
	}
	if !reflect.DeepEqual(in, healthyInput(t)) {
		t.Error("the input was modified")
	}
}

func TestBuildReportsTheCauseOfAProblem(t *testing.T) {
	for problem, c := range map[string]struct {
		harm  func(*statusInput)
		state string
	}{
		"node n2 is unreachable":             {func(in *statusInput) { delete(in.Accounts, "n2") }, statusDegraded},
		"16 of 16 partitions have no leader": {func(in *statusInput) { delete(in.Accounts, "n0") }, statusDown},
		"electing a leader":                  {func(in *statusInput) { in.MetaLeader = "" }, statusDegraded},
		"this node was removed":              {func(in *statusInput) { in.Removed = true }, statusDown},
		"authentication failed": {func(in *statusInput) {
			delete(in.Accounts, "n2")
			in.Rejected = map[NodeID]error{"n2": bus.ErrUnproven}
		}, statusDegraded},
	} {
		in := healthyInput(t)
		c.harm(&in)
		if st := build(in).Status(); st.State != c.state || !strings.Contains(fmt.Sprint(st.Problems), problem) {
			t.Errorf("want %s with %q, got %s with %v", c.state, problem, st.State, st.Problems)
		}
	}
}

func TestAnAccountOverridesWhatTheAskedNodeHasHeard(t *testing.T) {
	in := healthyInput(t)
	for i := range in.Members {
		in.Members[i].Overload = overload.Scripts
	}
	in.Members[0].State = "suspected"
	delete(in.Accounts, "n2")
	nodes := build(in).Status().Nodes
	if n := nodes[0]; n.State != "alive" || n.Overload != overload.None {
		t.Errorf("a node that replied is %+v", n)
	}
	if n := nodes[2]; n.State != "suspected" || n.Overload != overload.Scripts {
		t.Errorf("a node that did not reply is %+v", n)
	}
}
