//go:build !linux

package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/cachedserver/cached/internal/loadgen"
)

// run needs Linux's epoll.
func (d *drive) run() (driven, error) {
	return driven{}, fmt.Errorf("drive: %w but on Linux", errors.ErrUnsupported)
}

// sockets needs Linux's epoll.
type sockets []int

func openSockets([]string, int) (sockets, error) { return nil, errors.ErrUnsupported }
func (sockets) close()                           {}
func (sockets) send(loadgen.Workload) error      { return errors.ErrUnsupported }

func (sockets) sendRandomly(*webRun, int, time.Duration) error { return errors.ErrUnsupported }
