//go:build !linux

package diskspace

import (
	"errors"
	"os"
)

// Free is unknown here.
func Free(string) (bytes int64, known bool) { return 0, false }

// Allocate is not supported here.
func Allocate(*os.File, int64, int64) error { return errors.ErrUnsupported }

// Device is unknown here.
func Device(string) (device uint64, known bool) { return 0, false }

// Reserve is not supported here.
func Reserve(string, int64) error { return errors.ErrUnsupported }
