package clustered

import (
	"context"
	"testing"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// An application may start together with its cluster. The cluster port, which it learns of later, has only database 0.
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
	c, err := client.Dial(ctx, "redis://"+start(buses[0])+"/1", client.WithLazyDial())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()

	start(buses[1])
	for err = c.Set(ctx, "k", []byte("v"), 0); client.IsDown(err) && ctx.Err() == nil; err = c.Set(ctx, "k", []byte("v"), 0) {
		time.Sleep(50 * time.Millisecond)
	}
	if err != nil {
		t.Fatal(err)
	}
}
