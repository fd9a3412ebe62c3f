package datadir

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster/atrest"
)

var discard = slog.New(slog.DiscardHandler)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func load(t *testing.T, dir string, keys *atrest.Ring) *Identity {
	t.Helper()
	me, err := LoadIdentity(dir, "", keys, discard)
	must(t, err)
	return me
}

// startMember writes the files that a cluster member writes when it starts.
func startMember(t *testing.T, dir string, keys *atrest.Ring) *Identity {
	t.Helper()
	me := load(t, dir, keys)
	store, err := OpenMetaStore(filepath.Join(dir, MetaFile), keys)
	must(t, err)
	must(t, errors.Join(store.SetOwner(me.Disk, me.Incarnation), store.Close()))
	me.Cluster, me.Promised, me.Opened = "c", true, me.Incarnation
	must(t, me.Save())
	return me
}

func parseKeys(t *testing.T, digits ...string) *atrest.Keys {
	t.Helper()
	var text string
	for _, digit := range digits {
		text += strings.Repeat(digit, 64) + "\n"
	}
	keys, err := atrest.ParseKeys(text)
	must(t, err)
	return keys
}

func TestRestartKeepsIdentityAndRaisesIncarnation(t *testing.T) {
	dir := t.TempDir()
	first := startMember(t, dir, nil)
	second := load(t, dir, nil)
	if second.Node != first.Node || second.Disk != first.Disk || second.Lost() || len(second.Moved()) > 0 {
		t.Errorf("identity changed from %+v to %+v", first, second)
	}
	if second.Incarnation <= first.Incarnation || second.PreviousIncarnation() != first.Incarnation {
		t.Errorf("incarnation %d with predecessor %d follows %d", second.Incarnation, second.PreviousIncarnation(), first.Incarnation)
	}
	if _, err := LoadIdentity(dir, "other", nil, discard); err == nil {
		t.Error("the directory was loaded with another node ID")
	}
}

func TestUnusableMetadataMakesANewDisk(t *testing.T) {
	for name, damage := range map[string]func(t *testing.T, path string){
		"missing": func(t *testing.T, path string) { must(t, os.Remove(path)) },
		"corrupt": func(t *testing.T, path string) { must(t, os.WriteFile(path, bytes.Repeat([]byte("x"), 1<<16), 0o600)) },
		"foreign": func(t *testing.T, path string) {
			must(t, os.Rename(filepath.Join(startMember(t, t.TempDir(), nil).Dir(), MetaFile), path))
		},
		"behind the recorded progress": func(t *testing.T, path string) {
			must(t, WriteProgress(filepath.Dir(path), Progress{MetaIndex: 7}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			before, path := startMember(t, dir, nil), filepath.Join(dir, MetaFile)
			damage(t, path)
			after := load(t, dir, nil)
			if after.Node != before.Node || after.Disk == before.Disk || after.Promised || HasMeta(dir) {
				t.Errorf("identity changed from %+v to %+v", before, after)
			}
			if name != "missing" && !slices.Contains(after.Moved(), path+AsideSuffix) {
				t.Errorf("moved aside %q, want the metadata store", after.Moved())
			}
		})
	}
}

func TestClusterFilesWithoutIdentityMarkItLost(t *testing.T) {
	dir := t.TempDir()
	must(t, WriteFile(filepath.Join(dir, PeersFile), []byte(`{"b":"127.0.0.1:1"}`)))
	if !load(t, dir, nil).Lost() {
		t.Error("a used directory was treated as new")
	}
	if load(t, t.TempDir(), nil).Lost() {
		t.Error("an empty directory was treated as used")
	}
}

func TestRenewEncryptsWithThePrimaryKey(t *testing.T) {
	dir, keys := t.TempDir(), &atrest.Ring{}
	keys.Use(parseKeys(t, "1"))
	me := startMember(t, dir, keys)
	me.OwnSecret = "text"
	must(t, me.Save())
	store, err := OpenMetaStore(filepath.Join(dir, MetaFile), keys)
	must(t, err)
	if !InUse(dir) {
		t.Error("InUse is false while the store is open")
	}
	keys.Use(parseKeys(t, "2", "1"))
	must(t, errors.Join(me.Renew(), store.Renew(), store.Close()))

	files, err := FileKeys(dir)
	must(t, err)
	for _, name := range []string{IdentityFile, MetaFile} {
		if got, want := files[filepath.Join(dir, name)], keys.Keys().ID(); got != want {
			t.Errorf("%s has key %q, want %q", name, got, want)
		}
	}
	keys.Use(parseKeys(t, "1"))
	if _, err := LoadIdentity(dir, "", keys, discard); !errors.Is(err, atrest.ErrKey) {
		t.Errorf("loading with the old key returned %v, want ErrKey", err)
	}
	keys.Use(parseKeys(t, "2"))
	if got := load(t, dir, keys); got.OwnSecret != me.OwnSecret || got.Disk != me.Disk {
		t.Errorf("identity changed from %+v to %+v", me, got)
	}
}
