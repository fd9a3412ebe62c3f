package cluster

import (
	"path/filepath"

	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/internal/join"
	"github.com/cachedserver/cached/cluster/internal/replicas"
)

// Member is what a folder tells of the node that lives in it.
type Member struct {
	Node    NodeID // "" if that cannot be read
	Name    string // of its cluster
	Running bool   // a process has the folder open
	Import  ImportState
	Saved   bool // its last stop saved its in-memory replicas
	HasWAL  bool // the node last ran with Options.Durable
	TLSPort int  // Options.TLSPort of its last start; 0 if it had none
}

// MemberIn tells whether a node that belongs to a cluster keeps itself in a folder
// (Options.Dir), without a change to it.
func MemberIn(dir string) (m Member, lives bool) {
	if dir == "" {
		return m, false
	}
	metadata := datadir.HasMeta(dir)
	if me := datadir.PeekIdentity(dir); me != nil && me.Node != "" {
		m.Node, m.Name, lives = me.Node, me.Name, me.Cluster != ""
		m.Import, m.HasWAL, m.TLSPort = join.ReadImportState(dir), me.Lineage != 0, me.TLSPort
		m.Saved = replicas.HasSavedReplicas(dir)
	} else {
		lives = metadata // it tells who the node is
		_, _, err := datadir.ReadLineage(filepath.Join(dir, datadir.WALDir))
		m.HasWAL = err == nil
	}
	if lives && metadata {
		m.Running = datadir.InUse(dir)
	}
	return m, lives
}

// FileKeys returns the ID of the encryption key of each file in a node's data directory
// (Options.Dir). See datadir.FileKeys.
func FileKeys(dir string) (keys map[string]string, err error) { return datadir.FileKeys(dir) }
