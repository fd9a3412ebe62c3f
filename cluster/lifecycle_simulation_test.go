package cluster_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
	"github.com/cachedserver/cached/cluster/internal/quorum"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/placement"
	"github.com/cachedserver/cached/cluster/wal/simdisk"
	"github.com/cachedserver/cached/internal/test/suite"
)

// TestLifecycleSimulation runs random sequences of join, drain, undrain, remove, restart and
// kill in virtual time, and checks these invariants:
//
//   - Once the partitions exist, a ready node stays ready until it is stopped or removed.
//   - A starting node becomes ready only when all replicas that placement wants on it vote.
//   - Nodes are ready while they wait for the first bootstrap. Refused nodes are never ready,
//     and no second cluster appears.
//   - After the faults, following the advice of Status leads to "ok", and all advice to wait
//     comes true.
//
// LIFECYCLE_SEEDS sets the number of sequences. A seed does not fix the goroutine schedule.
func TestLifecycleSimulation(t *testing.T) {
	seeds := 2
	if suite.IsLong() {
		seeds = 13
	}
	if n, err := strconv.Atoi(os.Getenv("LIFECYCLE_SEEDS")); err == nil {
		seeds = n
	}
	for seed := range uint64(seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			nodetest.Virtual(t, func(t *testing.T) {
				w := newLifecycleWorld(t, seed, 3+int(seed%3))
				if seed%8 == 1 {
					w.startRefusedNodes()
				}
				for range 3 + w.rand.IntN(8) {
					w.randomOperation()
					time.Sleep(time.Duration(w.rand.Int64N(int64(20*time.Millisecond) << w.rand.IntN(11))))
				}
				w.restoreMajority()
				w.followAdvice()
				w.checkRestartIsSafe()
			})
		})
	}
}

// lifecycleWorld is a simulated cluster and its operator.
type lifecycleWorld struct {
	t         *testing.T
	rand      *rand.Rand
	durable   bool
	clusterID string
	options   map[cluster.NodeID]cluster.Options // of every node that was ever started
	running   map[cluster.NodeID]*nodetest.Peer

	watchers    sync.WaitGroup
	statusCalls atomic.Int64 // odd during a call of Status
}

func newLifecycleWorld(t *testing.T, seed uint64, nodes int) *lifecycleWorld {
	w := &lifecycleWorld{t: t, rand: rand.New(rand.NewPCG(seed, 0)), durable: seed%2 == 1,
		options: map[cluster.NodeID]cluster.Options{}, running: map[cluster.NodeID]*nodetest.Peer{}}
	t.Cleanup(w.watchers.Wait)
	for i := range nodes {
		n := w.join()
		time.Sleep(time.Second)
		if ready, why := n.Ready(); i < 2 && !ready {
			t.Errorf("%s is not ready while it waits for the bootstrap: %s", n.ID(), why)
		}
	}
	nodetest.Eventually(t, time.Minute, "the bootstrap", nodetest.Formed(3, slices.Collect(maps.Values(w.running))...))
	time.Sleep(2 * cluster.StartupCheckEvery) // the watchers must see this readiness before placement changes
	w.clusterID = w.running["n0"].Meta().ClusterID
	return w
}

func (w *lifecycleWorld) logf(format string, args ...any) {
	w.t.Logf("%s %s", time.Now().Format("04:05.000"), fmt.Sprintf(format, args...))
}

func (w *lifecycleWorld) addresses(ids ...cluster.NodeID) (addrs []string) {
	for _, id := range ids {
		addrs = append(addrs, nodetest.Network(w.t).Addr(id))
	}
	return addrs
}

func (w *lifecycleWorld) nodeIDs() []cluster.NodeID { return slices.Sorted(maps.Keys(w.options)) }

// join starts a new node. Like a pod of the Helm chart, it has bootstrap-expect.
func (w *lifecycleWorld) join() *nodetest.Peer {
	id := fmt.Sprint("n", len(w.options))
	o := cluster.Options{NodeID: id, Dir: w.t.TempDir(), Partitions: 4, BootstrapExpect: 3,
		Heartbeat: 500 * time.Millisecond, DeadAfter: 15 * time.Second}
	if w.clusterID != "" && w.metaLeader() == nil {
		o.BootstrapExpect = 0 // a cluster that is down cannot be told from none
	}
	if w.durable {
		o.Durable, o.Sync, o.LogFS = true, "always", simdisk.New()
	}
	w.options[id] = o
	return w.start(id)
}

func (w *lifecycleWorld) start(id cluster.NodeID) *nodetest.Peer {
	if w.running[id] != nil {
		w.kill(id)
	}
	w.logf("start %s", id)
	o := w.options[id]
	o.Join = w.addresses(append(w.nodeIDs(), "n1", "n2")...)
	time.Sleep(time.Millisecond) // incarnations are ordered by their start time
	n, clusterID := nodetest.Start(w.t, o), w.clusterID
	w.running[id] = n
	w.watchers.Go(func() { w.watchReadiness(n, clusterID) })
	return n
}

func (w *lifecycleWorld) kill(id cluster.NodeID) {
	w.logf("kill %s", id)
	nodetest.Network(w.t).Crash(id)
	w.running[id].Close()
	delete(w.running, id)
}

// startRefusedNodes starts enough nodes with a wrong cluster name to bootstrap on their own.
func (w *lifecycleWorld) startRefusedNodes() {
	for _, id := range []cluster.NodeID{"x", "y"} {
		n := nodetest.Start(w.t, cluster.Options{NodeID: id, Name: "other", BootstrapExpect: 2, Join: w.addresses("n0", "x", "y")})
		w.watchers.Go(func() {
			for ; n.Proc.Context().Err() == nil; n.Proc.SleepOrStop(cluster.StartupCheckEvery) {
				if ready, _ := n.Ready(); ready || n.Meta().Born() {
					w.t.Errorf("refused node %s: ready %t, bootstrapped %t", id, ready, n.Meta().Born())
					return
				}
			}
		})
	}
}

func (w *lifecycleWorld) randomOperation() {
	ids := w.nodeIDs()
	id := ids[w.rand.IntN(len(ids))]
	switch op, n := w.rand.IntN(8), w.running[id]; {
	case op == 0:
		w.join()
	case op <= 3:
		w.propose(meta.Command{Kind: []meta.Kind{meta.Drain, meta.Undrain, meta.Remove}[op-1], ID: id})
	case op == 4 || n == nil:
		w.start(id)
	case op == 5:
		w.logf("shut down %s", id)
		ctx, cancel := context.WithTimeout(w.t.Context(), 5*time.Second)
		defer cancel()
		if err := n.Drain(ctx); err != nil {
			w.logf("%v", err)
		}
		w.start(id)
	default:
		w.kill(id)
	}
}

func (w *lifecycleWorld) metaLeader() *nodetest.Peer {
	for _, n := range w.running {
		if n.Metadata.Leads() {
			return n
		}
	}
	return nil
}

// propose runs an operator's command, which may fail.
func (w *lifecycleWorld) propose(c meta.Command) {
	if n := w.metaLeader(); n != nil {
		ctx, cancel := context.WithTimeout(w.t.Context(), 5*time.Second)
		defer cancel()
		w.logf("%s %s: %v", c.Kind, c.ID, n.Metadata.CommitMeta(ctx, c))
	}
}

// watchReadiness checks one incarnation until it is closed. It polls at the same virtual
// instants as startupLoop, so it sees the metadata by which the node became ready, unless
// Status has asked the node in between. clusterID is empty before the bootstrap.
func (w *lifecycleWorld) watchReadiness(n *nodetest.Peer, clusterID string) {
	wasReady, calls := false, w.statusCalls.Load()
	for ; n.Proc.Context().Err() == nil; n.Proc.SleepOrStop(cluster.StartupCheckEvery) {
		ready, why := n.Ready()
		s := n.Meta()
		undisturbed := calls%2 == 0 && calls == w.statusCalls.Load()
		calls = w.statusCalls.Load()
		switch self := s.Nodes[n.ID()]; {
		case clusterID != "" && s.Born() && s.ClusterID != clusterID:
			w.t.Errorf("%s belongs to a second cluster", n.ID())
			return
		case !s.Born() || s.Partitions[0].Epoch == 0 || n.Proc.Draining() || self == nil || self.State == meta.Removed:
		case wasReady && !ready:
			w.t.Errorf("%s is no longer ready: %s", n.ID(), why)
			return
		case ready && !wasReady:
			if wasReady = true; undisturbed {
				w.checkReplicasVote(n, s)
			}
		}
	}
}

func (w *lifecycleWorld) checkReplicasVote(n *nodetest.Peer, s *meta.State) {
	for p, desired := range placement.Desired(s) {
		r := s.Partitions[p].Find(n.ID())
		if slices.Contains(desired, n.ID()) && (r == nil || s.Dead(r) || r.Role < meta.Voter) {
			w.t.Errorf("%s became ready while its replica of partition %d was %+v", n.ID(), p, r)
		}
	}
}

// restoreMajority restarts stopped nodes until the metadata group has a leader.
func (w *lifecycleWorld) restoreMajority() {
	for _, id := range w.nodeIDs() {
		if w.running[id] == nil {
			if time.Sleep(5 * time.Second); w.metaLeader() != nil {
				return
			}
			w.start(id)
		}
	}
}

// checkRestartIsSafe does one step of a rolling restart in a healthy cluster. Once the node is
// ready, every partition must have all its voters again.
func (w *lifecycleWorld) checkRestartIsSafe() {
	members := w.status().Nodes
	n := w.start(members[w.rand.IntN(len(members))].ID)
	nodetest.Eventually(w.t, time.Minute, "readiness after a restart", func() string {
		if !n.Starting() || n.Metadata.WasRemoved(n.Meta()) {
			return ""
		}
		return n.ID() + " is still starting"
	})
	s := n.Meta()
	for p, part := range s.Partitions {
		voters := slices.DeleteFunc(slices.Clone(part.Replicas), func(r meta.Replica) bool { return s.Dead(&r) || r.Role < meta.Voter })
		if ready, _ := n.Ready(); ready && len(voters) < quorum.CopiesWanted(s) {
			w.t.Errorf("%s is ready, but partition %d has replicas %+v", n.ID(), p, part.Replicas)
		}
	}
}
