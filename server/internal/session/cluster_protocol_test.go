package session_test

import (
	"context"
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/internal/servertest"
)

// startWithProtocol starts a one-node cluster that speaks the given protocol version, or the current one for 0.
func startWithProtocol(t *testing.T, version uint32) *Server {
	t.Helper()
	srv := listenWithProtocol(t, version)
	if err := srv.OpenCluster(); err != nil {
		t.Fatal(err)
	}
	servertest.Eventually(t, "the node is ready", func() bool { return srv.Ready() == nil })
	return srv
}

// listenWithProtocol is like startWithProtocol, but does not start the cluster node.
func listenWithProtocol(t *testing.T, version uint32) *Server {
	t.Helper()
	dir, cfg := t.TempDir(), config.New()
	args := []string{"--port", "1", "--http-port", "0", "--cluster-enabled", "yes", "--partitions", "1",
		"--replicas", "1", "--drain-timeout", "0", "--dir", dir}
	if err := cfg.Load(args, nil, nil); err != nil {
		t.Fatal(err)
	}
	srv, err := New(cfg, Options{
		Logger: slog.New(slog.DiscardHandler), AnyPort: true, ClusterDir: filepath.Join(dir, "cluster"), Protocol: version,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := srv.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	if err := srv.Listen(); err != nil {
		t.Fatal(err)
	}
	return srv
}
