package watch

import (
	"path/filepath"

	"github.com/cachedserver/cached/cluster/datadir"
)

// NoteWritten is called every second, and at the end.
func (w *Watcher) NoteWritten() {
	if w.me.Dir() == "" {
		return
	}
	progress := datadir.Progress{Boot: w.proc.Boot(), Peers: w.peers.Book().HasSaved()}
	if g := w.metadata.Group(); g != nil {
		progress.MetaTerm, progress.MetaIndex = g.Term(), g.Applied()
	}
	if w.hooks.WAL() != nil {
		progress.Segment, progress.Bytes = w.hooks.WAL().End()
	}
	if progress == w.noted {
		return
	}
	w.noted = progress
	if err := datadir.WriteProgress(w.me.Dir(), progress); err != nil {
		w.log.Debug("cannot save the file that tracks the current size of the WAL", "file", filepath.Join(w.me.Dir(), datadir.ProgressFile), "error", err)
	}
}
