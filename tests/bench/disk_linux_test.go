package main

import (
	"errors"
	"os"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

func TestADiskCountsItsWritesAndIsRemoved(t *testing.T) {
	suite.Root(t)
	s, err := newScratch()
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	d, err := s.newDisk() // fails unless both limits work
	if err != nil {
		t.Fatal(err)
	}

	w, err := d.writes()
	if err != nil || w.bytes < diskBytesPerSecond/2 || w.requests < diskIOPS/2 {
		t.Errorf("got %+v, error %v; want at least the writes of checkLimits", w, err)
	}

	s.Close()
	for _, path := range []string{s.dir, d.stat} {
		if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s was not removed: %v", path, err)
		}
	}
}
