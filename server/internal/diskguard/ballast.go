package diskguard

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/diskspace"
)

const (
	maxStep    = 2 << 20 // the space that the ballast gives up at a time, unless the disk is tiny
	minSteps   = 4       // the size of an empty node's ballast
	maxBallast = 256 << 20
	piece      = 256 << 10 // the size of one allocation, because btrfs frees only whole extents
	block      = 4096
)

// ballast is the path of a file that holds disk space for a restart, for deletions and for the snapshot after them.
type ballast string

func ballastIn(dir string) ballast { return ballast(filepath.Join(dir, "recovery-space")) }

func (b ballast) size() int64 {
	info, err := os.Stat(string(b))
	if err != nil {
		return 0
	}
	return info.Size()
}

// release frees up to the given bytes, and reports whether the node can allocate space afterwards. It cannot if the
// file system keeps the freed blocks, for a snapshot or to refill the reserve of root.
func (b ballast) release(bytes int64) (usable bool) {
	size := max(b.size()-bytes, 0)
	_ = os.Truncate(string(b), size)
	err := b.grow(size + block)
	_ = os.Truncate(string(b), size)
	return !diskspace.Full(err)
}

// grow extends the file to the given size.
func (b ballast) grow(size int64) error {
	f, err := os.OpenFile(string(b), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	for from := b.size(); from < size && err == nil; from += piece {
		err = diskspace.Allocate(f, from, min(from+piece, size))
	}
	return errors.Join(err, f.Close())
}

// PrepareStart makes room for the files that a node writes when it starts. If that is impossible, the WAL gets the
// rest of the ballast.
func PrepareStart(o *cluster.Options) {
	b := ballastIn(o.Dir)
	if free, known := diskspace.Free(o.Dir); known && free < maxStep/2 && !b.release(maxStep/2) {
		o.ExtendWAL = string(b)
	}
}
