package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"sync"
)

// scratch owns a temporary directory, and the devices, mounts and processes that depend on it.
// An interrupt closes it too, because devices and mounts would outlive the benchmark.
type scratch struct {
	dir string

	mu       sync.Mutex
	releases []func() error
	closed   bool
}

func newScratch() (*scratch, error) {
	s := new(scratch)
	clusters.Store(s, nil)
	create := func() (err error) {
		s.dir, err = os.MkdirTemp("", "bench-disks")
		return err
	}
	return s, s.acquire(create, func() error { return os.RemoveAll(s.dir) })
}

// acquire calls create. If that succeeds, Close will call release.
func (s *scratch) acquire(create, release func() error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return errors.New("interrupted")
	}

	if err := create(); err != nil {
		return err
	}
	s.releases = append(s.releases, release)
	return nil
}

// Close releases everything, in the reverse order of its creation.
func (s *scratch) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, release := range slices.Backward(s.releases) {
		if err := release(); err != nil {
			say("cleanup of %s failed: %v", s.dir, err)
		}
	}
	s.releases, s.closed = nil, true
}

// shell runs a script with arguments, and stops at its first failing command.
func shell(script string, args ...string) error {
	out, err := exec.Command("sh", append([]string{"-ec", script, "sh"}, args...)...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("sh -ec %q %q: %w: %s", script, args, err, out)
	}
	return nil
}
