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
