package encryption

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/server/config"
)

// aclOnly is the Layout of a standalone node with an ACL file at that path.
type aclOnly string

func (aclOnly) ClusterDir() string { return "" }
func (a aclOnly) ACLFile() string  { return string(a) }

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// open returns the Keys of a node with an unencrypted ACL file, and the path of their key file.
func open(t *testing.T, dir, aclFile, key string) (*Keys, string) {
	t.Helper()
	keyFile, cfg := filepath.Join(t.TempDir(), "keys"), config.New()
	write(t, keyFile, key)
	write(t, aclFile, "user default on nopass ~* &* +@all\n")
	if err := cfg.Load([]string{"--dir", dir, "--encryption-key-file", keyFile}, nil, nil); err != nil {
		t.Fatal(err)
	}
	k, err := Open(cfg, slog.New(slog.DiscardHandler), aclOnly(aclFile))
	if err != nil {
		t.Fatal(err)
	}
	return k, keyFile
}

func TestRotationKeepsAKeyUntilNoFileNeedsIt(t *testing.T) {
	dir, old, next := t.TempDir(), strings.Repeat("1", 64), strings.Repeat("2", 64)
	aclFile, now := filepath.Join(dir, "users.acl"), time.Now()
	k, keyFile := open(t, dir, aclFile, old)
	tick := func() string {
		t.Helper()
		now = now.Add(checkInterval)
		k.Tick(now)
		id, err := atrest.KeyOf(aclFile)
		if err != nil || id != k.Ring().Keys().ID() || k.OutdatedFiles() != 0 {
			t.Fatalf("the ACL file has key %q (%v), and %d files are outdated", id, err, k.OutdatedFiles())
		}
		return id
	}
	first := tick()
	if write(t, keyFile, next); k.Load() == nil {
		t.Error("a key that is in use was dropped")
	}
	if write(t, keyFile, next+"\n"+old); tick() == first {
		t.Error("the new key was not loaded")
	}
	write(t, keyFile, next)
	if err := k.Load(); err != nil {
		t.Errorf("dropping an unused key: %v", err)
	}
}

func TestACLFileOutsideDirStaysUnencrypted(t *testing.T) {
	aclFile := filepath.Join(t.TempDir(), "users.acl")
	k, _ := open(t, t.TempDir(), aclFile, strings.Repeat("1", 64))
	k.Tick(time.Now())
	if id, err := atrest.KeyOf(aclFile); id != "" || err != nil || k.OutdatedFiles() != 0 {
		t.Errorf("the ACL file has key %q (%v), and %d files are outdated", id, err, k.OutdatedFiles())
	}
}
