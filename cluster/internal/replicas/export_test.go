package replicas

import "github.com/cachedserver/cached/cluster/group"

// Groups returns the groups of the open replicas, by partition.
func (h *Host) Groups() map[int]*group.Group {
	groups := map[int]*group.Group{}
	h.each(func(r *replica) { groups[r.p] = r.group })
	return groups
}

// MarkBroken marks the replica of p as failed, as if it had already asked for its rebuild.
func (h *Host) MarkBroken(p int) { h.replicaOf(p).broken.Store(true) }

// OldWALs counts the WALs that were moved aside and are still open.
func (h *Host) OldWALs() int { return len(h.oldWALs.all()) }

// SavedFile returns the path at which this incarnation saves partition p.
func (h *Host) SavedFile(p int) string {
	return h.savedPath((&savedManifest{SavedBy: h.me.Incarnation}).fileName(p))
}

func (h *Host) StartOver(why string, damaged bool) error { return h.startOver(why, damaged) }

func (h *Host) Mark(synced bool) error { return h.mark(synced) }

const SealGroup = sealGroup

const RecoverableDir = recoverableDir

var RecoverableLog = recoverableLog

func (h *Host) SavedPath(name string) string { return h.savedPath(name) }
