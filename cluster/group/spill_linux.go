package group

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"

	"github.com/cachedserver/cached/internal/spool"
)

// spillReserve is the disk space that is left for the cluster metadata and for other programs.
const spillReserve = 256 << 20

// createSpillFile returns an unlinked file in dir.
func createSpillFile(dir string) (*os.File, error) {
	var fs unix.Statfs_t
	switch err := unix.Statfs(dir, &fs); {
	case err != nil:
		return nil, err
	case uint32(fs.Type) == unix.TMPFS_MAGIC || uint32(fs.Type) == unix.RAMFS_MAGIC:
		return nil, errors.New("the data directory is in memory")
	case fs.Bavail*uint64(fs.Bsize) < spillReserve+spillFileBytes:
		return nil, errors.New("the disk is nearly full")
	}
	return spool.Create(dir, "resync-*.tmp")
}
