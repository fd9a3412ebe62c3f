package cluster_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/internal/local"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/placement"
	"github.com/cachedserver/cached/internal/test/suite"
)

// filledCluster starts a balanced cluster and writes once to each partition.
func filledCluster(t *testing.T, size int, o cluster.Options) (all []*nodetest.Peer) {
	t.Helper()
	o.Heartbeat, o.BootstrapExpect = 500*time.Millisecond, size
	for i := range size {
		o.Join = append(o.Join, nodetest.Network(t).Addr(fmt.Sprint("n", i)))
	}
	for i := range size {
		o.NodeID, o.Dir = fmt.Sprint("n", i), t.TempDir()
		all = append(all, nodetest.Start(t, o))
	}
	awaitMembers(t, all)
	nodetest.Fill(t, all)
	return all
}

// awaitMembers waits until the cluster consists of exactly these nodes, and each has its share of replicas and votes.
func awaitMembers(t *testing.T, nodes []*nodetest.Peer) {
	t.Helper()
	nodetest.Eventually(t, time.Minute, "the cluster settles", func() string {
		s, voters := nodes[0].Meta(), nodes[0].Metadata.Electorate()
		if len(s.Nodes) != len(nodes) || len(voters) != placement.VotesWanted(s, func(cluster.NodeID) bool { return true }) {
			return fmt.Sprintf("members %v, voters %v", s.NodeIDs(), voters)
		}
		for _, n := range nodes {
			if s.Carries(n.ID()) == 0 {
				return n.ID() + " has no replicas"
			}
		}
		return nodetest.Formed(min(s.Replicas, len(nodes)), nodes...)()
	})
}

// terminate shuts nodes down as SIGTERM does, skew apart, and returns the time until the last has exited.
func terminate(t *testing.T, skew time.Duration, nodes ...*nodetest.Peer) time.Duration {
	t.Helper()
	began := time.Now()
	var stopping sync.WaitGroup
	for i, n := range nodes {
		stopping.Go(func() {
			time.Sleep(time.Duration(i) * skew)
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
			defer cancel()
			if err := n.Drain(ctx); err != nil {
				t.Errorf("drain of %s: %v", n.ID(), err)
			}
			n.Close()
		})
	}
	stopping.Wait()
	return time.Since(began)
}

func TestNodesThatStopInTurnKeepAllWritesAndMembers(t *testing.T) {
	for name, x := range map[string]struct {
		nodes   int
		gap     time.Duration
		options cluster.Options
		quick   bool
	}{
		"3":               {nodes: 3, quick: true},
		"6":               {nodes: 6},
		"6 slowly":        {nodes: 6, gap: time.Minute},
		"5 on disk":       {nodes: 5, gap: time.Second, options: cluster.Options{Durable: true}},
		"5, two replicas": {nodes: 5, gap: time.Second, options: cluster.Options{Replicas: 2}},
		"5, one replica":  {nodes: 5, gap: time.Second, options: cluster.Options{Replicas: 1}},
	} {
		t.Run(name, func(t *testing.T) {
			if !x.quick {
				suite.Long(t)
			}
			nodetest.Virtual(t, func(t *testing.T) {
				all := filledCluster(t, x.nodes, x.options)
				for _, n := range all {
					ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
					n.Drain(ctx) //nolint:errcheck // it times out if a quorum depends on the node
					cancel()
					if members := n.Meta().NodeIDs(); len(members) != x.nodes || slices.ContainsFunc(members, n.Meta().IsRetired) {
						t.Errorf("a member is being removed after %s has stopped", n.ID())
					}
					if n.Redundant() {
						n.Close()
					} else if err := n.SaveAndClose(false); err != nil {
						t.Fatal(err)
					}
					time.Sleep(x.gap)
				}
				for i, n := range all { // the most outdated node first
					all[i] = nodetest.Start(t, n.Opts)
					time.Sleep(x.gap / 2)
				}
				awaitMembers(t, all)
				nodetest.CheckKept(t, all, 1)
			})
		})
	}
}

func TestRestartAndFullStopMoveNothing(t *testing.T) {
	suite.Long(t)
	nodetest.Virtual(t, func(t *testing.T) {
		all := filledCluster(t, 5, cluster.Options{Durable: true})
		assignments := all[0].Meta().Generation
		for _, stopped := range [][]*nodetest.Peer{all[:1], all[1:2], all} {
			if took := terminate(t, 200*time.Millisecond, stopped...); took >= cluster.FullStopPatience {
				t.Errorf("stopping %d nodes took %s", len(stopped), took)
			}
			for i, n := range stopped {
				stopped[i] = nodetest.Start(t, n.Opts)
			}
			awaitMembers(t, all)
		}
		nodetest.CheckKept(t, all, 1)
		if moved := all[0].Meta().Generation - assignments; moved != 0 {
			t.Errorf("%d replicas moved", moved)
		}
	})
}

func TestStoppedNodeIsReplacedAndDoesNotBlockARollingUpgrade(t *testing.T) {
	suite.Long(t)
	for _, durable := range []bool{false, true} {
		t.Run(fmt.Sprint("durable=", durable), func(t *testing.T) {
			nodetest.Virtual(t, func(t *testing.T) {
				all := filledCluster(t, 4, cluster.Options{DeadAfter: 10 * time.Second, Durable: durable, KeepQuorum: true})
				stopped := all[3].ID()
				terminate(t, 0, all[3])
				all = all[:3]
				for i, n := range all { // the first one waits for dead-after
					terminate(t, 0, n)
					if i > 0 && !n.Redundant() {
						t.Errorf("%s has to save its keys, although the other nodes have them", n.ID())
					}
					n.Opts.Protocol = local.ProtocolVersion + 1
					all[i] = nodetest.Start(t, n.Opts)
					nodetest.Eventually(t, time.Minute, "the node is ready", func() string {
						_, why := all[i].Ready()
						return why
					})
				}
				nodetest.CheckKept(t, all, 1)
				if s := all[0].Meta(); !s.IsReplaced(stopped) {
					t.Fatalf("the stopped node is %+v, want a member without replicas", s.Nodes[stopped])
				}
				if err := all[0].Metadata.CommitMeta(t.Context(), meta.Command{Kind: meta.Remove, ID: stopped}); err != nil {
					t.Fatal(err)
				}
				awaitMembers(t, all)
				if got := all[0].Meta().Feature; got != local.ProtocolVersion+1 {
					t.Errorf("the feature level is %d, want %d", got, local.ProtocolVersion+1)
				}
			})
		})
	}
}

func TestPreparedSequentialStopMovesNothing(t *testing.T) {
	suite.Long(t)
	nodetest.Virtual(t, func(t *testing.T) {
		all := filledCluster(t, 6, cluster.Options{Durable: true})
		assignments := all[0].Meta().Generation
		if err := all[0].Metadata.CommitMeta(t.Context(), meta.Command{Kind: meta.PrepareStop}); err != nil {
			t.Fatal(err)
		}
		for _, n := range all {
			if took := terminate(t, 0, n); took >= cluster.FullStopPatience {
				t.Errorf("stopping %s took %s", n.ID(), took)
			}
			time.Sleep(3 * time.Second)
		}
		for i, n := range all {
			all[i] = nodetest.Start(t, n.Opts)
		}
		awaitMembers(t, all)
		nodetest.CheckKept(t, all, 1)
		if moved := all[0].Meta().Generation - assignments; moved != 0 {
			t.Errorf("%d replicas moved", moved)
		}
	})
}
