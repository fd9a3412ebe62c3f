package persist

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster/atrest"
)

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// withLog starts a node with appendonly, runs use, and stops the node.
func withLog(t *testing.T, dir string, use func(*rig)) {
	t.Helper()
	r := newRig(t, dir, "--appendonly", "yes")
	r.recover()
	use(r)
	noError(t, r.disk.Close(NoSave))
}

func TestFailedFirstStartDoesNotHideTheSnapshot(t *testing.T) {
	dir := t.TempDir()
	r := newRig(t, dir)
	r.run("SET old v")
	noError(t, r.disk.Close(SaveOnce))
	path := r.disk.SnapshotPath()
	intact, err := os.ReadFile(path)
	noError(t, err)

	noError(t, os.WriteFile(path, intact[:len(intact)-10], 0o600))
	r = newRig(t, dir, "--appendonly", "yes")
	if _, err := r.disk.Recover(false); err == nil {
		t.Fatal("a truncated snapshot was loaded")
	}
	noError(t, r.disk.Close(NoSave))

	noError(t, os.WriteFile(path, intact, 0o600))
	withLog(t, dir, func(r *rig) { r.run("SET new v") })
	noError(t, os.Remove(path))
	withLog(t, dir, func(r *rig) { r.expect("EXISTS old new", ":2") })
}

func TestLogFilesWithoutAManifestAreKept(t *testing.T) {
	for name, lose := range map[string]func(string) error{
		"missing": os.Remove,
		"empty":   func(path string) error { return os.Truncate(path, 0) },
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			withLog(t, dir, func(r *rig) { r.run("SET old v") })
			logDir := filepath.Join(dir, "appendonlydir")
			manifest, err := os.ReadFile(filepath.Join(logDir, "appendonly.aof.manifest"))
			noError(t, err)
			noError(t, lose(filepath.Join(logDir, "appendonly.aof.manifest")))
			withLog(t, dir, func(r *rig) { r.run("SET new v") })

			kept, err := filepath.Glob(filepath.Join(logDir, "orphaned-*"))
			if err != nil || len(kept) != 1 {
				t.Fatalf("kept in %v: %v", kept, err)
			}
			noError(t, os.WriteFile(filepath.Join(kept[0], "appendonly.aof.manifest"), manifest, 0o600))
			other := t.TempDir()
			noError(t, os.Rename(kept[0], filepath.Join(other, "appendonlydir")))
			withLog(t, other, func(r *rig) { r.expect("EXISTS old", ":1") })
		})
	}
}

func TestOutlookFailsForALogThatCannotBeOpened(t *testing.T) {
	dir := t.TempDir()
	keys, err := atrest.ParseKeys(strings.Repeat("ab", 32))
	noError(t, err)
	r := newRig(t, dir, "--appendonly", "yes")
	r.keys.Use(keys)
	r.recover()
	noError(t, r.disk.Close(NoSave))
	cfg := r.disk.o.Config
	_, err = Outlook(cfg, r.keys, "")
	noError(t, err)
	if _, err := Outlook(cfg, &atrest.Ring{}, ""); !errors.Is(err, atrest.ErrKey) {
		t.Errorf("without the key: %v", err)
	}
	noError(t, os.Remove(filepath.Join(dir, "appendonlydir", "appendonly.aof.1.incr.log")))
	if _, err := Outlook(cfg, r.keys, ""); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("without the file: %v", err)
	}
}
