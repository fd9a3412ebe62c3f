package outlook

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/persist"
)

func configOf(t *testing.T, dir, args string) *config.Config {
	t.Helper()
	cfg := config.New()
	if err := cfg.Load(append(strings.Fields(args), "--dir", dir), nil, nil); err != nil {
		t.Fatal(err)
	}
	return cfg
}

func TestSnapshotIsUnusedOnlyWhenJoining(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "dump.rdb"), []byte("REDIS0011\xff\x00\x00\x00\x00\x00\x00\x00\x00"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := Unused(configOf(t, dir, "--save 60 1 --cluster-enabled yes"), true); got != nil {
		t.Errorf("bootstrapping: %q", got)
	}
	if got := Unused(configOf(t, dir, "--save 60 1 --join 127.0.0.1:1"), true); len(got) != 1 || !strings.Contains(got[0], "cached import-rdb") {
		t.Errorf("joining: %q", got)
	}
}

func TestInterruptedImportNeedsItsSource(t *testing.T) {
	if CheckImportSource(persist.Files{Log: "log"}) == nil {
		t.Error("a log that the settings no longer load was accepted")
	}
	if err := CheckImportSource(persist.Files{Log: "log", Source: "log"}); err != nil {
		t.Error(err)
	}
}
