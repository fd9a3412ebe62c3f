package wal

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster/atrest"
)

const extension = 1 << 20

func spareFile(t *testing.T, content []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "spare")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestExtensionKeepsItsSpaceAcrossRestarts(t *testing.T) {
	inBothForms(t, func(t *testing.T, keys *atrest.Ring) {
		o := Options{Dir: t.TempDir(), Keys: keys}
		w := open(t, o)
		if err := w.Store(Key{1, 1}).StoreLog(entry(1, 1, "before")); err != nil {
			t.Fatal(err)
		}

		path := spareFile(t, make([]byte, extension))
		for index := uint64(2); index <= 4; index++ { // only the first round finds the file
			err := errors.Join(w.Extend(path), w.Store(Key{1, 1}).StoreLog(entry(index, 1, "after")), w.Reclaim(), w.Renew())
			if err != nil || !w.Extended() {
				t.Fatalf("the log is not extended: %v", err)
			}
			want := picture(t, w)
			if err := w.Close(); err != nil {
				t.Fatal(err)
			}

			w = open(t, o)
			if got := picture(t, w); got != want {
				t.Errorf("after a restart:\n%s\nwant:\n%s", got, want)
			}
			if info, err := os.Stat(segmentPath(o.Dir, 2)); err != nil || info.Size() != extension {
				t.Fatalf("the extension was cut off: %v", err)
			}
		}
		w.Close()
	})
}

func TestCompactionLeavesTheExtensionAlone(t *testing.T) {
	w := open(t, Options{Dir: t.TempDir(), Sync: Never})
	defer w.Close()
	s := w.Store(Key{1, 1})
	err := errors.Join(s.StoreLog(entry(1, 1, strings.Repeat("dead", 100))), s.StoreLog(entry(2, 1, "live")),
		w.Extend(spareFile(t, make([]byte, extension))), s.DeleteRange(1, 1), w.Reclaim(), w.Renew())
	if _, statErr := os.Stat(segmentPath(w.opts.Dir, 1)); err != nil || statErr != nil {
		t.Fatalf("the first segment was compacted on a full disk: %v, %v", err, statErr)
	}

	w.Mend()
	err = w.Renew()
	if _, statErr := os.Stat(segmentPath(w.opts.Dir, 1)); err != nil || statErr == nil {
		t.Errorf("the first segment remains after the space has returned: %v", err)
	}
}

func TestExtendRefusesAFileThatIsNotBlank(t *testing.T) {
	w := open(t, Options{Dir: t.TempDir()})
	defer w.Close()
	for _, content := range [][]byte{nil, append(make([]byte, extension), 1)} {
		if err := w.Extend(spareFile(t, content)); !errors.Is(err, errNotBlank) || w.Extended() {
			t.Errorf("with a file of %d bytes, Extend returned %v", len(content), err)
		}
	}
	if err := w.Store(Key{1, 1}).StoreLog(entry(1, 1, "data")); err != nil {
		t.Error(err)
	}
}
