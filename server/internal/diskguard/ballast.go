package diskguard

import (
	"os"
	"path/filepath"

	"github.com/cachedserver/cached/internal/diskspace"
)

const (
	maxStep    = 2 << 20 // the space that the ballast gives up at a time, unless the disk is tiny
	minSteps   = 4       // the size of an empty node's ballast
	maxBallast = 256 << 20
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

// release frees up to the given bytes. If it fails, the write that needs them reports the error.
func (b ballast) release(bytes int64) { _ = os.Truncate(string(b), max(b.size()-bytes, 0)) }

// grow extends the file to the given size. If it fails, the next measurement retries.
func (b ballast) grow(size int64) {
	f, err := os.OpenFile(string(b), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return
	}
	_ = diskspace.Allocate(f, b.size(), size)
	_ = f.Close()
}

// PrepareStart makes room for the files that a node writes when it starts.
func PrepareStart(dir string) {
	if free, known := diskspace.Free(dir); known && free < maxStep/2 {
		ballastIn(dir).release(maxStep / 2)
	}
}
