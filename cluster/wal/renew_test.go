package wal

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/internal/test/suite"
)

// contents are all bytes of the files below a directory.
func contents(t *testing.T, dir string) (all []byte) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := os.ReadFile(path)
		all = append(all, b...)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// TestAllFilesFollowANewKey has a log that is in the clear be encrypted, then with another
// key, then be in the clear again, while it is open.
func TestAllFilesFollowANewKey(t *testing.T) {
	suite.Extended(t)
	old, next := strings.Repeat("1", 64), strings.Repeat("2", 64)
	keys := &atrest.Ring{}
	o := Options{Dir: t.TempDir(), Segment: 4 << 10, Keys: keys}
	w := open(t, o)
	s, snapshots := w.Store(Key{1, 1}), w.Snapshots(Key{1, 1})
	sink, err := snapshots.Create(1, 1, 1, raft.Configuration{}, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	fmt.Fprint(sink, "secret snapshot")
	if err := errors.Join(sink.Close(), s.Set([]byte("vote"), []byte("secret vote"))); err != nil {
		t.Fatal(err)
	}
	index := uint64(0)
	for _, step := range []struct {
		name  string
		lines []string
		shows bool
	}{
		{"a first key", []string{old}, false},
		{"a newer key", []string{next, old}, false},
		{"the newer key alone", []string{next}, false},
		{"no encryption", []string{"none", next}, true},
	} {
		keys.Use(ringOf(t, step.lines...).Keys())
		for range 100 {
			index++
			if err := s.StoreLog(entry(index, 1, fmt.Sprint("secret entry ", index))); err != nil {
				t.Fatal(err)
			}
		}
		want := picture(t, w)
		if err := w.Renew(); err != nil {
			t.Fatalf("%s: %v", step.name, err)
		}
		if got := picture(t, w); got != want {
			t.Errorf("%s: before:\n%s\nafter:\n%s", step.name, want, got)
		}
		if got := bytes.Contains(contents(t, o.Dir), []byte("secret")); got != step.shows {
			t.Errorf("%s: what was written shows: %t", step.name, got)
		}
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
		keys.Use(ringOf(t, step.lines[0]).Keys()) // the older keys are not needed any more
		w = open(t, o)
		s, snapshots = w.Store(Key{1, 1}), w.Snapshots(Key{1, 1})
		if got := picture(t, w); got != want {
			t.Errorf("%s: after another start:\n%s", step.name, got)
		}
		metas, err := snapshots.List()
		if err != nil || len(metas) != 1 {
			t.Fatalf("%s: %v, %v", step.name, metas, err)
		}
		_, r, err := snapshots.Open(metas[0].ID)
		if err != nil {
			t.Fatal(err)
		}
		if b, err := io.ReadAll(r); err != nil || string(b) != "secret snapshot" || metas[0].Size != int64(len(b)) {
			t.Errorf("%s: the snapshot is %q, %v, and %d long", step.name, b, err, metas[0].Size)
		}
		_ = r.Close()
	}
	_ = w.Close()
}

func TestWithoutTheKeyNothingIsOpenedOrChanged(t *testing.T) {
	dir := t.TempDir()
	w := open(t, Options{Dir: dir, Keys: ringOf(t, strings.Repeat("1", 64))})
	if err := w.Store(Key{1, 1}).StoreLog(entry(1, 1, "x")); err != nil {
		t.Fatal(err)
	}
	_ = w.Close()
	before := contents(t, dir)
	for _, keys := range []*atrest.Ring{nil, ringOf(t, strings.Repeat("2", 64))} {
		if _, err := Open(Options{Dir: dir, Keys: keys}); !errors.Is(err, atrest.ErrKey) || errors.Is(err, ErrCorrupt) {
			t.Errorf("opened with %v", err)
		}
	}
	if !bytes.Equal(contents(t, dir), before) {
		t.Error("the files have changed")
	}
}
