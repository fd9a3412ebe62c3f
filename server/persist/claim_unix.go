//go:build unix

package persist

import (
	"errors"
	"os"
	"syscall"
)

// tryLock takes an exclusive lock that lasts until f is closed.
func tryLock(f *os.File) error {
	err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return errLocked
	}
	return err
}
