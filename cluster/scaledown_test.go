package cluster

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/placement"
	"github.com/cachedserver/cached/internal/test/suite"
)

// filledCluster starts a balanced cluster and writes once to each partition.
func filledCluster(t *testing.T, size int, o Options) (all []*peer) {
	t.Helper()
	o.Heartbeat, o.BootstrapExpect = 500*time.Millisecond, size
	for i := range size {
		o.Join = append(o.Join, network(t).Addr(fmt.Sprint("n", i)))
	}
	for i := range size {
		o.NodeID, o.Dir = fmt.Sprint("n", i), t.TempDir()
		all = append(all, start(t, o))
	}
	awaitMembers(t, all)
	fill(t, all)
	return all
}

// awaitMembers waits until the cluster consists of exactly these nodes, and each has its share of replicas and votes.
func awaitMembers(t *testing.T, nodes []*peer) {
	t.Helper()
	eventually(t, time.Minute, "the cluster settles", func() string {
		s, voters := nodes[0].Meta(), nodes[0].metadata.electorate()
		if len(s.Nodes) != len(nodes) || len(voters) != placement.VotesWanted(s, func(NodeID) bool { return true }) {
			return fmt.Sprintf("members %v, voters %v", s.NodeIDs(), voters)
		}
		for _, n := range nodes {
			if s.Carries(n.ID()) == 0 {
				return n.ID() + " has no replicas"
			}
		}
		return formed(min(s.Replicas, len(nodes)), nodes...)()
	})
}

// terminate shuts nodes down as SIGTERM does, skew apart, and returns the time until the last has exited.
func terminate(t *testing.T, skew time.Duration, nodes ...*peer) time.Duration {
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

func TestScaleDownAndUpKeepsAllWrites(t *testing.T) {
	for name, x := range map[string]struct {
		from, to int
		skew     time.Duration
		options  Options
		quick    bool
	}{
		"6 to 3":              {from: 6, to: 3, quick: true},
		"5 to 3 on disk":      {from: 5, to: 3, skew: time.Second, options: Options{Durable: true}},
		"6 to 3 with skew":    {from: 6, to: 3, skew: 7 * time.Second},
		"8 to 3":              {from: 8, to: 3},
		"3 to 1":              {from: 3, to: 1},
		"5 to 1":              {from: 5, to: 1},
		"5 to 3, one replica": {from: 5, to: 3, skew: time.Second, options: Options{Replicas: 1}},
	} {
		t.Run(name, func(t *testing.T) {
			if !x.quick {
				suite.Long(t)
			}
			virtual(t, func(t *testing.T) {
				all := filledCluster(t, x.from, x.options)
				surplus, rest := all[:x.from-x.to], all[x.from-x.to:] // the first node leads the metadata group
				t.Log("the scale-down took", terminate(t, x.skew, surplus...))
				awaitMembers(t, rest)
				fill(t, rest)
				for i, n := range surplus {
					all[i] = again(t, n, rest[0])
				}
				awaitMembers(t, all)
				checkKept(t, all, 2)
			})
		})
	}
}

func TestRestartAndFullStopMoveNothing(t *testing.T) {
	suite.Long(t)
	virtual(t, func(t *testing.T) {
		all := filledCluster(t, 5, Options{Durable: true})
		assignments := all[0].Meta().Generation
		for _, stopped := range [][]*peer{all[:1], all[1:2], all} {
			if took := terminate(t, 200*time.Millisecond, stopped...); took >= scaleDownDelay {
				t.Errorf("stopping %d nodes took %s", len(stopped), took)
			}
			for i, n := range stopped {
				stopped[i] = start(t, n.opts)
			}
			awaitMembers(t, all)
		}
		checkKept(t, all, 1)
		if moved := all[0].Meta().Generation - assignments; moved != 0 {
			t.Errorf("%d replicas moved", moved)
		}
	})
}

func TestDepartedNodeDoesNotBlockARollingUpgrade(t *testing.T) {
	suite.Long(t)
	virtual(t, func(t *testing.T) {
		all := filledCluster(t, 4, Options{})
		terminate(t, 0, all[3])
		all = all[:3]
		for i, n := range all {
			terminate(t, 0, n)
			n.opts.Protocol = protocolVersion + 1
			all[i] = start(t, n.opts)
			awaitMembers(t, all)
		}
		checkKept(t, all, 1)
		if got := all[0].Meta().Feature; got != protocolVersion+1 {
			t.Errorf("the feature level is %d, want %d", got, protocolVersion+1)
		}
	})
}

func TestStoppedNodeIsRemovedAfterDeadAfter(t *testing.T) {
	suite.Long(t)
	virtual(t, func(t *testing.T) {
		all := filledCluster(t, 4, Options{DeadAfter: 10 * time.Second})
		terminate(t, 0, all[3])
		awaitMembers(t, all[:3])
		checkKept(t, all[:3], 1)
	})
}

func TestPreparedSequentialStopMovesNothing(t *testing.T) {
	suite.Long(t)
	virtual(t, func(t *testing.T) {
		all := filledCluster(t, 6, Options{Durable: true})
		assignments := all[0].Meta().Generation
		if err := all[0].metadata.proposeMeta(t.Context(), meta.Command{Kind: meta.PrepareStop}); err != nil {
			t.Fatal(err)
		}
		for _, n := range all {
			if took := terminate(t, 0, n); took >= scaleDownDelay {
				t.Errorf("stopping %s took %s", n.ID(), took)
			}
			time.Sleep(3 * time.Second)
		}
		for i, n := range all {
			all[i] = start(t, n.opts)
		}
		awaitMembers(t, all)
		checkKept(t, all, 1)
		if moved := all[0].Meta().Generation - assignments; moved != 0 {
			t.Errorf("%d replicas moved", moved)
		}
		terminate(t, 0, all[3:]...) // the restart has enabled scaling down again
		awaitMembers(t, all[:3])
	})
}
