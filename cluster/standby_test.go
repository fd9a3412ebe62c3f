package cluster_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
)

// generationsOn returns the generations of a node's replicas, as the peer knows them.
func generationsOn(n *nodetest.Peer, id cluster.NodeID) (list []uint64) {
	for _, part := range n.Meta().Partitions {
		if r := part.Find(id); r != nil {
			list = append(list, r.Generation)
		}
	}
	return list
}

// wantProblem fails the test unless a problem of the status, with its remedy, contains text.
func wantProblem(t *testing.T, n *nodetest.Peer, text string) {
	t.Helper()
	if got := fmt.Sprint(n.Status(t.Context()).Problems); !strings.Contains(got, text) {
		t.Errorf("status reports %s, want %q", got, text)
	}
}

func TestGracefulRestartKeepsOneOfTwoReplicas(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.Trio(t, nodetest.Fast(cluster.Options{Durable: true, Replicas: 2, DeadAfter: time.Minute}))
		nodetest.Fill(t, all)
		before := generationsOn(all[0], "c")
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		if err := all[2].Drain(ctx); err != nil {
			t.Fatal(err)
		}
		all[2].Close()
		nodetest.Fill(t, all[:2])
		time.Sleep(25 * time.Second) // longer than a crashed node or a learner is waited for
		wantProblem(t, all[0], "1m0s (dead-after)")
		nodetest.RestartAll(t, all[2:])
		nodetest.Eventually(t, time.Minute, "c is back", nodetest.Formed(2, all...))
		if after := generationsOn(all[0], "c"); !slices.Equal(before, after) {
			t.Errorf("c had the replicas %v, and has %v", before, after)
		}

		all[0].Close()
		nodetest.CheckKept(t, all[1:], 2)
		nodetest.Eventually(t, 5*time.Second, "all partitions have a leader", func() string {
			if st := all[1].Status(t.Context()); st.Led < st.Count || st.Meta.Leader == "" {
				return nodetest.DescribeStatus(st)
			}
			return ""
		})
		wantProblem(t, all[1], "unreachable for 10s")
	})
}
