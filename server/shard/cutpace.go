package shard

import "github.com/cachedserver/cached/server/reserve"

// Evicting a key that a backup has not read yet only turns the key into a copy, which needs more
// evictions. A node therefore pauses eviction while a cut has too many copies, and aborts the
// backup if its reader does not catch up.

const (
	maxEvictionPause = 500 // ms; less than a write waits for memory by default
)

// evictionPaused reports whether an eviction must wait for the reader of a backup.
func (l *Log) evictionPaused(now int64) (paused bool) {
	limit := reserve.BackupCopies.Of(l.ks.MaxMemory())
	l.cuts.openMu.Lock()
	defer l.cuts.openMu.Unlock()
	for _, c := range l.cuts.open {
		paused = c.pausesEviction(now, limit) || paused
	}
	return paused
}

func (c *LocalCut) pausesEviction(now, limit int64) bool {
	if c.Set.Aborted() || c.Set.Copies() <= limit {
		c.lastPaused = 0
		return false
	}
	if now-c.lastPaused > maxEvictionPause { // no eviction was waiting
		c.pausedSince = now
	}
	c.lastPaused = now
	if now-c.pausedSince > maxEvictionPause {
		c.Set.Abort()
		return false
	}
	return true
}
