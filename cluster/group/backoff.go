package group

import (
	"errors"
	"time"

	"github.com/cachedserver/cached/cluster/alarm"
)

// After each failed request, Raft doubles its pause before the next one, up to 10 s, and nothing can
// end that pause early. A follower that has returned would wait for its entries, and writes would stop
// if the other follower failed meanwhile. The transport therefore reports a failure only once the
// follower answers again, so that an outage of any length counts as one failure.

// awaitReturn waits until a follower answers a heartbeat, is removed, or the term ends.
func (w *wire) awaitReturn(id ServerID, term uint64) {
	g := w.group
	for g.replicatesTo(id, term) {
		// Raft's own heartbeats back off as well, so they would notice the follower up to a second later.
		_, err := w.ownHeartbeat(id, term)
		if err == nil || errors.Is(err, ErrNotLeader) {
			return
		}

		// The probes of all groups leave together with their heartbeats, and so wake no idle node.
		if !w.sleep(alarm.UntilNext(g.leadership.heartbeatInterval())) {
			return
		}
	}
}

// replicatesTo reports whether this replica still leads in the term, and id is still a member.
func (g *Group) replicatesTo(id ServerID, term uint64) bool {
	return g.current(term) && !g.wasRemoved(id)
}

// sleep waits for d. It returns false if the transport was closed first.
func (w *wire) sleep(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-w.stop:
		return false
	}
}
