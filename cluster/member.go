package cluster

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"time"

	"go.etcd.io/bbolt"
)

// Member is what a folder tells of the node that lives in it.
type Member struct {
	Node    NodeID // "" if that cannot be read
	Name    string // of its cluster
	Running bool   // a process has the folder open
	Import  ImportState
	Saved   bool // its last stop saved its in-memory replicas
	HasWAL  bool // the node last ran with Options.Durable
}

// MemberIn tells whether a node that belongs to a cluster keeps itself in a folder
// (Options.Dir), without a change to it.
func MemberIn(dir string) (m Member, lives bool) {
	if dir == "" {
		return m, false
	}
	path := filepath.Join(dir, metaFile)
	info, err := os.Stat(path)
	metadata := err == nil && info.Size() > 0
	var me identity
	b, err := os.ReadFile(filepath.Join(dir, identityFile))
	if err == nil && json.Unmarshal(b, &me) == nil && me.Node != "" {
		m.Node, m.Name, lives = me.Node, me.Name, me.Cluster != ""
		m.Import, m.HasWAL = readImportState(dir), me.Lineage != 0
		_, err := os.Stat(filepath.Join(dir, savedDir, manifestFile))
		m.Saved = err == nil
	} else {
		lives = metadata // it tells who the node is
	}
	if lives && metadata {
		m.Running = isOpen(path)
	}
	return m, lives
}

// isOpen says whether a process has a meta store open.
func isOpen(path string) bool {
	err := guarded(func() error {
		db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true, Timeout: 50 * time.Millisecond})
		if err != nil {
			return err
		}
		return db.Close()
	})
	return errors.Is(err, bbolt.ErrTimeout)
}
