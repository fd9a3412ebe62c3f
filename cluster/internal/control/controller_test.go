package control

import (
	"encoding/json"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/internal/local"
	"github.com/cachedserver/cached/cluster/internal/metagroup"
	"github.com/cachedserver/cached/cluster/internal/peers"
	"github.com/cachedserver/cached/cluster/internal/watch"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/placement"
	"github.com/cachedserver/cached/cluster/wal"
)

// noReplicas has the hooks of a healthy node that hosts no partition.
type noReplicas struct{ controller *Controller }

func (*noReplicas) Avoids(group.ServerID) bool { return false }

func (*noReplicas) DiskSuspect() bool { return false }

func (*noReplicas) Deposed() {}

func (x *noReplicas) LeadershipChanged(leads bool) { x.controller.LeadershipChanged(leads) }

func (*noReplicas) Hosts(int) bool { return false }

func (*noReplicas) WAL() *wal.WAL { return nil }

func (*noReplicas) DiskWait() time.Duration { return 0 }

func (*noReplicas) SetCandidacy() {}

func (*noReplicas) IsolateReplicas(bool) {}

// idleController returns a controller that has no bus and no metadata group.
func idleController(t *testing.T, o local.Options) *Controller {
	t.Helper()
	p, hooks := testProcess(t, o), &noReplicas{}
	metadata := metagroup.New(p, hooks)
	directory := peers.New(p, metadata, hooks)
	hooks.controller = NewController(p, metadata, directory, watch.New(p, metadata, directory, hooks), nil, nil)
	return hooks.controller
}

// leadingController returns the controller of node a, which is the only voter of the metadata group of a new
// cluster without members. The test must run in virtual time. The controller's loop is not started.
func leadingController(t *testing.T) (*Controller, *sim.Sim) {
	t.Helper()
	network := sim.New(sim.Options{Seed: 1, MinDelay: 50 * time.Microsecond, MaxDelay: 200 * time.Microsecond})
	c := idleController(t, local.Options{NodeID: "a", OpenBus: network.Open})
	if err := c.peers.OpenBus(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		c.proc.StopLoops()
		if err := errors.Join(c.metadata.Close(), c.proc.CloseBus()); err != nil {
			t.Error(err)
		}
		network.Close()
		time.Sleep(time.Minute) // timers end by themselves
	})
	c.proc.Bus().SetClusterID("cluster")
	c.peers.Serve()
	if err := c.metadata.Open([]group.ServerID{wire.MetaServer(c.me.Node, c.me.Disk)}); err != nil {
		t.Fatal(err)
	}
	if time.Sleep(10 * time.Second); !c.started() {
		t.Fatal("the only voter does not lead the metadata group")
	}
	commit(t, c, meta.Command{Kind: meta.Born, Birth: &meta.Birth{ClusterID: "cluster", Partitions: 1, Replicas: 2}})
	return c, network
}

func commit(t *testing.T, c *Controller, cmd meta.Command) {
	t.Helper()
	if err := c.metadata.CommitMeta(t.Context(), cmd); err != nil {
		t.Fatal(err)
	}
}

// The metadata group leads slightly before it reports that to the controller, which has no observations until then.
func TestControllerPlansOnlyAfterItsTurnHasStarted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := leadingController(t)
		self := c.peers.Record()
		commit(t, c, meta.Command{Kind: meta.Join, Node: &self})
		c.proc.Loop(c.Run)
		plans := func() bool {
			began := time.Now()
			time.Sleep(3 * planEvery)
			c.mu.Lock()
			defer c.mu.Unlock()
			return c.followedAt.After(began)
		}
		c.LeadershipChanged(false)
		if plans() {
			t.Error("the controller planned before its turn")
		}
		c.LeadershipChanged(true)
		if !plans() {
			t.Error("the controller did not plan during its turn")
		}
	})
}

func TestControllerOrdersTheReportedLeaderToAddAMissingReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, network := leadingController(t)
		leader, err := network.Open(bus.Options{Self: "b", Incarnation: 1, ClusterName: c.options.Name, ClusterID: "cluster", Log: c.log})
		if err != nil {
			t.Fatal(err)
		}
		defer leader.Close()
		orders := make(chan wire.Order, 16)
		leader.Handle(wire.KindOrder, func(r bus.Request) { // never replies, so the order stays in flight
			var o wire.Order
			if err := json.Unmarshal(r.Body, &o); err != nil {
				t.Error(err)
			}
			orders <- o
		})
		admit := func(id meta.NodeID) {
			commit(t, c, meta.Command{Kind: meta.Join, Node: &meta.Node{ID: id, Incarnation: 1, Lineage: 1, Version: local.ProtocolVersion}})
			c.addReport(id, &wire.Report{Incarnation: 1, MayLead: true})
		}
		c.peers.Book().Heard("b", 1, leader.Addr())
		admit("b")
		c.plan()
		part := c.metadata.Meta().Partitions[0]
		if part.Epoch != 1 || part.Find("b") == nil {
			t.Fatalf("the first plan made the partition %+v", part)
		}

		admit("c")
		c.addReport("b", &wire.Report{Incarnation: 1, MayLead: true, Groups: []wire.GroupReport{{Epoch: 1, Term: 2, Config: 7,
			Servers: []wire.ServerReport{{Node: "b", Generation: part.Find("b").Generation, Voter: true, CaughtUp: true, Contact: true}}}}})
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

// testProcess returns a process without a bus. Its machine must not be called.
func testProcess(t *testing.T, o local.Options) *local.Process {
	t.Helper()
	o.Machine = struct{ local.Machine }{}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	p, err := local.New(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.StopLoops)
	return p
}
