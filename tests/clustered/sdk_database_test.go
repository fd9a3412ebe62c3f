package clustered

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// An application may start together with its cluster. It learns of the cluster ports only later.
func TestSDKUsesDatabase1OfAClusterThatFormsAfterDial(t *testing.T) {
	suite.Long(t)
	buses := []string{port.Addr(t), port.Addr(t)}
	start := func(bus string) string {
		p, _ := harness.StartCached(t, "--dir", t.TempDir(), "--bus-port", port.Of(bus), "--cluster-port", port.Of(port.Addr(t)),
			"--join", buses[0]+","+buses[1], "--bootstrap-expect", "2", "--partitions", "auto", "--evict-db", "1")
		return p.Addr
	}

	ctx, cancel := context.WithTimeout(t.Context(), testcluster.Timeout)
	defer cancel()
	running, absent := start(buses[0]), port.Addr(t)
	clients := make([]*client.Client, 40) // many, because the transport picks one of its addresses at random
	var dials sync.WaitGroup
	for i := range clients {
		url := "redis://" + absent + "," + running + "/1"
		if i == 0 {
			url = "redis://" + running + "/1"
		}
		dials.Go(func() {
			c, err := client.Dial(ctx, url, client.WithLazyDial(), client.WithLogger(slog.New(slog.DiscardHandler)))
			if err != nil {
				t.Error(err)
				return
			}
			t.Cleanup(func() { c.Close() })
			clients[i] = c
		})
	}
	if dials.Wait(); t.Failed() {
		return
	}

	// Dial has made its first attempt, so every client has seen a cluster without nodes.
	start(buses[1])
	for _, c := range clients {
		err := c.Set(ctx, "k", []byte("v"), 0)
		for ; client.IsDown(err) && ctx.Err() == nil; err = c.Set(ctx, "k", []byte("v"), 0) {
			time.Sleep(50 * time.Millisecond)
		}
		if err != nil {
			t.Fatal(err)
		}
		if topology, err := c.Topology(ctx); err != nil || !topology.Cluster {
			t.Fatalf("the client does not route: %+v, %v", topology, err)
		}
	}
	harness.Expect(t, harness.DialWire(t, running), "EXISTS k", "(integer) 0", "SELECT 1", "OK", "EXISTS k", "(integer) 1")
}
