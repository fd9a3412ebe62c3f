package cluster_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
)

// TestAllMembersMayLeaveAtOnce: nobody is left who could take anything over, so nobody waits.
func TestAllMembersMayLeaveAtOnce(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.Trio(t, nodetest.Fast(cluster.Options{DeadAfter: time.Minute}))
		nodetest.Fill(t, all)
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		var leaving sync.WaitGroup
		for _, n := range all {
			leaving.Go(func() {
				if err := n.Drain(ctx); err != nil {
					t.Errorf("drain of %s: %v", n.ID(), err)
				}
				n.Close()
			})
		}
		leaving.Wait()
	})
}

func TestLastLiveNodesStopWithoutWaiting(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.Trio(t, nodetest.Fast(cluster.Options{DeadAfter: time.Minute}))
		all[2].Close()
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		drained := make(chan error, 2)
		go func() { drained <- all[0].Drain(ctx) }()
		if time.Sleep(12 * time.Second); len(drained) > 0 {
			t.Fatal("a took the majority from b, which stays")
		}
		go func() { drained <- all[1].Drain(ctx) }()
		for range 2 {
			if err := <-drained; err != nil {
				t.Errorf("a node waited for the drain timeout: %v", err)
			}
		}
	})
}

func TestKeepQuorumHoldsAStoppingNodeUntilItsPeerReturns(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.Trio(t, nodetest.Fast(cluster.Options{DeadAfter: 20 * time.Second, DrainTimeout: 5 * time.Second, KeepQuorum: true}))
		all[2].Close()
		drained := make(chan error, 1)
		go func() { drained <- all[0].Drain(t.Context()) }()
		if time.Sleep(30 * time.Second); len(drained) > 0 {
			t.Fatalf("the node left while the quorum needed it: %v", <-drained)
		}
		nodetest.Fill(t, all[:2])
		nodetest.Again(t, all[2], all[1])
		if err := <-drained; err != nil {
			t.Errorf("after the peer returned: %v", err)
		}
	})
}
