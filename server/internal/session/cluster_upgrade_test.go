package session_test

import (
	"bytes"
	"context"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/internal/servertest"
	"github.com/cachedserver/cached/server/internal/session"
)

func TestNewCommandsWaitForRollingUpgrade(t *testing.T) {
	suite.Long(t)
	introduced := map[string]uint32{
		"DELIFEQ k v":         command.Redis8,
		"BITOP ONE {k}a {k}b": command.Release3,
		"MIRROR INVALIDATE k": command.Release4,
		"RM 0":                command.Release7,

		"PREFIX SETDB 1 POLICY allkeys-lru": command.Release11,
		"PREFIX DELDB 1":                    command.Release11,

		"CONFIG SET port-mode standalone":      meta.FeatureRelease6,
		"CONFIG SET cluster-port-events local": meta.FeatureRelease7,
	}
	for version := uint32(command.Redis8 - 1); version <= command.LatestFeature; version++ {
		c := dial(t, startWithProtocol(t, version))
		for line, needs := range introduced {
			reply := c.Text(line)
			if refused := strings.Contains(reply, "upgrade"); refused != (version < needs) {
				t.Errorf("%s requires protocol %d; a cluster at %d replied %q", line, needs, version, reply)
			}
		}
	}
}

// The gate is skipped from command.LatestFeature on, so a higher requirement would be ignored.
func TestNoCommandRequiresMoreThanLatestFeature(t *testing.T) {
	table, err := session.NewTable()
	if err != nil {
		t.Fatal(err)
	}
	args := bytes.Fields([]byte("COMMAND k FIELDS 1 f v"))
	for _, cmd := range table.All() {
		if cmd.Recent != nil && cmd.Recent(args) > command.LatestFeature {
			t.Errorf("%s requires protocol %d; raise command.LatestFeature", cmd.FullName(), cmd.Recent(args))
		}
	}
}

// startWithProtocol starts a one-node cluster that speaks the given protocol version.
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
