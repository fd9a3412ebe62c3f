package replicas

import (
	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/meta"
)

// loadsImport reports whether the import owns the Machine, so that no replica may be opened.
func (h *Host) loadsImport(s *meta.State) bool {
	return s.AwaitsSeed() && s.Import.Node == h.me.Node
}

// holdsImport reports whether the replica starts from the imported data in the Machine.
func (r *replica) holdsImport() bool {
	s, me := r.host.metadata.Meta(), r.host.me
	return s.Importing() && s.Import.Node == me.Node && s.Import.Incarnation == me.Incarnation && r.generation <= s.Import.Generation
}

// seedFromImport makes the Machine's contents the initial state of the replica's group.
func (r *replica) seedFromImport(local group.ServerID) (*group.Seed, error) {
	seed := &group.Seed{Term: 1, Index: 1}
	disk := r.host.disk(r.p, r.generation)
	if disk == nil {
		return seed, nil
	}
	r.host.seeding.Lock()
	defer r.host.seeding.Unlock()
	return seed, group.SeedFromMachine(r, *disk, local)
}
