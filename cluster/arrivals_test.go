package cluster

import (
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/test/suite"
)

func TestNodeIsNotUnreachableForTheTimeBeforeItJoined(t *testing.T) {
	suite.Virtual(t, func(t *testing.T) {
		c := idleController(t, Options{})
		c.leadershipChanged(true)
		c.addReport("restarted", &report{})
		time.Sleep(time.Hour)
		s := &meta.State{Nodes: map[NodeID]*meta.Node{"gone": {Incarnation: 1}, "restarted": {Incarnation: 1}}}
		c.observe(s)
		s.Nodes["restarted"], s.Nodes["new"] = &meta.Node{Incarnation: 2}, &meta.Node{Incarnation: 1}
		c.observe(s)
		time.Sleep(time.Second)
		seen := c.observe(s).Nodes
		for id, want := range map[NodeID]time.Duration{"gone": time.Hour + time.Second, "restarted": time.Second, "new": time.Second} {
			if h := seen[id]; h.Alive || h.DeadFor != want {
				t.Errorf("%s: %+v, want unreachable for %v", id, h, want)
			}
		}
	})
}
