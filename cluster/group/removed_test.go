package group_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/group"
)

// The leader keeps the log for a resynced replica until that has caught up, which a removed replica never does.
func TestReplicaRemovedDuringItsResyncDoesNotStallWrites(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		l.budget = 256 << 10
		all := l.found(abc...)
		lead := l.leader(all)
		l.must(all, op{Kind: "set", Key: "big", Value: strings.Repeat("y", 1<<20)})
		l.eventually("all replicas have the value", time.Minute, func() bool {
			return !slices.ContainsFunc(all, func(r *replica) bool { return len(r.machine.get("big")) != 1<<20 })
		})
		lead.machine.slow = 20 * time.Millisecond // for each of 32 pieces
		d := l.open("d", 1, nil)
		if _, err := lead.AddLearner(within(t, time.Minute), d.id, 0); err != nil {
			t.Fatal(err)
		}
		l.eventually("the resync starts", time.Second, func() bool {
			return slices.ContainsFunc(lead.Progress(), func(p group.Peer) bool { return p.Filling })
		})
		if _, err := lead.Remove(within(t, time.Minute), d.id, 0); err != nil {
			t.Fatal(err)
		}
		l.eventually("the resync ends", 5*time.Second, func() bool { return len(d.machine.get("big")) == 1<<20 })
		d.stop()
		if slowest := l.write(lead, 0, 1000, 1000); slowest > time.Second {
			t.Errorf("a write waited for %v", slowest)
		}
	})
}
