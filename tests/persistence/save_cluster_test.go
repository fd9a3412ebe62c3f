package persistence

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// SAVE on a node of a cluster writes all copies that the node has, as a replica's in Redis
// Cluster does: a lone node reads the file.
func TestANodeOfAClusterSavesItsCopies(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	c := testcluster.RunInProcess(t, "--save", "1 1")
	w := harness.DialWire(t, c.Nodes[0].Addr())
	for i := range 300 {
		harness.Expect(t, w, fmt.Sprintf("SET k%d v%d", i, i), "OK")
	}
	harness.Expect(t, w, "RPUSH list a b c", "(integer) 3")
	first := c.Nodes[0].Node()
	c.Await("the first node has copies of all keys", func() bool { // INFO counts those of the cluster
		return slices.ContainsFunc(first.Status(t.Context()).Nodes, func(n cluster.NodeStatus) bool { return n.ID == first.ID() && n.Keys == 301 })
	})
	dir := dirOf(t, w)
	if _, err := os.Stat(dir + "/dump.rdb"); err == nil {
		t.Error("there is a snapshot already: save points are for lone nodes")
	}
	harness.Expect(t, w, "SAVE", "OK")

	cfg := config.New()
	if err := cfg.Load([]string{"--port", "1", "--http-port", "0", "--save", "3600 1", "--dir", dir}, nil, nil); err != nil {
		t.Fatal(err)
	}
	srv, err := server.New(cfg, server.Options{Logger: slog.New(slog.DiscardHandler), AnyPort: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { srv.Close(t.Context()) })
	if err := srv.Listen(); err != nil {
		t.Fatal(err)
	}
	if err := srv.Recover(); err != nil {
		t.Fatal(err)
	}
	harness.Expect(t, harness.DialWire(t, srv.Addr()), "DBSIZE", "(integer) 301", "GET k7", `"v7"`, "LRANGE list 0 -1", "1) \"a\"\n2) \"b\"\n3) \"c\"")

	last := harness.DialWire(t, c.Nodes[2].Addr())
	dir = dirOf(t, last)
	last.Send("SHUTDOWN", "SAVE")
	<-c.Nodes[2].Done()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	c.Nodes[2].Close(ctx)
	if _, err := os.Stat(dir + "/dump.rdb"); err != nil {
		t.Errorf("SHUTDOWN SAVE: %v", err)
	}
}

// dirOf is a node's dir.
func dirOf(t *testing.T, w *harness.Wire) string {
	t.Helper()
	_, dir, _ := strings.Cut(w.Do(t, "CONFIG GET dir"), `2) "`)
	return strings.Trim(dir, "\"\n")
}
