package replicas

import "github.com/cachedserver/cached/cluster/health"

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
