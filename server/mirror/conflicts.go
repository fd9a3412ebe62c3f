package mirror

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cachedserver/cached/server/store"
)

// A local change is lost if another cluster changes the same key later, without having seen it. Either the target
// ignores the change, or its own change arrives first and replaces it. Both cases are counted and logged here.

const (
	// loggedKeyBytes is how much of a key the log shows after its prefix. The whole name may be a session token.
	loggedKeyBytes = 8
	// undecidedFor is how long Figures reports deletions that may be undone.
	undecidedFor = time.Hour
)

// conflicts holds the reports that Run has yet to log, because they arrive with a stripe locked.
type conflicts struct {
	mu       sync.Mutex // a leaf lock
	lost     []keyName  // at most mostQueued
	unlisted int

	undecided       string // see Figures
	undecidedAt     time.Time
	undecidedLogged bool
}

// Conflict handles a report of store.MarkKeeper for a partition that this node leads.
func (m *Mirror) Conflict(p, db int, key []byte, was store.Mark) {
	if m.invalidates(p) || !m.covers(key) {
		return
	}
	if was.Stamp == 0 {
		m.noteUndecided("the other cluster has sent keys that it wrote during an outage, and some may have been deleted here afterwards")
		return
	}

	pt := &m.parts[p]
	pt.mu.Lock()
	confirmed := pt.cursor
	pt.mu.Unlock()
	if confirmed.LacksWrite(was, m.o.Source.ClusterNumber()) {
		m.noteLost(db, string(key))
	}
}

// noteIgnored handles a change for which the target has a newer one.
func (m *Mirror) noteIgnored(q request) {
	if q.known || q.mark.Writer != m.o.Source.ClusterNumber() {
		return
	}

	// If the newer change has arrived in the meantime, Conflict has counted this one.
	key, replaced := []byte(q.change.key), false
	m.o.Source.LookAtKey(m.db, q.part.p, key, func() {
		m.db.Select(q.change.db)
		m.db.LockKey(key)
		defer m.db.Unlock()
		now, marked := m.db.Mark(key)
		replaced = marked && now.Writer != q.mark.Writer
	})
	if !replaced {
		m.noteLost(q.change.db, q.change.key)
	}
}

func (m *Mirror) noteLost(db int, key string) {
	m.lost.Add(1)

	c := &m.conflicts
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.lost) < mostQueued {
		c.lost = append(c.lost, keyName{db, m.abbreviate(key)})
	} else {
		c.unlisted++
	}
}

// abbreviate returns the part of a mirrored key that may be logged.
func (m *Mirror) abbreviate(key string) string {
	shown := loggedKeyBytes
	if i := slices.IndexFunc(m.o.Prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) }); i >= 0 {
		shown += len(m.o.Prefixes[i])
	}
	if len(key) <= shown {
		return key
	}
	return key[:shown] + "..."
}

// noteUndecided reports that the partition has forgotten deletions, and cannot tell whether they hold.
func (m *Mirror) noteUndecided(why string) {
	c := &m.conflicts
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.undecidedAt) > time.Minute {
		c.undecided, c.undecidedAt, c.undecidedLogged = why, time.Now(), false
	}
}

func (c *conflicts) describeUndecided() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.undecidedAt) > undecidedFor {
		return ""
	}
	return fmt.Sprintf("deleted keys may exist again, because there were too many deletions to record: %s.", c.undecided)
}

func (m *Mirror) logConflicts() {
	c := &m.conflicts
	c.mu.Lock()
	lost, unlisted, undecided := c.lost, c.unlisted, c.undecided != "" && !c.undecidedLogged
	c.lost, c.unlisted, c.undecidedLogged = nil, 0, true
	c.mu.Unlock()

	for _, name := range lost {
		m.o.Logger.Warn("a later change in another cluster has replaced a write", "mirror", m.o.Name, "db", name.db, "key", name.key)
	}
	if unlisted > 0 {
		m.o.Logger.Warn("later changes in another cluster have replaced further writes", "mirror", m.o.Name, "writes", unlisted)
	}
	if undecided {
		m.o.Logger.Warn(c.describeUndecided(), "mirror", m.o.Name)
	}
}
