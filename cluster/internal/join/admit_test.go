package join_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/test/suite"
)

// TestARemovedNodeThatAsksAgainLeavesTheMetaGroupAlone: its process still runs, and applies
// for membership all the time. Each change of the group's members costs an entry or two.
func TestARemovedNodeThatAsksAgainLeavesTheMetaGroupAlone(t *testing.T) {
	suite.Long(t)
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.Trio(t, nodetest.Fast(cluster.Options{DeadAfter: time.Minute}))
		d := nodetest.Start(t, nodetest.Fast(cluster.Options{NodeID: "d", Dir: t.TempDir(), Join: []string{all[0].Addr()}, DeadAfter: time.Minute}))
		nodetest.Eventually(t, 20*time.Second, "four nodes", nodetest.Formed(3, append(all, d)...))
		removed := make(chan error, 1)
		all[0].ProposeMeta(meta.Command{Kind: meta.Remove, ID: "d"}, func(err error) { removed <- err })
		if err := <-removed; err != nil {
			t.Fatal(err)
		}
		config := func() group.Configuration { return all[0].Metadata.Group().Configuration() }
		nodetest.Eventually(t, 2*time.Minute, "three members of the meta group", func() string {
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
