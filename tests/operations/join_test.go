package operations

import (
	"fmt"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/tests/peer"
	"github.com/cachedserver/cached/tests/suite"
)

// TestANodeMayStartBeforeTheClusterItJoins has it told neither that there is one partition, nor a
// moment at which the first node is there.
func TestANodeMayStartBeforeTheClusterItJoins(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	r := &rack{t: t, bin: peer.Binary(t), args: []string{"--maxmemory", "128mb"}}
	for i := range 2 {
		r.boxes = append(r.boxes, &box{rack: r, name: fmt.Sprint("n", i+1), port: freePorts(t), dir: t.TempDir()})
	}
	first, second := r.boxes[0], r.boxes[1]
	second.start()
	t.Cleanup(second.kill)
	first.start("--partitions", "1")
	t.Cleanup(first.kill)
	first.awaitReady(time.Minute)
	first.await("both nodes have the one partition", time.Minute, func(s *cluster.Status) bool {
		return s.Count == 1 && len(s.Nodes) == 2 && s.Nodes[0].Replicas == 1 && s.Nodes[1].Replicas == 1
	})
}

// TestAJoinerTakesTheClustersNumberOfPartitions, whatever it was told.
func TestAJoinerTakesTheClustersNumberOfPartitions(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	r := newRack(t, 1, "--replicas", "1")
	b := r.add("--partitions", "64")
	b.awaitReady(time.Minute)
	if !b.said("ignoring --partitions", `"configured":64`) {
		t.Errorf("it does not say so:\n%s", tail(b.log.String(), 2000))
	}
	if got := b.setting("partitions"); got != "[partitions 16]" {
		t.Errorf("it says %q", got)
	}
}
