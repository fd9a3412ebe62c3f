package wal_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/cluster/wal"
	"github.com/cachedserver/cached/cluster/wal/simdisk"
)

// steppedDisk holds each sync until the test receives from step, or until free is closed.
type steppedDisk struct {
	*simdisk.Disk
	step, free chan struct{}
}

type steppedFile struct {
	wal.File
	disk *steppedDisk
}

func (d *steppedDisk) wait() {
	select {
	case d.step <- struct{}{}:
	case <-d.free:
	}
}

func (d *steppedDisk) OpenFile(name string, flag int) (wal.File, error) {
	f, err := d.Disk.OpenFile(name, flag)
	return steppedFile{f, d}, err
}

func (d *steppedDisk) SyncDir(dir string) error { d.wait(); return d.Disk.SyncDir(dir) }
func (f steppedFile) Sync() error               { f.disk.wait(); return f.File.Sync() }

var rotatedKey = wal.Key{Group: 1, Generation: 1}

func rotatedEntry(index uint64) *raft.Log {
	return &raft.Log{Index: index, Term: 1, Data: []byte(fmt.Sprint(index, strings.Repeat("x", 300)))}
}

// checkPrefix opens a disk, and checks that it has the first entries without a gap and accepts more.
func checkPrefix(t *testing.T, o wal.Options, disk *simdisk.Disk, least uint64) {
	t.Helper()
	o.FS = disk
	w, err := wal.Open(o)
	if err != nil {
		t.Fatalf("%v\n%s", err, disk)
	}
	defer w.Close()

	s := w.Store(rotatedKey)
	last, _ := s.LastIndex()
	for i := uint64(1); i <= max(last, least); i++ {
		var e raft.Log
		if err := s.GetLog(i, &e); err != nil || string(e.Data) != string(rotatedEntry(i).Data) {
			t.Fatalf("entry %d of at least %d: %v\n%s", i, least, err, disk)
		}
	}
	if err := errors.Join(s.StoreLog(rotatedEntry(last+1)), w.Flush()); err != nil {
		t.Fatal(err)
	}
}

// TestAppendsContinueDuringRotation holds each sync of a rotation, appends meanwhile, and then crashes.
func TestAppendsContinueDuringRotation(t *testing.T) {
	for _, keys := range []*atrest.Ring{nil, someKeys(t)} {
		synctest.Test(t, func(t *testing.T) {
			disk := &steppedDisk{simdisk.New(), make(chan struct{}), make(chan struct{})}
			o := wal.Options{Dir: "log", FS: disk, Sync: wal.EverySecond, Segment: 4 << 10, Keys: keys}
			go func() { <-disk.step; <-disk.step }() // for the first segment
			w, err := wal.Open(o)
			if err != nil {
				t.Fatal(err)
			}
			defer w.Close()
			defer close(disk.free)

			var last, synced uint64
			store := func() {
				last++
				if err := w.Store(rotatedKey).StoreLog(rotatedEntry(last)); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
			}
			for segment := uint64(1); segment <= 3; segment++ {
				for _, end := w.End(); end < o.Segment; _, end = w.End() {
					store()
				}
				for _, step := range []string{"new file", "directory", "previous segment", "head"} {
					covered := last
					store()
					store()

					t.Logf("segment %d, before the sync of the %s", segment, step)
					checkPrefix(t, o, disk.Crash(false, nil), last)
					lost := o
					lost.AfterPowerLoss = true
					checkPrefix(t, lost, disk.Crash(true, nil), synced)
					for seed := range uint64(30) {
						checkPrefix(t, lost, disk.Crash(true, rand.New(rand.NewPCG(seed, last))), synced)
					}

					<-disk.step
					synctest.Wait()
					if step == "previous segment" || step == "head" {
						synced = covered
					}
				}
				if number, _ := w.End(); number != segment+1 {
					t.Fatalf("the head is segment %d, want %d", number, segment+1)
				}
			}
		})
	}
}

// TestShortenedSegmentIsDetected removes whole records from the end of the previous segment.
func TestShortenedSegmentIsDetected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := simdisk.New()
		o := wal.Options{Dir: "log", FS: disk, Sync: wal.Never, Segment: 1 << 10}
		w, err := wal.Open(o)
		if err != nil {
			t.Fatal(err)
		}
		ends := []int64{0}
		for i := uint64(1); i <= 5; i++ {
			if err := w.Store(rotatedKey).StoreLog(rotatedEntry(i)); err != nil {
				t.Fatal(err)
			}
			if i == 2 {
				_ = w.Flush()
			}
			synctest.Wait()
			_, end := w.End()
			ends = append(ends, end)
		}
		_ = w.Close()

		shortened := func(entries int) *simdisk.Disk {
			d := disk.Crash(false, nil)
			f, err := d.OpenFile("log/0000000000000001.wal", os.O_RDWR)
			if err != nil || f.Truncate(ends[entries]) != nil {
				t.Fatal("cannot truncate the segment", err)
			}
			return d
		}
		o.FS = shortened(3)
		if _, err := wal.Open(o); !errors.Is(err, wal.ErrCorrupt) {
			t.Errorf("without a power loss: %v", err)
		}
		o.FS, o.AfterPowerLoss = shortened(1), true
		if _, err := wal.Open(o); !errors.Is(err, wal.ErrCorrupt) {
			t.Errorf("with a synced entry missing: %v", err)
		}
		checkPrefix(t, o, shortened(3), 3)
	})
}
