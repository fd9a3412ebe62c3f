package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// written is how far the files of a node's dir have come, noted every second beside them: a
// copy that is older, or was cut short, does not reach so far. It is not synced, so that it
// costs nothing; what it says of the last segment's length holds for one boot.
type written struct {
	Segment   uint64 `json:"segment"` // number of the log's last one
	Bytes     int64  `json:"bytes"`   // of that
	Boot      string `json:"boot"`
	MetaTerm  uint64 `json:"meta_term"`
	MetaIndex uint64 `json:"meta_index"` // applied
	Peers     bool   `json:"peers"`      // there is a list of them
}

const writtenFile = "written.json"

// readWritten returns nothing where nothing was noted.
func readWritten(dir string) (w written) {
	b, err := os.ReadFile(filepath.Join(dir, writtenFile))
	if err != nil || json.Unmarshal(b, &w) != nil {
		return written{}
	}
	return w
}

// takeWritten reads what was noted and removes it: from now on the files change.
func takeWritten(dir string) (w written, err error) {
	if dir == "" {
		return w, nil
	}
	w = readWritten(dir)
	if err := os.Remove(filepath.Join(dir, writtenFile)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return w, fmt.Errorf("cluster: %w", err)
	}
	return w, nil
}

// noteWritten is called every second, and at the end.
func (n *Node) noteWritten() {
	if n.me.dir == "" {
		return
	}
	w := written{Boot: n.boot, Peers: n.book.hasSaved()}
	if g := n.metadata.group.Load(); g != nil {
		w.MetaTerm, w.MetaIndex = g.Term(), g.Applied()
	}
	if n.wal != nil {
		w.Segment, w.Bytes = n.wal.End()
	}
	if w == n.noted {
		return
	}
	n.noted = w
	path := filepath.Join(n.me.dir, writtenFile)
	err := os.WriteFile(path+".new", encode(w), 0o600)
	if err == nil {
		err = os.Rename(path+".new", path)
	}
	if err != nil {
		n.log.Debug("cannot save the file that tracks the current size of the WAL", "file", path, "error", err)
	}
}
