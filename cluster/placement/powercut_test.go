package placement

import (
	"slices"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
)

// outage is a leaderless partition on the nodes a, b and c, whose replicas have the generations 1 to 3.
type outage struct {
	t     *testing.T
	state *meta.State
	seen  *Observations
}

func newOutage(t *testing.T) *outage {
	o := &outage{t: t, state: meta.New(), seen: &Observations{
		Nodes: map[NodeID]Health{}, Told: map[NodeID]bool{}, RecoverableLogs: map[int][]meta.LogEnd{}, DeadAfter: time.Minute,
		Partitions: []Group{{Leaderless: time.Hour}},
	}}
	o.apply(meta.Command{Kind: meta.Born, Birth: &meta.Birth{ClusterID: "c", Partitions: 1, Replicas: 3}})
	o.reboot("a", "b", "c")
	o.apply(meta.Command{Kind: meta.CreatePartitions, Table: [][]NodeID{{"a", "b", "c"}}})
	o.reboot("a", "b", "c")
	return o
}

func (o *outage) apply(c meta.Command) {
	o.t.Helper()
	var err error
	if o.state, err = meta.Apply(o.state, c); err != nil {
		o.t.Fatal(err)
	}
}

// reboot has nodes rejoin with a new lineage. They have not reported their logs yet.
func (o *outage) reboot(ids ...NodeID) {
	for _, id := range ids {
		next := o.state.Version + 1
		o.apply(meta.Command{Kind: meta.Join, Node: &meta.Node{ID: id, Incarnation: next, Lineage: next, Version: meta.OldestProtocol}})
		o.apply(meta.Command{Kind: meta.RenewLease, ID: id, Generation: next, Period: time.Second})
		o.seen.Nodes[id], o.seen.Told[id] = Health{Alive: true, MayLead: true}, false
		o.seen.RecoverableLogs[0] = slices.DeleteFunc(o.seen.RecoverableLogs[0], func(w meta.LogEnd) bool { return w.Node == id })
	}
}

// report has a node report the log of its first replica, or no log if index is 0.
func (o *outage) report(id NodeID, index uint64) {
	if o.seen.Told[id] = true; index > 0 {
		o.seen.RecoverableLogs[0] = append(o.seen.RecoverableLogs[0], meta.LogEnd{Node: id, Generation: uint64(id[0]-'a') + 1, Term: 2, Index: index})
	}
}

// expect applies the planner's steps, and checks that the partition "waits", restarts "empty", or recovers from a node.
func (o *outage) expect(want string) {
	o.t.Helper()
	got, epoch := "waits", o.state.Partitions[0].Epoch
	for _, step := range Plan(o.state, o.seen) {
		o.apply(step.Command)
	}
	if part := o.state.Partitions[0]; part.Epoch != epoch && part.SeedGeneration == 0 {
		got = "empty"
	} else if part.Epoch != epoch {
		got = part.Founders[0].Node
	}
	if got != want {
		o.t.Fatalf("got %q, want %q", got, want)
	}
}

func TestRecoveryWaitsForTheReportsOfReturnedNodes(t *testing.T) {
	for name, resetAfter := range map[string]time.Duration{"wait": 0, "reset": time.Minute} {
		t.Run(name, func(t *testing.T) {
			o := newOutage(t)
			o.seen.ResetAfter = resetAfter
			o.expect("waits")
			o.report("a", 0)
			o.expect("waits")
			o.report("b", 10)
			o.expect("waits")
			o.report("c", 20)
			o.expect("c")
		})
	}
}

func TestPartitionRestartsEmptyOnlyAfterAllNodesReportNoLog(t *testing.T) {
	o := newOutage(t)
	o.report("a", 0)
	o.report("b", 0)
	o.seen.Nodes["c"] = Health{DeadFor: time.Hour}
	o.expect("waits")
	o.report("c", 0)
	o.expect("empty")
}

func TestTheOnlyLogIsUsedWhateverTheStateOfItsNode(t *testing.T) {
	o := newOutage(t)
	o.report("a", 0)
	o.report("b", 0)
	o.report("c", 20)
	o.seen.Nodes["c"] = Health{DeadFor: time.Hour}
	o.expect("waits")
	o.seen.Nodes["c"] = Health{Alive: true}
	o.apply(meta.Command{Kind: meta.Drain, ID: "c"})
	o.expect("c")
}

func TestInterruptedRecoveryUsesTheFallbacks(t *testing.T) {
	o := newOutage(t)
	o.report("a", 10)
	o.report("b", 30)
	o.report("c", 20)
	o.expect("b")
	for range 3 {
		o.reboot("b")
		o.expect("waits")
		o.report("b", 30)
		o.expect("b")
	}
	if got := len(o.state.Partitions[0].Fallbacks); got != 3 {
		t.Errorf("the partition has %d fallbacks, want 3", got)
	}
	o.apply(meta.Command{Kind: meta.GiveUp, ID: "b"})
	o.expect("c")
}
