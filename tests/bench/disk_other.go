//go:build !linux

package main

import (
	"errors"
	"fmt"
)

func (*scratch) newDisk() (*disk, error) {
	return nil, fmt.Errorf("throttled disks need Linux: %w", errors.ErrUnsupported)
}

func (*disk) used() (float64, error) { return 0, errors.ErrUnsupported }
