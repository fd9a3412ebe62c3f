package group

import (
	"errors"
	"io"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// TestNobodyWaitsForAnEntryThatRaftDropsWhenItShutsDown fails, too, if a release of Raft renames the field.
func TestNobodyWaitsForAnEntryThatRaftDropsWhenItShutsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := raft.DefaultConfig()
		c.LocalID, c.BatchApplyCh, c.LogOutput = "a", true, io.Discard
		store := raft.NewInmemStore()
		_, transport := raft.NewInmemTransport("a")
		r, err := raft.NewRaft(c, &raft.MockFSM{}, store, store, raft.NewInmemSnapshotStore(), transport)
		if err != nil {
			t.Fatal(err)
		}
		if err := r.Shutdown().Error(); err != nil {
			t.Fatal(err)
		}
		stopped := make(chan struct{})
		close(stopped)
		for range 50 { // Raft puts about every second into its queue, which nobody reads
			if err := awaitFuture(r.Apply([]byte("entry"), 0), stopped); !errors.Is(err, raft.ErrRaftShutdown) {
				t.Fatal(err)
			}
		}
	})
}
