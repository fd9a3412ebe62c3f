package replicas

import (
	"github.com/cachedserver/cached/cluster/health"
	"github.com/cachedserver/cached/cluster/wal"
)

// SetSpace publishes a measurement of the disk.
func (h *Host) SetSpace(s health.Space) { h.space.Store(&s) }

// Space returns the last measurement of the disk.
func (h *Host) Space() health.Space {
	if s := h.space.Load(); s != nil {
		return *s
	}
	return health.Space{}
}

// Reclaim starts to replace the logs on disk with snapshots. The returned channel is closed when that has ended.
func (h *Host) Reclaim() <-chan struct{} {
	done := make(chan struct{})
	h.proc.Go(func() {
		defer close(done)

		h.each(func(r *replica) { r.group.Reclaim() })
		if err := h.wal.Reclaim(); err != nil {
			h.log.Debug("cannot reclaim disk space", "error", err)
		}
	})
	return done
}

// ExtendWAL gives the WAL the space of a file of zeros. See wal.WAL.Extend.
func (h *Host) ExtendWAL(path string) { h.extend(h.wal, path) }

func (h *Host) extend(w *wal.WAL, path string) {
	if err := w.Extend(path); err != nil {
		h.log.Warn("the disk is full, and the WAL cannot use the space that was set aside for it", "file", path, "error", err)
	}
}
