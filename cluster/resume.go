package cluster

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/errtext"
)

// savedState tracks the replicas that the previous run saved (save.go).
type savedState struct {
	saved         *savedManifest         // nil if there is nothing left to load; owned by the reconcile loop after Start
	loadFault     atomic.Pointer[string] // why the saved replicas cannot be loaded
	saveProgress  atomic.Int64
	warnedOfSaved bool // owned by the report loop
}

// findSaved accepts the saved replicas if this node cannot have run a replica since it saved them.
func (n *Node) findSaved() error {
	me, m := n.me, &savedManifest{}
	if me.Dir() == "" {
		return nil
	}
	if _, err := os.Stat(n.savedPath("")); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	b, err := os.ReadFile(n.savedPath(manifestFile))
	switch {
	case errors.Is(err, os.ErrNotExist):
		return n.rejectSaved("the manifest file is missing, so the saved data may be incomplete or outdated")
	case err != nil:
		return fmt.Errorf("cannot read the data saved at shutdown: %w", err)
	case json.Unmarshal(b, m) != nil || m.Lineage == 0:
		return n.rejectSaved("the manifest file is corrupt")
	case m.Node != me.Node || m.Incarnation < me.Opened || m.Incarnation > me.PreviousIncarnation():
		return n.rejectSaved("the files come from another node or from an older shutdown")
	}
	for p := range m.Generations { // a missing encryption key or permission fails the startup
		if err := n.readSaved(m.fileName(p), func(io.Reader) error { return nil }); err != nil && !damage(err) {
			return fmt.Errorf("cannot read the data saved at shutdown: %w", err)
		}
	}
	n.saved, n.logWrittenAt, me.Lineage = m, m.SavedAt, 0 // no WAL has newer data
	return n.writeManifest(m)
}

// rejectSaved moves the saved replicas aside, replacing any that were rejected earlier.
func (n *Node) rejectSaved(why string) error {
	n.saved = nil
	to := n.savedPath("") + datadir.AsideSuffix
	if err := errtext.Join(os.RemoveAll(to), os.Rename(n.savedPath(""), to)); err != nil {
		return fmt.Errorf("cannot move the unusable data from the last shutdown out of the way: %w", err)
	}
	n.log.Warn("the data saved at shutdown is unusable; resyncing from peers", "why", why, "moved_to", to)
	return datadir.Sync(n.me.Dir())
}

// lineageWithoutWAL returns the lineage of a node that has no WAL to continue.
func (n *Node) lineageWithoutWAL() uint64 {
	if n.saved != nil {
		return n.saved.Lineage
	}
	return n.me.Incarnation
}

func (n *Node) readSaved(name string, read func(io.Reader) error) error {
	f, err := os.Open(n.savedPath(name))
	if err != nil {
		return err
	}
	defer f.Close() //nolint:errcheck // read only
	r, err := n.options.Keys.NewReader(&savedFile{file: f, progress: &n.saveProgress}, f.Name())
	if err != nil {
		return err
	}
	return read(r)
}

// loadSaved loads the saved replicas that s still assigns to this node, and then deletes all the
// files. It reports whether replicas may be opened. After a failure the files stay valid.
func (n *Node) loadSaved(s *meta.State) bool {
	if n.saved == nil || n.loadFault.Load() != nil {
		return n.saved == nil
	}
	err := n.loadReplicas(s)
	if n.ctx.Err() != nil {
		return false
	}
	if err == nil {
		err = errtext.Join(os.Remove(n.savedPath(manifestFile)), datadir.Sync(n.savedPath("")))
	}
	if err != nil {
		fault := "cannot load the data saved at shutdown: " + err.Error()
		n.loadFault.Store(&fault)
		n.log.Error("cannot load the data saved at shutdown", "dir", n.savedPath(""), "error", err,
			"remedy", "if you can fix the error, do so and restart the node. Otherwise, delete "+n.savedPath("")+" and restart the node to resync from peers")
		return false
	}
	n.log.Info("loaded the data saved at shutdown", "saved_at", n.saved.SavedAt)
	n.saved = nil
	if err := os.RemoveAll(n.savedPath("")); err != nil {
		n.log.Warn("cannot delete leftover data files from the last shutdown", "error", err)
	}
	return true
}

func (n *Node) loadReplicas(s *meta.State) error {
	if len(n.saved.Generations) != s.MaxPartitions() {
		return fmt.Errorf("the saved data has %d partitions according to its manifest, but the cluster has %d", len(n.saved.Generations), s.MaxPartitions())
	}
	errs := make([]error, len(s.Partitions))
	turns := make(chan struct{}, runtime.GOMAXPROCS(0))
	var loading sync.WaitGroup
	for p, part := range s.Partitions {
		loading.Go(func() {
			turns <- struct{}{}
			defer func() { <-turns }()
			if n.ctx.Err() == nil {
				errs[p] = n.loadReplica(p, part)
			}
		})
	}
	n.awaitReplicaChanges(&loading)
	return cmp.Or(errs...)
}

// loadReplica restores the machine of partition p and leaves the Raft state in the replica's place.
func (n *Node) loadReplica(p int, part *meta.Partition) error {
	place, name := &(*n.replicas.Load())[p], n.saved.fileName(p)
	place.newest = n.saved.Generations[p] // a replica that has run must never reopen empty
	want := part.Find(n.me.Node)
	if want == nil || want.Lineage != n.lineage || place.newest == 0 {
		return nil
	}
	// The controller may have chosen this replica to recover the partition just before the node stopped.
	seeds := part.SeedGeneration == place.newest && contains(part.Founders, want.Generation) && n.wal == nil
	if want.Generation != place.newest && !seeds {
		return nil
	}
	if err := n.readSaved(name, group.VerifySuspended); damage(err) {
		n.log.Warn("cannot load a partition from disk; resyncing it from peers", "partition", p, "error", err)
		aside := n.savedPath("") + datadir.AsideSuffix
		if os.MkdirAll(aside, 0o700) == nil {
			os.Rename(n.savedPath(name), filepath.Join(aside, name)) //nolint:errcheck // kept only for inspection, and may be missing
		}
		return nil
	} else if err != nil {
		return err
	}
	machine := &replica{node: n, p: p}
	return n.readSaved(name, func(r io.Reader) (err error) {
		place.suspended, err = group.ReadSuspended(r, machine)
		return err
	})
}

// mayBeOutdated reports whether the replica was resumed and has not caught up with a leader since.
func (r *replica) mayBeOutdated() bool {
	if !r.resumed.Load() {
		return false
	}
	if _, caughtUp := r.group.Fresh(); caughtUp || r.ledIn.Load() != 0 {
		r.resumed.Store(false)
	}
	return r.resumed.Load()
}
