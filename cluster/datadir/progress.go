package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/cachedserver/cached/internal/atomicfile"
)

// Progress records how far the files of a data directory have been written, so that an outdated or
// truncated copy of one can be detected. It is saved without fsync to keep it cheap. Bytes is
// therefore valid only until the machine reboots.
type Progress struct {
	Segment   uint64 `json:"segment"` // number of the WAL's last segment
	Bytes     int64  `json:"bytes"`   // length of that segment
	Boot      string `json:"boot"`
	MetaTerm  uint64 `json:"meta_term"`
	MetaIndex uint64 `json:"meta_index"` // last applied entry
	Peers     bool   `json:"peers"`      // PeersFile exists
}

// readProgress returns the zero Progress if the file is missing or malformed.
func readProgress(dir string) (p Progress) {
	b, err := os.ReadFile(filepath.Join(dir, ProgressFile))
	if err != nil || json.Unmarshal(b, &p) != nil {
		return Progress{}
	}
	return p
}

// TakeProgress returns the progress of the previous run. It deletes the record, because the files
// are about to change.
func TakeProgress(dir string) (p Progress, err error) {
	if dir == "" {
		return p, nil
	}
	p = readProgress(dir)
	if err := os.Remove(filepath.Join(dir, ProgressFile)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return p, fmt.Errorf("cannot update the data directory: %w", err)
	}
	return p, nil
}

// WriteProgress replaces the record in dir, without fsync.
func WriteProgress(dir string, p Progress) error {
	b, err := json.Marshal(p)
	if err != nil {
		return err
	}
	return atomicfile.Write(filepath.Join(dir, ProgressFile), b, atomicfile.Options{NoSync: true})
}
