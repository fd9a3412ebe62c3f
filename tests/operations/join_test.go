package operations

import (
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// TestANodeMayStartBeforeTheClusterItJoins has it told neither that there is one partition, nor a
// moment at which the first node is there.
func TestANodeMayStartBeforeTheClusterItJoins(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	r := testcluster.Prepare(t, testcluster.Options{Nodes: 2, Args: []string{"--maxmemory", "128mb"}})
	first, second := r.Node(0), r.Node(1)
	noError(t, second.Start())
	noError(t, first.Start("--partitions", "1"))
	noError(t, first.AwaitReady(time.Minute))
	noError(t, first.AwaitStatus("both nodes have the one partition", time.Minute, func(s *cluster.Status) bool {
		return s.Count == 1 && len(s.Nodes) == 2 && s.Nodes[0].Replicas == 1 && s.Nodes[1].Replicas == 1
	}))
}

// TestAJoinerTakesTheClustersNumberOfPartitions, whatever it was told.
func TestAJoinerTakesTheClustersNumberOfPartitions(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	r := testcluster.Run(t, options(1, "--replicas", "1"))
	b, err := r.Add("--partitions", "64")
	noError(t, err)
	noError(t, b.AwaitReady(time.Minute))
	if !b.Logged("ignoring the partitions setting", `"configured":"64"`) {
		t.Error("it does not say so")
	}
	if got := configGet(t, b, "partitions"); got != "[partitions 16]" {
		t.Errorf("it says %q", got)
	}
}
