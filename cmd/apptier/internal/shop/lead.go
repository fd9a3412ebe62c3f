package shop

import (
	"context"
	"time"
)

// lockTTL is how long a task pauses after its process has died.
const lockTTL = 3 * time.Second

// lead runs a task in only one process of the region at a time, until ctx ends. The task's context ends before another
// process can take over.
func (s *Shop) lead(ctx context.Context, name string, task func(context.Context)) {
	each(ctx, time.Second, func() {
		lock, err := s.locks.Acquire(ctx, name)
		if err != nil {
			if ctx.Err() == nil {
				s.log.Warn("cannot acquire a lock; will retry", "lock", name, "err", err)
			}
			return
		}
		s.log.Info("acquired a lock", "lock", name, "token", lock.Token())

		held, cancel := context.WithCancel(lock.Context())
		defer cancel()
		defer context.AfterFunc(ctx, cancel)()
		task(held)

		// Releasing the lock only saves the next holder from waiting for lockTTL, so an error does not matter.
		brief, stop := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer stop()
		_ = lock.Release(brief)
	})
}
