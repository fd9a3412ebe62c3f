package claim

import (
	"testing"
	"time"

	"github.com/cachedserver/cached/server/internal/goheap"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/reserve"
)

func TestWaitingRepliesAndOtherWindowsEndASubmission(t *testing.T) {
	server, err := network.New(network.Options{Goroutines: true})
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close(t.Context())

	node := newNode(t)
	node.Network, node.Heap = server, goheap.NewStandalone(node.Keyspace, time.Now())
	var c, others Claim
	c.Init(node, network.Detached(0), idleSession{})
	others.Init(node, network.Detached(0), idleSession{})

	batch := reserve.ReadBatch.Of(node.Keyspace.MaxMemory())
	if c.Congested(1, batch-1) || !c.Congested(1, batch) {
		t.Errorf("the local replies are not limited to %d bytes", batch)
	}

	others.StartReads(0, node.Heap.Free()/2)
	if c.Congested(1, 0) || !c.Congested(firstWindow, 0) {
		t.Error("while other windows take half of the free memory, only a few reads should be submitted")
	}

	others.FinishReads(0, 0)
	if c.Congested(firstWindow, 0) {
		t.Error("the window stays small after the other reads were answered")
	}
}
