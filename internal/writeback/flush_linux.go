package writeback

import (
	"errors"

	"golang.org/x/sys/unix"
)

// flush waits for the previous step and starts the next, so that the caller works while the disk does.
// Unlike fsync, it does not commit the file system's journal.
func flush(f File) error {
	file, ok := f.(interface{ Fd() uintptr })
	if !ok {
		return f.Sync()
	}

	err := unix.SyncFileRange(int(file.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WAIT_BEFORE|unix.SYNC_FILE_RANGE_WRITE)
	if errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EPERM) || errors.Is(err, unix.EOPNOTSUPP) { // some sandboxes lack the call
		return f.Sync()
	}
	return err
}
