package diskspace

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestFreeSpaceIsCountedInFragments(t *testing.T) {
	if got, known := available(&unix.Statfs_t{Blocks: 100, Bavail: 10, Frsize: 4096, Bsize: 1 << 20}); got != 40960 || !known {
		t.Errorf("got %d, %t", got, known)
	}
}

func TestFileSystemWithoutASizeIsUnknownAndNotFull(t *testing.T) {
	if _, known := available(&unix.Statfs_t{Frsize: 4096}); known {
		t.Error("a file system without blocks has a known size")
	}
	if got, known := available(&unix.Statfs_t{Blocks: 100, Frsize: 4096}); got != 0 || !known {
		t.Errorf("a full file system has %d, %t", got, known)
	}
}
