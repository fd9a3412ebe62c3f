package machine

import (
	"github.com/cachedserver/cached/server/shard/marks"
	"github.com/cachedserver/cached/server/shard/replica"
	"github.com/cachedserver/cached/server/store"
)

// SetMirrors tells what the cluster's metadata says of mirrors, by name.
func (m *Machine) SetMirrors(list []marks.Mirror) { m.mirrors.Store(&list) }

// SetCursor notes in a partition that we lead how far a mirror has come. What is lost on the way is
// sent again.
func (m *Machine) SetCursor(p int, name string, c marks.Cursor) {
	m.replicas[p].ProposeMirrors(marks.CursorUpdate(name, c))
}

// MirrorState returns the progress of a mirror in a partition. It is zero unless this node leads the partition.
func (m *Machine) MirrorState(p int, name string, version uint64) marks.MirrorState {
	if r := m.replicas[p]; r.Leads() {
		return r.Marks.Progress(name, version, r.Term(), r.Clock.Now())
	}
	return marks.MirrorState{}
}

// Look has look read a partition through a view, which holds no lock. False: we do not lead the
// partition, or what was read may not be committed. look may be called twice, and on another goroutine; the
// last call counts.
func (m *Machine) Look(db *store.DB, p int, look func()) bool {
	return m.replicas[p].Look(db, replica.EveryKey, look)
}

// LookAtKey is Look at one key and its mark. It does not wait for runs that change other keys.
func (m *Machine) LookAtKey(db *store.DB, p int, key []byte, look func()) bool {
	return m.replicas[p].Look(db, replica.KeySetOf(key), look)
}
