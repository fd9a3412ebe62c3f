package group

// Reclaim frees disk space. It writes a snapshot before one is due, and immediately deletes the entries that the
// snapshot replaces, so that a follower that lacks them needs a resync.
func (g *Group) Reclaim() {
	if g.opts.Disk == nil || !g.ready() {
		return
	}
	g.persist(g.snapshotThreshold())

	// The lock delays Close, after which the disk may be closed too.
	g.forcing.Lock()
	defer g.forcing.Unlock()
	if !g.closed.Load() {
		g.deleteCovered()
	}
}
