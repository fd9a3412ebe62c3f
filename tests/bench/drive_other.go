//go:build !linux

package main

import (
	"errors"
	"fmt"
)

// run needs Linux's epoll.
func (d *drive) run() (driven, error) {
	return driven{}, fmt.Errorf("drive: %w but on Linux", errors.ErrUnsupported)
}

// runRelay needs Linux's epoll.
func runRelay([]string) error { return fmt.Errorf("relay: %w but on Linux", errors.ErrUnsupported) }
