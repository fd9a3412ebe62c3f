package control

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster/internal/local"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
)

func TestNodeIsNotUnreachableForTheTimeBeforeItJoined(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := leadingController(t)
		c.LeadershipChanged(true)
		c.addReport("restarted", &wire.Report{})
		time.Sleep(time.Hour)
		s := &meta.State{Nodes: map[meta.NodeID]*meta.Node{"gone": {Incarnation: 1}, "restarted": {Incarnation: 1}}}
		c.observe(s)
		s.Nodes["restarted"], s.Nodes["new"] = &meta.Node{Incarnation: 2}, &meta.Node{Incarnation: 1}
		c.observe(s)
		time.Sleep(time.Second)
		seen := c.observe(s).Nodes
		for id, want := range map[meta.NodeID]time.Duration{"gone": time.Hour + time.Second, "restarted": time.Second, "new": time.Second} {
			if h := seen[id]; h.Alive || h.DeadFor != want {
				t.Errorf("%s: %+v, want unreachable for %v", id, h, want)
			}
		}
	})
}

// TestNewControllerKnowsHowLongANodeIsSilent: the meta group's leader may change more often
// than dead-after.
func TestNewControllerKnowsHowLongANodeIsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := idleController(t, local.Options{})
		book := c.peers.Book()
		c.LeadershipChanged(true)
		book.Heard("gone", 7, "10.0.0.1:1")
		book.Missed("gone", 6) // of an earlier life: not this one
		time.Sleep(2 * time.Hour)
		c.since = time.Now().Add(-time.Hour)
		if h := c.health("gone", time.Now()); h.Alive || h.DeadFor != time.Hour {
			t.Errorf("before it was missed: %+v", h)
		}
		book.Missed("gone", 7)
		time.Sleep(2 * time.Hour)
		book.Missed("gone", 7) // not from now on
		now := time.Now()
		c.since = now.Add(-time.Hour)
		if h := c.health("gone", now); h.Alive || h.DeadFor != 2*time.Hour {
			t.Errorf("missed for two hours, leading for one: %+v", h)
		}
		c.since = now
		if h := c.health("gone", now); h.DeadFor != 0 {
			t.Errorf("it has had no time to report to the new controller: %+v", h)
		}
		c.since = now.Add(-time.Hour)
		book.Heard("gone", 8, "10.0.0.1:1")
		if h := c.health("gone", now); h.DeadFor != time.Hour {
			t.Errorf("heard again: %+v", h)
		}
	})
}
