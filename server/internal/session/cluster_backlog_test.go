package session_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
)

func TestLastingBacklogMovesOtherReplicasAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &faultyCluster{order: []int{0, 1, 2, 3, 4}, keys: strings.NewReplacer()}
		g.virtualNodes = newVirtual(t, 5, "--partitions", "16", "--maxmemory", "4gb", "--colocate", "job:")
		g.adjust = func(_ int, o *Options) {
			o.AdjustCluster = func(o *cluster.Options) { o.UsableMemory = func() int64 { return 1 << 20 } }
		}
		g.start()
		defer g.close()
		defer g.kill()
		c := g.clients[0]
		for i := range 100 {
			c.Do(fmt.Sprintf("SETRANGE page:%d 2000 x", i))
		}
		const backlog = "SETRANGE job:all 800000 x"
		c.Do(backlog)
		time.Sleep(10 * time.Second)
		c.Expect("DEL job:all", "(integer) 1")
		time.Sleep(20 * time.Second)
		if surplus := g.servers[0].Node().Meta().Surplus; surplus != nil {
			t.Fatalf("a brief backlog has the surplus %v", surplus)
		}

		c.Do(backlog)
		time.Sleep(10 * time.Second)
		leader := g.servers[0].Node().Status(t.Context()).Meta.Leader
		g.network.Pause(leader)
		observer := g.servers[slices.IndexFunc(g.servers, func(s *Server) bool { return s.Node().ID() != leader })].Node()
		g.await("another controller", func() bool { now := observer.Status(t.Context()).Meta.Leader; return now != "" && now != leader })
		g.network.Resume(leader)
		g.await("relief for the backlog's nodes", func() bool {
			s := observer.Meta()
			return s.CheckColocation() == nil && !slices.ContainsFunc(s.Partitions[15].Replicas, func(r meta.Replica) bool { return s.Carries(r.Node) > 6 })
		})
		c.Expect("DBSIZE", "(integer) 101")
	})
}
