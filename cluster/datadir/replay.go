package datadir

import (
	"io"
	"path/filepath"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/meta"
)

// replayMeta rebuilds the metadata from meta.db and its snapshots.
func replayMeta(dir string, keys *atrest.Ring) (s *meta.State, disk string, opened uint64, err error) {
	store, err := inspectMetaStore(filepath.Join(dir, MetaFile), keys)
	if err != nil {
		return nil, "", 0, err
	}
	defer store.Close() //nolint:errcheck // the store was only read
	name, err := store.Get(diskKey)
	if err != nil {
		return nil, "", 0, err
	}
	opened, _ = store.GetUint64(openedKey) //nolint:errcheck // 0 if not recorded
	snapshots, err := OpenMetaSnapshots(dir, keys)
	if err != nil {
		return nil, "", 0, err
	}
	m := &replayMachine{state: meta.New()}
	err = group.Disk{Log: store, Stable: store, Snapshots: snapshots}.Replay(m)
	return m.state, string(name), opened, err
}

// replayMachine is a group.Machine that applies the metadata log without side effects.
type replayMachine struct{ state *meta.State }

// Apply implements group.Machine.
func (m *replayMachine) Apply(_, _ uint64, data []byte) {
	if len(data) < 8 {
		return
	}
	if cmd, err := meta.Decode(data[8:]); err == nil {
		m.state, _ = meta.Apply(m.state, cmd) //nolint:errcheck // refusals are part of the log
	}
}

// Snapshot implements group.Machine.
func (m *replayMachine) Snapshot() (group.Snapshot, error) { return stateSnapshot{m.state}, nil }

// Restore implements group.Machine.
func (m *replayMachine) Restore(r io.Reader) (err error) {
	m.state, err = meta.Read(r)
	return err
}

type stateSnapshot struct{ *meta.State }

// Close implements group.Snapshot.
func (stateSnapshot) Close() {}
