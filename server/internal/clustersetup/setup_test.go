package clustersetup

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/server/acl"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/internal/certs"
)

func newSetup(t *testing.T, args string) (*Setup, *bytes.Buffer) {
	t.Helper()
	cfg := config.New()
	if err := cfg.Load(append(strings.Fields(args), "--dir", t.TempDir(), "--cluster-enabled", "yes", "--protected-mode", "no"), nil, nil); err != nil {
		t.Fatal(err)
	}
	table, err := command.NewTable(command.Data())
	if err != nil {
		t.Fatal(err)
	}
	users := acl.New(table)
	users.SetDefaultPassword(cfg.String("requirepass"))
	var log bytes.Buffer
	logger := slog.New(slog.NewTextHandler(&log, nil))
	return New(cfg, logger, certs.New(cfg, logger), users, nil), &log
}

func TestReachableBusUsesPasswordsOrIsReportedAsOpen(t *testing.T) {
	for _, c := range []struct {
		args              string
		passwords, warned bool
	}{
		{"--bind 127.0.0.1", false, false},
		{"--bind 127.0.0.1 --requirepass x", true, false},
		{"--bind 0.0.0.0", false, true},
		{"--bind 0.0.0.0 --requirepass x", true, false},
		{"--bind 0.0.0.0 --masterauth x", true, false},
	} {
		s, log := newSetup(t, c.args)
		o, err := s.Options(6379, 7379, 8379)
		if err != nil || bus.HasPassword(o.Passwords) != c.passwords || strings.Contains(log.String(), "anyone who can reach") != c.warned {
			t.Errorf("%s: passwords %v, error %v, log %q", c.args, o.Passwords, err, log)
		}
	}
}

func TestNewClusterHasTheConfiguredPartitions(t *testing.T) {
	if s, _ := newSetup(t, "--partitions 32"); s.Partitions() != 32 {
		t.Errorf("%d partitions, want 32", s.Partitions())
	}
}

func TestLogBytesFollowsMaxmemory(t *testing.T) {
	for limit, want := range map[string]int64{"0": 64 << 20, "32mb": 2 << 20, "320mb": 10 << 20, "8gb": 64 << 20} {
		if s, _ := newSetup(t, "--maxmemory "+limit); LogBytes(s.cfg) != want {
			t.Errorf("maxmemory %s: %d bytes, want %d", limit, LogBytes(s.cfg), want)
		}
	}
}

func TestReplicaPortIsAnnouncedOnlyIfClientsCanReachIt(t *testing.T) {
	for args, want := range map[string]int{
		"--bind 127.0.0.1":              8379,
		"--cluster-announce-port 7379":  8379,
		"--cluster-announce-port 30001": 0,
		"--cluster-announce-port 30001 --cluster-announce-replica-port 30002": 30002,
	} {
		s, _ := newSetup(t, args)
		if o, err := s.Options(6379, 7379, 8379); err != nil || o.ReplicaPort != want {
			t.Errorf("%s: replica port %d, error %v; want %d", args, o.ReplicaPort, err, want)
		}
	}
}
