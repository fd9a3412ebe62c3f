package cluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/test/suite"
)

func TestASilentFollowerHasNoContactInThisTerm(t *testing.T) {
	const heartbeat = 500 * time.Millisecond
	for since, want := range map[time.Duration]bool{-1: false, 0: true, heartbeat: true, 2 * heartbeat: false} {
		if heardLately(since, heartbeat) != want {
			t.Errorf("%v since the last answer: heard is %v", since, !want)
		}
	}
}

// TestARemovedNodeThatAsksAgainLeavesTheMetaGroupAlone: its process still runs, and applies
// for membership all the time. Each change of the group's members costs an entry or two.
func TestARemovedNodeThatAsksAgainLeavesTheMetaGroupAlone(t *testing.T) {
	suite.Long(t)
	virtual(t, func(t *testing.T) {
		all := trio(t, fast(Options{DeadAfter: time.Minute}))
		d := start(t, fast(Options{NodeID: "d", Dir: t.TempDir(), Join: []string{all[0].Addr()}, DeadAfter: time.Minute}))
		eventually(t, 20*time.Second, "four nodes", formed(3, append(all, d)...))
		removed := make(chan error, 1)
		all[0].ProposeMeta(meta.Command{Kind: meta.Remove, ID: "d"}, func(err error) { removed <- err })
		if err := <-removed; err != nil {
			t.Fatal(err)
		}
		config := func() group.Configuration { return all[0].metadata.raftGroup().Configuration() }
		eventually(t, 2*time.Minute, "three members of the meta group", func() string {
			if n := len(config().Servers); n != 3 || all[0].Meta().Nodes["d"] != nil {
				return fmt.Sprint(n, " members")
			}
			return ""
		})
		before := config().Index
		time.Sleep(time.Minute)
		if now := config().Index; now != before {
			t.Errorf("the members of the meta group changed in entry %d, and before in %d", now, before)
		}
	})
}
