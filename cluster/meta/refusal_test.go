package meta

import (
	"errors"
	"testing"
)

func TestBatchReportsAllRefusalsOnOneLine(t *testing.T) {
	_, err := Apply(New(), Command{Kind: Many, Batch: []Command{
		{Kind: Drain, ID: "n1"},
		{Kind: Born, Birth: &Birth{ClusterID: "c", Partitions: 1, Replicas: 1}},
		{Kind: Drain, ID: "n1"},
	}})
	if !errors.Is(err, ErrStale) || !errors.Is(err, ErrNoNode) || errors.Is(err, ErrRefused) {
		t.Fatalf("got %v, want only ErrStale and ErrNoNode", err)
	}
	if want := "the cluster has not been created yet; no such node in the cluster (n1)"; err.Error() != want {
		t.Errorf("got %q, want %q", err, want)
	}
}
