package cluster

import (
	"path/filepath"

	"github.com/cachedserver/cached/cluster/datadir"
)

// noteWritten is called every second, and at the end.
func (n *Node) noteWritten() {
	if n.me.Dir() == "" {
		return
	}
	w := datadir.Progress{Boot: n.boot, Peers: n.book.hasSaved()}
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
	if err := datadir.WriteProgress(n.me.Dir(), w); err != nil {
		n.log.Debug("cannot save the file that tracks the current size of the WAL", "file", filepath.Join(n.me.Dir(), datadir.ProgressFile), "error", err)
	}
}
