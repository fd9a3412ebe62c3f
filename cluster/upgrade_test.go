package cluster_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/internal/local"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
	"github.com/cachedserver/cached/internal/test/suite"
)

// TestAClusterIsUpgradedNodeByNode has nodes of two protocol versions side by side:
// what is newer stays off until the last one has it, nothing is lost meanwhile, and an
// older one cannot come back then.
func TestAClusterIsUpgradedNodeByNode(t *testing.T) {
	suite.Extended(t)
	nodetest.Virtual(t, func(t *testing.T) {
		const older, newer = local.ProtocolVersion, local.ProtocolVersion + 1
		all := nodetest.Trio(t, nodetest.Fast(cluster.Options{DeadAfter: time.Minute, Protocol: older}))
		nodetest.Fill(t, all)
		features := func(want uint32) func() string {
			return func() string {
				for _, n := range all {
					if n.Feature() != want {
						return fmt.Sprintf("%s is at feature %d", n.ID(), n.Feature())
					}
				}
				return ""
			}
		}
		for i := range all {
			if why := features(older)(); why != "" {
				t.Fatalf("before node %d is upgraded: %s", i, why)
			}
			all[i].Close()
			all[i].Opts.Protocol = newer
			all[i] = nodetest.Again(t, all[i], all[(i+1)%3])
			nodetest.Eventually(t, 20*time.Second, all[i].ID()+" is back", nodetest.Formed(3, all...))
			nodetest.Add(t, all, i, "meanwhile")
		}
		nodetest.Eventually(t, 5*time.Second, "the newer feature", features(newer))
		nodetest.CheckKept(t, all, 1)
		o := all[0].Opts
		o.Dir, o.NodeID, o.Protocol, o.Join = t.TempDir(), "d", older, []string{all[1].Addr()}
		late := nodetest.Start(t, o)
		time.Sleep(time.Second)
		if late.Metadata.IsMember() || all[0].Meta().Nodes["d"] != nil {
			t.Error("an older node was let in")
		}
	})
}
