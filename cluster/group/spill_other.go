//go:build !linux

package group

import (
	"errors"
	"os"
)

func createSpillFile(string) (*os.File, error) { return nil, errors.ErrUnsupported }
