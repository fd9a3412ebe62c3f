package config

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestRewriteDoesNotBlockReaders(t *testing.T) {
	c := New()
	c.file = filepath.Join(t.TempDir(), "cached.conf")
	if err := syscall.Mkfifo(c.file, 0o600); err != nil {
		t.Fatal(err)
	}
	done := make(chan error)
	go func() { done <- c.rewriteFile(c.refs, nil) }()
	pipe, err := os.OpenFile(c.file, os.O_WRONLY, 0) // returns once the rewrite has opened the file
	if err != nil {
		t.Fatal(err)
	}
	if c.mu.TryLock() {
		c.mu.Unlock()
	} else {
		t.Error("the settings are locked while the file is read")
	}
	if err := errors.Join(pipe.Close(), <-done); err != nil {
		t.Fatal(err)
	}
}
