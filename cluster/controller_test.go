package cluster

import (
	"encoding/json"
	"errors"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/placement"
	"github.com/cachedserver/cached/cluster/wal"
	"github.com/cachedserver/cached/internal/test/suite"
)

// noReplicas has the hooks of a healthy node that hosts no partition.
type noReplicas struct{ controller *controller }

func (*noReplicas) Avoids(group.ServerID) bool     { return false }
func (*noReplicas) DiskSuspect() bool              { return false }
func (*noReplicas) Deposed()                       {}
func (x *noReplicas) LeadershipChanged(leads bool) { x.controller.leadershipChanged(leads) }
func (*noReplicas) Hosts(int) bool                 { return false }
func (*noReplicas) WAL() *wal.WAL                  { return nil }
func (*noReplicas) DiskWait() time.Duration        { return 0 }
func (*noReplicas) SetCandidacy()                  {}
func (*noReplicas) IsolateReplicas(bool)           {}

// idleController returns a controller that has no bus and no metadata group.
func idleController(t *testing.T, o Options) *controller {
	t.Helper()
	p, hooks := testProcess(t, o), &noReplicas{}
	metadata := newMetadata(p, hooks)
	directory := newDirectory(p, metadata, hooks)
	hooks.controller = newController(p, metadata, directory, newWatcher(p, metadata, directory, hooks), nil, nil)
	return hooks.controller
}

// leadingController returns the controller of node a, which is the only voter of the metadata group of a new
// cluster without members. The test must run in virtual time. The controller's loop is not started.
func leadingController(t *testing.T) (*controller, *sim.Sim) {
	t.Helper()
	network := sim.New(sim.Options{Seed: 1, MinDelay: 50 * time.Microsecond, MaxDelay: 200 * time.Microsecond})
	c := idleController(t, Options{NodeID: "a", OpenBus: network.Open})
	if err := c.peers.openBus(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		c.proc.stopLoops()
		if err := errors.Join(c.metadata.close(), c.proc.closeBus()); err != nil {
			t.Error(err)
		}
		network.Close()
		time.Sleep(time.Minute) // timers end by themselves
	})
	c.proc.Bus().SetClusterID("cluster")
	c.peers.serve()
	if err := c.metadata.open([]group.ServerID{metaServer(c.me.Node, c.me.Disk)}); err != nil {
		t.Fatal(err)
	}
	if time.Sleep(10 * time.Second); !c.started() {
		t.Fatal("the only voter does not lead the metadata group")
	}
	commit(t, c, meta.Command{Kind: meta.Born, Birth: &meta.Birth{ClusterID: "cluster", Partitions: 1, Replicas: 2}})
	return c, network
}

func commit(t *testing.T, c *controller, cmd meta.Command) {
	t.Helper()
	if err := c.metadata.proposeMeta(t.Context(), cmd); err != nil {
		t.Fatal(err)
	}
}

// The metadata group leads slightly before it reports that to the controller, which has no observations until then.
func TestControllerPlansOnlyAfterItsTurnHasStarted(t *testing.T) {
	suite.Virtual(t, func(t *testing.T) {
		c, _ := leadingController(t)
		self := c.peers.record()
		commit(t, c, meta.Command{Kind: meta.Join, Node: &self})
		c.proc.loop(c.run)
		plans := func() bool {
			began := time.Now()
			time.Sleep(3 * planEvery)
			c.mu.Lock()
			defer c.mu.Unlock()
			return c.followedAt.After(began)
		}
		c.leadershipChanged(false)
		if plans() {
			t.Error("the controller planned before its turn")
		}
		c.leadershipChanged(true)
		if !plans() {
			t.Error("the controller did not plan during its turn")
		}
	})
}

func TestControllerOrdersTheReportedLeaderToAddAMissingReplica(t *testing.T) {
	suite.Virtual(t, func(t *testing.T) {
		c, network := leadingController(t)
		leader, err := network.Open(bus.Options{Self: "b", Incarnation: 1, ClusterName: c.options.Name, ClusterID: "cluster", Log: c.log})
		if err != nil {
			t.Fatal(err)
		}
		defer leader.Close()
		orders := make(chan order, 16)
		leader.Handle(kindOrder, func(r bus.Request) { // never replies, so the order stays in flight
			var o order
			if err := json.Unmarshal(r.Body, &o); err != nil {
				t.Error(err)
			}
			orders <- o
		})
		admit := func(id NodeID) {
			commit(t, c, meta.Command{Kind: meta.Join, Node: &meta.Node{ID: id, Incarnation: 1, Lineage: 1, Version: protocolVersion}})
			c.addReport(id, &report{Incarnation: 1, MayLead: true})
		}
		c.peers.Book().heard("b", 1, leader.Addr())
		admit("b")
		c.plan()
		part := c.metadata.Meta().Partitions[0]
		if part.Epoch != 1 || part.Find("b") == nil {
			t.Fatalf("the first plan made the partition %+v", part)
		}

		admit("c")
		c.addReport("b", &report{Incarnation: 1, MayLead: true, Groups: []groupReport{{Epoch: 1, Term: 2, Config: 7,
			Servers: []serverReport{{Node: "b", Generation: part.Find("b").Generation, Voter: true, CaughtUp: true, Contact: true}}}}})
		for range 5 {
			c.plan()
			time.Sleep(2 * planPause)
		}
		if len(orders) != 1 {
			t.Fatalf("the leader got %d orders, want 1", len(orders))
		}
		if o := <-orders; o.Action != placement.AddLearner || o.Replica.Node != "c" || o.Epoch != 1 || o.Config != 7 {
			t.Errorf("the leader got the order %+v", o)
		}
	})
}
