package server

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/server/config"
)

// TestTheKeyFileIsFollowed changes it: the ACL file, which was in the clear, is encrypted with the
// first key, and no key is given up that a file still needs.
func TestTheKeyFileIsFollowed(t *testing.T) {
	dir, keys := t.TempDir(), filepath.Join(t.TempDir(), "keys")
	old, next, acl := strings.Repeat("1", 64), strings.Repeat("2", 64), filepath.Join(dir, "users.acl")
	write := func(path, text string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(keys, old)
	write(acl, "user default on nopass ~* &* +@all\nuser planted on\n")
	args := []string{"--dir", dir, "--encryption-key-file", keys, "--aclfile", "users.acl"}
	srv := start(t, args...)
	now := time.Now()
	look := func(id string, older int64) {
		t.Helper()
		now = now.Add(time.Hour)
		srv.encryption.Tick(now)
		b, err := os.ReadFile(acl)
		if got := srv.encryption.Ring().Keys().ID(); err != nil || got != id || srv.encryption.OutdatedFiles() != older || strings.Contains(string(b), "planted") {
			t.Errorf("the first key is %s, not %s; %d files want another; the ACL file is %q, %v", got, id, srv.encryption.OutdatedFiles(), b, err)
		}
	}
	first := srv.encryption.Ring().Keys().ID()
	look(first, 0)
	write(keys, next)
	look(first, 0) // the former is still needed
	write(keys, next+"\n"+old)
	now = now.Add(time.Hour)
	srv.encryption.Tick(now)
	second := srv.encryption.Ring().Keys().ID()
	if second == first {
		t.Error("the new key is not taken")
	}
	look(second, 0)
	write(keys, next+"\n")
	look(second, 0)

	c := dial(t, srv)
	c.Expect("ACL LOAD", "OK", "ACL SAVE", "OK")
	look(second, 0)
	if got := c.Text(`CONFIG SET encryption-key-file ""`); !strings.Contains(got, "users.acl is encrypted with key "+second) {
		t.Errorf("without the keys: %s", got)
	}
	write(keys, old)
	cfg := config.New()
	if err := cfg.Load(args, nil, nil); err != nil {
		t.Fatal(err)
	}
	if _, err := New(cfg, Options{Logger: slog.New(slog.DiscardHandler), AnyPort: true}); err == nil || !strings.Contains(err.Error(), second) {
		t.Errorf("a start with another key: %v", err)
	}
}
