package machine

import (
	"github.com/cachedserver/cached/server/shard/marks"
	"github.com/cachedserver/cached/server/shard/replica"
	"github.com/cachedserver/cached/server/store"
)

// SetMirrors sets the mirrors from the cluster's metadata, sorted by name.
func (m *Machine) SetMirrors(list []marks.Mirror) { m.mirrors.Store(&list) }

// UpdateMirrors logs an update from package marks in a partition that this node leads. It may be lost, so callers repeat it.
func (m *Machine) UpdateMirrors(p int, update []byte) { m.replicas[p].ProposeMirrors(update) }

// MirrorState returns the progress of a mirror in a partition. It is zero unless this node leads the partition.
func (m *Machine) MirrorState(p int, name string, version uint64) marks.MirrorState {
	if r := m.replicas[p]; r.Leads() {
		s := r.Marks.Progress(name, version, r.Term(), r.Clock.Now())
		s.Moving = m.host.Sealed() || !r.Settled() // in this order, so that Moving or Rules shows a move that s includes
		c := m.host.Colocation()
		s.Rules, s.Released = c.Version, c.Released
		return s
	}
	return marks.MirrorState{}
}

// Look calls look to read a partition through db, which must hold no lock. It returns false if this node is not the
// leader or the data may be uncommitted or moving. look may run twice, and on another goroutine; the last call counts.
func (m *Machine) Look(db *store.DB, p int, look func()) bool {
	return m.replicas[p].Look(db, replica.EveryKey, look) && !m.host.Sealed()
}

// LookAtKey is Look at one key and its mark. It does not wait for runs that change other keys.
func (m *Machine) LookAtKey(db *store.DB, p int, key []byte, look func()) bool {
	return m.replicas[p].Look(db, replica.KeySetOf(key), look) && !m.host.Sealed()
}
