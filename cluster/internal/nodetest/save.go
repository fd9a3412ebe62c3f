package nodetest

import (
	"slices"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
)

// SavedPartitions is the number of partitions of SavingTrio.
const SavedPartitions = 2

// SavingTrio starts three nodes and writes once to each partition.
func SavingTrio(t *testing.T, o cluster.Options) []*Peer {
	t.Helper()
	o.Partitions, o.DeadAfter = SavedPartitions, time.Hour
	all := Trio(t, Fast(o))
	Eventually(t, time.Minute, "three metadata voters", func() string {
		if slices.ContainsFunc(all, func(n *Peer) bool { return n.Metadata.Voters() < 3 }) {
			return "a node sees fewer"
		}
		return ""
	})
	Increment(t, all)
	return all
}

// Increment increments "counter" in each partition of SavingTrio.
func Increment(t *testing.T, all []*Peer) {
	t.Helper()
	for p := range SavedPartitions {
		Add(t, all, p, "counter")
	}
}

// WantCounter checks the counters of Increment.
func WantCounter(t *testing.T, all []*Peer, want int) {
	t.Helper()
	for p := range SavedPartitions {
		if got := Read(t, all, p, "counter"); got != want {
			t.Fatalf("partition %d: counter = %d, want %d", p, got, want)
		}
	}
}

// SaveAndStop closes nodes and saves their replicas.
func SaveAndStop(t *testing.T, nodes ...*Peer) {
	t.Helper()
	for _, n := range nodes {
		if err := n.SaveAndClose(false); err != nil {
			t.Fatal(err)
		}
	}
}

// StopWithoutSaving closes nodes.
func StopWithoutSaving(nodes ...*Peer) {
	for _, n := range nodes {
		n.Close()
	}
}
