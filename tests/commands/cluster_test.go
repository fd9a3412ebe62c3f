package commands

import (
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/script"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// TestCommandsOnPartitions runs the scripts through one of three nodes, with keys as they are: each
// command, transaction and script has its own in several partitions.
func TestCommandsOnPartitions(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	c := testcluster.RunInProcess(t)
	w, err := script.WireWorld("partitions", c.Nodes[harness.LeastLeading(c)].Addr())
	if err != nil {
		t.Fatal(err)
	}
	w.Like = "cluster"
	runScriptsIn(t, w)
}

// TestCommandsOnCluster runs the scripts through one of three nodes, with keys of one slot.
// TestOnePartition does in the short run.
func TestCommandsOnCluster(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	c := testcluster.RunInProcess(t)
	runScriptsIn(t, clusterWorld(t, c.Nodes[harness.LeastLeading(c)].Addr()))
}

// TestCommandsOnOnePartition runs all that defines what a single node does, through a node that
// leads nothing.
func TestCommandsOnOnePartition(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	c := testcluster.RunInProcess(t, "--partitions", "1")
	w, err := script.WireWorld("replicated", c.Nodes[harness.LeastLeading(c)].Addr())
	if err != nil {
		t.Fatal(err)
	}
	w.Like = "server"
	runScriptsIn(t, w)
}
