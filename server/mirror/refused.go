package mirror

import (
	"time"

	"github.com/cachedserver/cached/server/shard/marks"
)

// A change that the target refuses, for example because a quota is full, is set aside and retried, so
// that it does not hold up other changes. Meanwhile the partition's log keeps the cursor from before the
// first refusal. A new link or a new leader therefore finds the refused keys again by their marks.

const (
	retryKeys = 128 // per partition and round

	refusedPauseFirst = 250 * time.Millisecond
	refusedPauseMost  = 8 * time.Second

	// rewalkAfter is how long forgotten refusals wait if the remembered ones keep failing.
	rewalkAfter = 10 * time.Minute
)

// refusedKeys is a partition's refused changes. It belongs to Run.
type refusedKeys struct {
	changes   map[keyName]change // at most mostQueued
	bytes     int                // of their keys; at most mostBytes and one key
	forgotten int64              // refusals that did not fit

	since  time.Time    // of the first refusal; zero: all changes were accepted
	before marks.Cursor // confirmed at that time

	retryAt time.Time
	pause   time.Duration // doubles with each retry that delivers nothing
}

type keyName struct {
	db  int
	key string
}

// refuse sets a change aside.
func (pt *partition) refuse(c change) {
	r := &pt.refused
	if r.since.IsZero() {
		pt.mu.Lock()
		*r = refusedKeys{changes: map[keyName]change{}, since: time.Now(), before: pt.cursor, retryAt: time.Now().Add(refusedPauseFirst)}
		pt.mu.Unlock()
	}
	r.remove(c)
	if len(r.changes) >= mostQueued || r.bytes >= mostBytes {
		r.forgotten++
		return
	}
	r.changes[keyName{c.db, c.key}] = c
	r.bytes += len(c.key)
}

func (r *refusedKeys) remove(c change) {
	name := keyName{c.db, c.key}
	if _, there := r.changes[name]; there {
		delete(r.changes, name)
		r.bytes -= len(c.key)
	}
}

// settle records that the target is up to date on a key.
func (r *refusedKeys) settle(c change) {
	r.remove(c)
	if c.retried { // the others may succeed too
		r.retryAt, r.pause = time.Time{}, 0
	}
}

func (r *refusedKeys) count() int64 { return int64(len(r.changes)) + r.forgotten }

// needsWalk reports whether it is time to find the forgotten refusals by their marks.
func (r *refusedKeys) needsWalk() bool {
	return r.forgotten > 0 && (len(r.changes) == 0 || time.Since(r.since) > rewalkAfter)
}

// retryRefused adds some refused changes to the round, if they are due. The map's random order gives
// each of them a turn.
func (m *Mirror) retryRefused(pt *partition, l *link) {
	r := &pt.refused
	if len(r.changes) == 0 || time.Now().Before(r.retryAt) {
		return
	}
	r.pause = min(max(2*r.pause, refusedPauseFirst), refusedPauseMost)
	r.retryAt = time.Now().Add(r.pause)
	left := retryKeys
	for _, c := range r.changes {
		if c.retried = true; left == 0 || l.size() >= roundBytes || !m.send(pt, l, c) {
			return
		}
		r.remove(c) // a refusal adds it again
		left--
	}
}

// noteRefusal records why the target has refused a change. It logs at most one refusal per minute.
func (m *Mirror) noteRefusal(why refusal) {
	text := string(why)
	m.refusal.Store(&text)
	if time.Since(m.warned) > time.Minute {
		m.warned = time.Now()
		m.o.Logger.Warn("the target cluster refused some keys; the mirror will retry them while it continues to send the other keys", "mirror", m.o.Name, "why", text)
	}
}
