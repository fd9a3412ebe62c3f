package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// generationsOn returns the generations of a node's replicas, as the peer knows them.
func generationsOn(n *peer, id NodeID) (list []uint64) {
	for _, part := range n.Meta().Partitions {
		if r := part.Find(id); r != nil {
			list = append(list, r.Generation)
		}
	}
	return list
}

// wantProblem fails the test unless a problem of the status, with its remedy, contains text.
func wantProblem(t *testing.T, n *peer, text string) {
	t.Helper()
	if got := fmt.Sprint(n.Status(t.Context()).Problems); !strings.Contains(got, text) {
		t.Errorf("status reports %s, want %q", got, text)
	}
}

func TestGracefulRestartKeepsOneOfTwoReplicas(t *testing.T) {
	virtual(t, func(t *testing.T) {
		all := trio(t, fast(Options{Durable: true, Replicas: 2, DeadAfter: time.Minute}))
		fill(t, all)
		before := generationsOn(all[0], "c")
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		if err := all[2].Drain(ctx); err != nil {
			t.Fatal(err)
		}
		all[2].Close()
		fill(t, all[:2])
		time.Sleep(25 * time.Second) // longer than a crashed node or a learner is waited for
		wantProblem(t, all[0], "1m0s (dead-after)")
		restartAll(t, all[2:])
		eventually(t, time.Minute, "c is back", formed(2, all...))
		if after := generationsOn(all[0], "c"); !slices.Equal(before, after) {
			t.Errorf("c had the replicas %v, and has %v", before, after)
		}

		all[0].Close()
		checkKept(t, all[1:], 2)
		eventually(t, 5*time.Second, "all partitions have a leader", func() string {
			if st := all[1].Status(t.Context()); st.Led < st.Count || st.Meta.Leader == "" {
				return describeStatus(st)
			}
			return ""
		})
		wantProblem(t, all[1], "unreachable for 10s")
	})
}
