package datadir

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/internal/errtext"
)

// MetaSnapshots stores the snapshots of the metadata group in package raft's format: one directory
// per snapshot, with a state file that may be encrypted.
type MetaSnapshots struct {
	raft.SnapshotStore
	dir  string
	keys *atrest.Ring
}

const (
	metaSnapshotsDir = "snapshots"
	metaStateFile    = "state.bin"
)

// OpenMetaSnapshots opens or creates the snapshot store in the data directory dir.
func OpenMetaSnapshots(dir string, keys *atrest.Ring) (*MetaSnapshots, error) {
	store, err := raft.NewFileSnapshotStore(dir, 2, io.Discard)
	if err != nil {
		return nil, errtext.Classify(errRefused, fmt.Errorf("cannot open the cluster metadata snapshots: %w", err))
	}
	return &MetaSnapshots{store, filepath.Join(dir, metaSnapshotsDir), keys}, nil
}

// Create implements raft.SnapshotStore.
func (s *MetaSnapshots) Create(version raft.SnapshotVersion, index, term uint64, c raft.Configuration, cIndex uint64, t raft.Transport) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(version, index, term, c, cIndex, t)
	if err != nil {
		return nil, err //nolint:wrapcheck // Raft's own
	}
	return &sealedSink{sink, s.keys.NewWriter(sink)}, nil
}

type sealedSink struct {
	raft.SnapshotSink
	sealed *atrest.Writer
}

// Write implements raft.SnapshotSink.
func (k *sealedSink) Write(b []byte) (int, error) { return k.sealed.Write(b) }

// Close implements raft.SnapshotSink.
func (k *sealedSink) Close() error {
	if err := k.sealed.Close(); err != nil {
		return errors.Join(err, k.Cancel())
	}
	return k.SnapshotSink.Close() //nolint:wrapcheck // Raft's own
}

// Open implements raft.SnapshotStore.
func (s *MetaSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, f, err := s.SnapshotStore.Open(id)
	if err != nil {
		return nil, nil, err //nolint:wrapcheck // Raft's own
	}
	in, err := s.keys.NewReader(f, s.path(id))
	if err != nil {
		return nil, nil, errors.Join(fmt.Errorf("cannot read a cluster metadata snapshot: %w", err), f.Close())
	}
	meta.Size = in.Length(meta.Size)
	return meta, struct {
		io.Reader
		io.Closer
	}{in, f}, nil
}

func (s *MetaSnapshots) path(id string) string { return filepath.Join(s.dir, id, metaStateFile) }

// Renew deletes the snapshots that are not encrypted with the primary key. If the newest is among
// them, it is rewritten first.
func (s *MetaSnapshots) Renew() error {
	all, err := s.List()
	if err != nil {
		return err //nolint:wrapcheck // Raft's own
	}
	var old []string
	for i, meta := range all { // the newest comes first
		id, err := atrest.KeyOf(s.path(meta.ID))
		if err != nil {
			return fmt.Errorf("cannot read a cluster metadata snapshot: %w", err)
		}
		if id == s.keys.Keys().ID() {
			continue
		}
		if old = append(old, meta.ID); i > 0 {
			continue
		}
		if err := s.rewrite(meta.ID); err != nil {
			return err
		}
	}
	for _, id := range old {
		if err := os.RemoveAll(filepath.Join(s.dir, id)); err != nil {
			return fmt.Errorf("cannot delete an old cluster metadata snapshot: %w", err)
		}
	}
	return nil
}

// rewrite copies a snapshot to a new ID.
func (s *MetaSnapshots) rewrite(id string) error {
	meta, f, err := s.Open(id)
	if err != nil {
		return err
	}
	defer f.Close() //nolint:errcheck // it was only read
	sink, err := s.Create(meta.Version, meta.Index, meta.Term, meta.Configuration, meta.ConfigurationIndex, nil)
	if err != nil {
		return err
	}
	if _, err := io.Copy(sink, f); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close() //nolint:wrapcheck // Raft's own
}
