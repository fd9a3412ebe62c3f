package mirror

import (
	"fmt"
	"time"
)

// stuckAfter is how long a partition may have changes that it cannot send before the mirror reports a fault.
// Transactions and moves of keys delay it for less.
const stuckAfter = 15 * time.Second

// noteProgress records whether a round has taken anything from a partition that has changes to send.
func (m *Mirror) noteProgress(pt *partition, advanced bool) {
	pt.mu.Lock()
	waits := pt.walk != nil || len(pt.queue) > 0
	pt.mu.Unlock()
	switch {
	case advanced || !waits:
		pt.waitsSince = time.Time{}
		pt.stuck.Store(false)
	case pt.waitsSince.IsZero():
		pt.waitsSince = time.Now()
	case time.Since(pt.waitsSince) > stuckAfter && !pt.stuck.Swap(true):
		m.o.Logger.Warn("mirror stalled; retrying", "mirror", m.o.Name, "why", pt.fault())
	}
}

// fault describes a partition that makes no progress although the target replies, and is otherwise empty.
func (pt *partition) fault() string {
	if !pt.stuck.Load() {
		return ""
	}
	return fmt.Sprintf("the changed keys of partition %d have been unreadable for more than %v", pt.p, stuckAfter)
}
