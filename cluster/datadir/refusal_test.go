package datadir

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"go.etcd.io/bbolt"
)

func TestCheckDoesNotWriteTheMetadata(t *testing.T) {
	dir := t.TempDir()
	startMember(t, dir, nil)
	before, err := os.ReadFile(filepath.Join(dir, MetaFile))
	must(t, err)

	load(t, dir, nil)
	after, err := os.ReadFile(filepath.Join(dir, MetaFile))
	must(t, err)
	if !bytes.Equal(before, after) {
		t.Error("the check has changed the file")
	}
}

func TestStoreWithoutBucketsCountsAsMissing(t *testing.T) {
	dir := t.TempDir()
	db, err := bbolt.Open(filepath.Join(dir, MetaFile), 0o600, nil)
	must(t, err)
	must(t, db.Close())
	if summary, err := readMetaSummary(dir, nil); err != nil || summary.exists {
		t.Errorf("got %+v, %v", summary, err)
	}
}

func TestOverwriteChangesOnlyFilesOfOnePage(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	if overwrite(path, []byte("text")) {
		t.Error("a missing file was created")
	}

	must(t, WriteFile(path, []byte("the first text")))
	for _, text := range []string{"shorter", "longer than the first text"} {
		ok := overwrite(path, []byte(text))
		if overwrite(path, make([]byte, pageSize+1)) {
			t.Error("more than a page was written")
		}
		if got, err := os.ReadFile(path); !ok || err != nil || string(got) != text {
			t.Errorf("got %q, %t, %v; want %q", got, ok, err, text)
		}
	}
}
