package replicas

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

	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/internal/status"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/errtext"
)

// findSaved accepts the saved replicas if this node cannot have run a replica since it saved them.
func (h *Host) findSaved() error {
	me, m := h.me, &savedManifest{}
	if me.Dir() == "" {
		return nil
	}
	if _, err := os.Stat(h.savedPath("")); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	b, err := os.ReadFile(h.savedPath(manifestFile))
	switch {
	case errors.Is(err, os.ErrNotExist):
		return h.rejectSaved("the manifest file is missing, so the saved data may be incomplete or outdated")
	case err != nil:
		return fmt.Errorf("cannot read the data saved at shutdown: %w", err)
	case json.Unmarshal(b, m) != nil || m.Lineage == 0:
		return h.rejectSaved("the manifest file is corrupt")
	case m.Node != me.Node || m.Incarnation < me.Opened || m.Incarnation > me.PreviousIncarnation():
		return h.rejectSaved("the files come from another node or from an older shutdown")
	}
	for p := range m.Generations { // a missing encryption key or permission fails the startup
		if err := h.readSaved(m.fileName(p), func(io.Reader) error { return nil }); err != nil && !datadir.Damaged(err) {
			return fmt.Errorf("cannot read the data saved at shutdown: %w", err)
		}
	}
	h.saved, h.logWrittenAt, me.Lineage = m, m.SavedAt, 0 // no WAL has newer data
	h.outlived = m.Outlived
	return h.writeManifest(m)
}

// rejectSaved moves the saved replicas aside, replacing any that were rejected earlier.
func (h *Host) rejectSaved(why string) error {
	h.saved = nil
	to := h.savedPath("") + datadir.AsideSuffix
	if err := errtext.Join(os.RemoveAll(to), os.Rename(h.savedPath(""), to)); err != nil {
		return fmt.Errorf("cannot move the unusable data from the last shutdown out of the way: %w", err)
	}
	h.log.Warn("the data saved at shutdown is unusable; resyncing from peers", "why", why, "moved_to", to)
	return datadir.Sync(h.me.Dir())
}

// lineageWithoutWAL returns the lineage of a node that has no WAL to continue.
func (h *Host) lineageWithoutWAL() uint64 {
	if h.saved != nil {
		return h.saved.Lineage
	}
	return h.me.Incarnation
}

func (h *Host) readSaved(name string, read func(io.Reader) error) error {
	f, err := os.Open(h.savedPath(name))
	if err != nil {
		return err
	}
	defer f.Close() //nolint:errcheck // read only
	r, err := h.options.Keys.NewReader(&savedFile{file: f, progress: &h.saveProgress}, f.Name())
	if err != nil {
		return err
	}
	return read(r)
}

// loadSaved loads the saved replicas that s still assigns to this node, and then deletes all the
// files. It reports whether replicas may be opened. After a failure the files stay valid.
func (h *Host) loadSaved(s *meta.State) bool {
	if h.saved == nil || h.loadFault.Load() != nil {
		return h.saved == nil
	}
	err := h.loadReplicas(s)
	if h.proc.Context().Err() != nil {
		return false
	}
	if err == nil {
		err = errtext.Join(os.Remove(h.savedPath(manifestFile)), datadir.Sync(h.savedPath("")))
	}
	if err != nil {
		fault := "cannot load the data saved at shutdown: " + err.Error()
		h.loadFault.Store(&fault)
		h.log.Error("cannot load the data saved at shutdown", "dir", h.savedPath(""), "error", err,
			"remedy", "if you can fix the error, do so and restart the node. Otherwise, delete "+h.savedPath("")+" and restart the node to resync from peers")
		return false
	}
	h.log.Info("loaded the data saved at shutdown", "saved_at", h.saved.SavedAt)
	h.saved = nil
	if err := os.RemoveAll(h.savedPath("")); err != nil {
		h.log.Warn("cannot delete leftover data files from the last shutdown", "error", err)
	}
	return true
}

func (h *Host) loadReplicas(s *meta.State) error {
	if len(h.saved.Generations) != s.MaxPartitions() {
		return fmt.Errorf("the saved data has %d partitions according to its manifest, but the cluster has %d", len(h.saved.Generations), s.MaxPartitions())
	}
	errs := make([]error, len(s.Partitions))
	turns := make(chan struct{}, runtime.GOMAXPROCS(0))
	var loading sync.WaitGroup
	for p, part := range s.DurablePartitions() {
		loading.Go(func() {
			turns <- struct{}{}
			defer func() { <-turns }()
			if h.proc.Context().Err() == nil {
				errs[p] = h.loadReplica(p, part)
			}
		})
	}
	h.awaitReplicaChanges(&loading)
	return cmp.Or(errs...)
}

// loadReplica restores the machine of partition p and leaves the Raft state in the replica's place.
func (h *Host) loadReplica(p int, part *meta.Partition) error {
	place, name := &(*h.slots.Load())[p], h.saved.fileName(p)
	place.newest = h.saved.Generations[p] // a replica that has run must never reopen empty
	want := part.Find(h.me.Node)
	if want == nil || want.Lineage != h.proc.Lineage() || place.newest == 0 {
		return nil
	}
	// The controller may have chosen this replica to recover the partition just before the node stopped.
	seeds := part.SeedGeneration == place.newest && contains(part.Founders, want.Generation) && h.wal == nil
	if want.Generation != place.newest && !seeds {
		return nil
	}
	if err := h.readSaved(name, group.VerifySuspended); datadir.Damaged(err) {
		h.log.Warn("cannot load a partition from disk; resyncing it from peers", "partition", p, "error", err)
		aside := h.savedPath("") + datadir.AsideSuffix
		if os.MkdirAll(aside, 0o700) == nil {
			os.Rename(h.savedPath(name), filepath.Join(aside, name)) //nolint:errcheck // kept only for inspection, and may be missing
		}
		return nil
	} else if err != nil {
		return err
	}
	machine := &replica{host: h, p: p}
	return h.readSaved(name, func(r io.Reader) (err error) {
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

// HasSavedReplicas reports whether a data directory holds replicas that were saved at a shutdown.
func HasSavedReplicas(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, savedDir, manifestFile))
	return err == nil
}

// Fault returns why the replicas on disk cannot be loaded, or "".
func (h *Host) Fault() string {
	if why := h.loadFault.Load(); why != nil {
		return *why
	}
	return ""
}

// WarnOfSaved logs once that a saved replica on this node is the last copy of its partition.
func (h *Host) WarnOfSaved() {
	s := h.metadata.Meta()
	h.each(func(r *replica) {
		if !h.warnedOfSaved && r.mayBeOutdated() && s.SavedCopy(s.Partition(r.p), []meta.LogEnd{r.reportLeaderless().LogEnd}) != nil {
			h.warnedOfSaved = true
			h.log.Warn("some partitions are unavailable, because the keys that they saved at shutdown may be outdated. Do not kill -9 this node: it has loaded these keys and deleted their files", "remedy", status.SavedRemedy)
		}
	})
}
