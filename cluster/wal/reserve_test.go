package wal

import (
	"bytes"
	"log/slog"
	"os"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cachedserver/cached/cluster/atrest"
)

// TestSyncedEntriesTakeReservedPlace looks at the file as a crash would leave it.
func TestSyncedEntriesTakeReservedPlace(t *testing.T) {
	inBothForms(t, checkSyncedEntriesTakeReservedPlace)
}

func checkSyncedEntriesTakeReservedPlace(t *testing.T, keys *atrest.Ring) {
	dir := t.TempDir()
	w := open(t, Options{Keys: keys, Dir: dir})
	defer w.Close()
	s := w.Store(Key{1, 1})
	store := func(index uint64, data string) (length int) {
		t.Helper()
		if err := s.StoreLog(entry(index, 1, data)); err != nil {
			t.Fatal(err)
		}
		b, err := os.ReadFile(segmentPath(dir, 1))
		if err != nil {
			t.Fatal(err)
		}
		return len(b)
	}
	length := store(1, "first")
	for i := uint64(2); i <= 20; i++ {
		if now := store(i, "data that ends with zeros\x00\x00\x00"); now != length {
			t.Fatalf("entry %d made the file grow from %d to %d bytes", i, length, now)
		}
	}
	number, end := w.End()
	if n, e, err := FindEnd(nil, dir); err != nil || n != number || e != end || int64(length) <= end {
		t.Errorf("segment %d of %d bytes ends at %d; by its file segment %d does at %d", number, length, end, n, e)
	}

	crashed, want := t.TempDir(), picture(t, w)
	b, err := os.ReadFile(segmentPath(dir, 1))
	if err == nil {
		err = os.WriteFile(segmentPath(crashed, 1), b, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	var said bytes.Buffer
	again := open(t, Options{Keys: keys, Dir: crashed, Logger: slog.New(slog.NewTextHandler(&said, nil))})
	defer again.Close()
	if got := picture(t, again); got != want || said.Len() > 0 {
		t.Errorf("after a crash:\n%s\nwant:\n%s\nsaid: %s", got, want, said.String())
	}
}

// TestOnlyTheLastSegmentHasReservedPlace: nodes of earlier releases take zeros at the end of
// another one for damage.
func TestOnlyTheLastSegmentHasReservedPlace(t *testing.T) {
	dir := t.TempDir()
	w := open(t, Options{Dir: dir, Segment: 1 << 10})
	for i := uint64(1); i <= 50; i++ {
		if err := w.Store(Key{1, 1}).StoreLog(entry(i, 1, "some data")); err != nil {
			t.Fatal(err)
		}
	}
	check := func(segments []*segment) {
		t.Helper()
		for _, s := range segments {
			if b, err := os.ReadFile(s.path); err != nil || int64(len(b)) != s.size {
				t.Errorf("segment %d has %d bytes, its file %d: %v", s.number, s.size, len(b), err)
			}
		}
	}
	if len(w.segments) < 2 {
		t.Fatal("there is one segment")
	}
	check(w.segments[:len(w.segments)-1])
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	check(w.segments)
}

// smallDisk has room for records, and not for what is reserved.
type smallDisk struct {
	system
	refused atomic.Int32
}

type smallFile struct {
	File
	disk *smallDisk
}

func (d *smallDisk) OpenFile(name string, flag int) (File, error) {
	f, err := d.system.OpenFile(name, flag)
	return smallFile{f, d}, err
}

func (f smallFile) WriteAt(b []byte, at int64) (int, error) {
	if len(b) < 1<<10 {
		return f.File.WriteAt(b, at)
	}
	f.disk.refused.Add(1)
	n, _ := f.File.WriteAt(b[:1<<10], at)
	return n, syscall.ENOSPC
}

func TestADiskWithoutRoomToReserveTakesEntries(t *testing.T) {
	disk, dir := &smallDisk{}, t.TempDir()
	w := open(t, Options{Dir: dir, FS: disk})
	defer w.Close()
	for i := uint64(1); i <= 10; i++ {
		if err := w.Store(Key{1, 1}).StoreLog(entry(i, 1, "some data")); err != nil {
			t.Fatal(err)
		}
	}
	if n := disk.refused.Load(); n != 1 {
		t.Errorf("the disk was asked for room %d times", n)
	}
	if b, err := os.ReadFile(segmentPath(dir, 1)); err != nil || int64(len(b)) != w.Size() {
		t.Errorf("the file has %d bytes, its records %d: %v", len(b), w.Size(), err)
	}
}
