package status

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/internal/local"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/overload"
	"github.com/cachedserver/cached/cluster/placement"
)

func applyToState(t *testing.T, s *meta.State, commands ...meta.Command) *meta.State {
	t.Helper()
	s, err := meta.Apply(s, meta.Command{Kind: meta.Many, Batch: commands})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func joinWithMemory(id meta.NodeID, incarnation uint64, version uint32, memory int64) meta.Command {
	return meta.Command{Kind: meta.Join, Node: &meta.Node{ID: id, Incarnation: incarnation, Lineage: 1, Version: version, Memory: memory}}
}

// placedState returns a cluster of the nodes n0, n1, ... with the given memory sizes.
func placedState(t *testing.T, version uint32, replicas int, memory ...int64) *meta.State {
	s := applyToState(t, meta.New(), meta.Command{Kind: meta.Born, Birth: &meta.Birth{ClusterID: "c", Partitions: 16, Replicas: replicas}})
	for i, bytes := range memory {
		s = applyToState(t, s, joinWithMemory(fmt.Sprint("n", i), 1, version, bytes))
	}
	return applyToState(t, s, meta.Command{Kind: meta.CreatePartitions, Table: placement.Desired(s)})
}

// healthyInput describes three nodes that have all replicas caught up. Node n0 leads everything.
func healthyInput(t *testing.T) Input {
	s := placedState(t, local.ProtocolVersion, 3, 0, 0, 0)
	in := Input{Asked: "n1", State: s, Accounts: map[meta.NodeID]Account{}, MetaLeader: "n0", MetaVoters: []meta.NodeID{"n2", "n0", "n1"}, VotesWanted: 3}
	var leader Account
	for p, part := range s.Partitions {
		led := GroupAccount{Partition: p, Epoch: part.Epoch, Term: 1, Keys: 10}
		for _, r := range part.Replicas {
			led.Others = append(led.Others, PeerAccount{Generation: r.Generation, CaughtUp: true})
		}
		leader.Led = append(leader.Led, led)
	}
	for _, id := range s.NodeIDs() {
		in.Members, in.Accounts[id] = append(in.Members, NodeStatus{ID: id, State: "alive"}), Account{}
	}
	in.Accounts["n0"] = leader
	return in
}

func TestBuildSummarizesAHealthyCluster(t *testing.T) {
	in := healthyInput(t)
	st := Build(in).Status()
	if st.State != statusOK || st.Healthy != 16 || st.Data.Keys.Total != 160 || st.Nodes[0].Leads != 16 || st.Tolerance.Failures != 1 {
		t.Errorf("got %+v", st)
	}
	if !reflect.DeepEqual(in, healthyInput(t)) {
		t.Error("the input was modified")
	}
}

func TestBuildReportsTheCauseOfAProblem(t *testing.T) {
	for problem, c := range map[string]struct {
		harm  func(*Input)
		state string
	}{
		"node n2 is unreachable":             {func(in *Input) { delete(in.Accounts, "n2") }, statusDegraded},
		"16 of 16 partitions have no leader": {func(in *Input) { delete(in.Accounts, "n0") }, statusDown},
		"electing a leader":                  {func(in *Input) { in.MetaLeader = "" }, statusDegraded},
		"this node was removed":              {func(in *Input) { in.Removed = true }, statusDown},
		"authentication failed": {func(in *Input) {
			delete(in.Accounts, "n2")
			in.Rejected = map[meta.NodeID]error{"n2": bus.ErrUnproven}
		}, statusDegraded},
	} {
		in := healthyInput(t)
		c.harm(&in)
		if st := Build(in).Status(); st.State != c.state || !strings.Contains(fmt.Sprint(st.Problems), problem) {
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
	nodes := Build(in).Status().Nodes
	if n := nodes[0]; n.State != "alive" || n.Overload != overload.None {
		t.Errorf("a node that replied is %+v", n)
	}
	if n := nodes[2]; n.State != "suspected" || n.Overload != overload.Scripts {
		t.Errorf("a node that did not reply is %+v", n)
	}
}

func TestHideKeyNamesRemovesColocationRules(t *testing.T) {
	s := Status{Colocation: &ColocationStatus{Rules: []string{"cart:ann"}, Bytes: 7}}
	s.HideKeyNames()
	if len(s.Colocation.Rules) > 0 || s.Colocation.Bytes != 7 {
		t.Errorf("got %+v", s.Colocation)
	}
}
