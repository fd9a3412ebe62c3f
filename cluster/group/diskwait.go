package group

import (
	"time"

	"github.com/cachedserver/cached/internal/diskspace"
	"github.com/hashicorp/raft"
)

// spaceRetry is the pause before a leader retries a write to a full disk.
const spaceRetry = 50 * time.Millisecond

// DiskWait returns how long the replica's current write to its log has been running, or 0.
func (g *Group) DiskWait() time.Duration {
	if since := g.log.storingSince.Load(); since != 0 {
		return g.opts.Now() - time.Duration(since)
	}
	return 0
}

// writeToDisk is called by Raft's main thread.
func (l *log) writeToDisk(entries []*raft.Log) error {
	l.storingSince.Store(max(1, int64(l.now())))
	defer l.storingSince.Store(0)
	l.onStoring(entries)
	for {
		err := l.disk.StoreLogs(entries)
		if !diskspace.Full(err) || !l.awaitSpace() {
			return err
		}
	}
}

// awaitSpace makes a leader wait on a full disk. Raft would step down after the error, and if all disks
// are full, no replica could open a new term and serve reads. Heartbeats, and thus the lease, continue
// during the wait. Options.Permit ends it, which lets another replica take over.
func (g *Group) awaitSpace() bool {
	if !g.ready() || g.closed.Load() || g.Leads() == 0 {
		return false
	}
	time.Sleep(spaceRetry)
	return true
}
