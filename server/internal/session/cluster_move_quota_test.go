package session_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster"
)

func TestMoveIsRefusedUntilItFitsTheQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &faultyCluster{order: []int{0, 1, 2}, keys: strings.NewReplacer()}
		g.virtualNodes = newVirtual(t, 3, "--partitions", "16", "--maxmemory", "4gb")
		g.start()
		defer g.close()
		defer g.kill()
		c, node := g.clients[0], g.servers[0].Node()
		c.Expect("PREFIX SET page: POLICY noeviction QUOTA 1mb", "OK")
		for i := range 100 {
			c.Do(fmt.Sprintf("SETRANGE page:%d 7000 x", i))
		}
		time.Sleep(time.Second) // all nodes adopt the quota
		var err error
		move := func() bool {
			_, err = node.Colocate(t.Context(), "page:")
			return err == nil || errors.Is(err, cluster.ErrMoveTooLarge)
		}
		if g.await("a refusal", move); err == nil || !strings.Contains(err.Error(), "Raise the quota to 2mb") {
			t.Fatalf("got %v", err)
		}
		c.Expect("PREFIX SET page: POLICY noeviction QUOTA 2mb", "OK")
		time.Sleep(time.Second)
		g.await("the move", func() bool { return move() && err == nil })
		c.Expect("DBSIZE", "(integer) 100")

		// A quota of evictable keys is normally full.
		c.Expect("PREFIX SET hot: POLICY allkeys-lru QUOTA 1mb", "OK")
		time.Sleep(time.Second)
		for i := range 200 {
			c.Do(fmt.Sprintf("SETRANGE hot:%d 7000 x", i))
		}
		g.await("the move of evictable keys", func() bool {
			_, err = node.Colocate(t.Context(), "hot:")
			return err == nil
		})
		c.Expect("EXISTS page:0 page:99", "(integer) 2")
	})
}
