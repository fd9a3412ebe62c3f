package persistence

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/tests/internal/harness"
)

// defaultNode is a standalone node without a save setting.
type defaultNode struct {
	t *testing.T
	*peer.Process
}

func startDefault(t *testing.T, dir string, settings ...string) defaultNode {
	t.Helper()
	return defaultNode{t, peer.Run(t, peer.Cached(peer.Binary(t), append(settings, "--dir", dir)...).WithDefaultSave())}
}

func (n defaultNode) do(words ...string) any {
	n.t.Helper()
	return harness.Must(n.t, harness.AwaitLoaded(n.t, harness.Dial(n.t, n.Process)), words...)
}

func (n defaultNode) expect(key, want string) {
	n.t.Helper()
	got := ""
	if value := n.do("GET", key); value != nil {
		got = harness.Text(value)
	}
	if got != want {
		n.t.Errorf("%s on %s is %q, want %q", key, n.Addr, got, want)
	}
}

func (n defaultNode) stop() {
	n.t.Helper()
	if err := n.Stop(time.Minute); err != nil {
		n.t.Fatal(err)
	}
}

func (n defaultNode) start() {
	n.t.Helper()
	if err := n.Restart(); err != nil {
		n.t.Fatal(err)
	}
}

func TestRestartKeepsKeysByDefault(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := startDefault(t, dir)
	n.do("SET", "k", "v")
	n.stop()
	startDefault(t, dir).expect("k", "v") // on another port
}

func TestEmptySaveLoadsASnapshotButWritesNone(t *testing.T) {
	t.Parallel()
	n := startDefault(t, t.TempDir(), "--save", "")
	n.do("SET", "k", "v")
	n.do("SAVE")
	n.do("SET", "k", "later")
	n.stop()
	n.start()
	n.expect("k", "v")
}

func TestNodeLeavesNoFiles(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	startDefault(t, dir).stop()
	for _, settings := range [][]string{{"--save", ""}, {"--evict", "all"}} {
		n := startDefault(t, dir, settings...)
		n.do("SET", "k", "v")
		n.stop()
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) > 0 {
		t.Errorf("the directory has %v (%v)", files, err)
	}
}

func TestFailedDefaultSnapshotRefusesNothing(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "missing")
	n := startDefault(t, dir)
	n.do("SET", "k", "v")
	if _, err := harness.Dial(t, n.Process).Do("SAVE"); err == nil {
		t.Fatal("SAVE succeeded")
	}
	n.do("SET", "k", "later")
	n.stop()
}

func TestNodesInOneDirectoryKeepTheirOwnKeys(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	first := startDefault(t, dir)
	first.do("SET", "owner", "first")
	first.do("SAVE")
	second := startDefault(t, dir)
	second.expect("owner", "")
	first.stop()
	second.Kill() // before its first snapshot
	second.start()
	second.expect("owner", "")
	second.do("SET", "owner", "second")
	second.stop()
	second.start()
	first.start()
	first.expect("owner", "first")
	second.expect("owner", "second")
}

func TestNodeKeepsItsKeysIfAnotherTookItsSnapshot(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	first := startDefault(t, dir)
	first.do("SET", "owner", "first")
	first.stop()
	second := startDefault(t, dir)
	second.do("SET", "owner", "second")
	first.start()
	second.stop()
	first.stop()
	first.start()
	second.start()
	first.expect("owner", "first")
	second.expect("owner", "second")
}
