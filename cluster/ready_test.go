package cluster_test

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/test/suite"
)

// TestANodeWithLearnersIsNotReady looks at each role that a node's replica may have.
func TestANodeWithLearnersIsNotReady(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		a := nodetest.Start(t, nodetest.Fast(cluster.Options{NodeID: "a", Dir: t.TempDir()}))
		nodetest.Eventually(t, 20*time.Second, "one node", nodetest.Formed(1, a))
		for role, want := range map[meta.Role]bool{meta.Learner: false, meta.Promoting: false, meta.Voter: true, meta.Leaving: true} {
			s := *a.Meta()
			s.Partitions = slices.Clone(s.Partitions)
			part := *s.Partitions[3]
			part.Replicas = slices.Clone(part.Replicas)
			part.Replicas[0].Role = role
			s.Partitions[3] = &part
			if ready, why := a.AllVote(&s); ready != want {
				t.Errorf("%s: ready %t, %q", role, ready, why)
			}
		}
	})
}

// TestEachCloseWaitsForTheEnd: what the machine stands on may go then.
func TestEachCloseWaitsForTheEnd(t *testing.T) {
	suite.Extended(t)
	t.Parallel()
	a := nodetest.Start(t, nodetest.Fast(cluster.Options{NodeID: "a", Dir: t.TempDir()}))
	nodetest.Eventually(t, 20*time.Second, "one node", nodetest.Formed(1, a))
	var closing sync.WaitGroup
	var closed atomic.Int32
	resume := a.Toy.Block() // it is being called
	for range 2 {
		closing.Go(func() {
			a.Close()
			closed.Add(1)
		})
	}
	time.Sleep(200 * time.Millisecond)
	if closed.Load() != 0 {
		t.Error("a node is closed while its machine is at work")
	}
	resume()
	closing.Wait()
}

// TestANodeThatHasNotJoinedIsNotReady: clients sent to it would get nothing but errors. Only
// nodes that wait for each other are, as some systems start one when the last is ready.
func TestANodeThatHasNotJoinedIsNotReady(t *testing.T) {
	nowhere := nodetest.Fast(cluster.Options{Join: []string{"127.0.0.1:1"}})
	if ready, why := nodetest.Start(t, nowhere).Ready(); ready || !strings.Contains(why, "not a member of a cluster yet") {
		t.Errorf("with nobody to join: %v %q", ready, why)
	}
	nowhere.BootstrapExpect = 3
	if ready, why := nodetest.Start(t, nowhere).Ready(); !ready {
		t.Errorf("before a cluster is formed: %q", why)
	}
}
