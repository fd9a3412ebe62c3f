package clustered

import (
	"fmt"
	"testing"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func TestLeadersFollowTheTrafficUntilDisabled(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	nodes := testcluster.Run(t, testcluster.Options{Nodes: 3})
	entry := nodes.Node(1)
	client, mget := entry.Client(t), []string{"MGET"}
	for i := range 100 {
		mget = append(mget, fmt.Sprint("key", i))
	}
	awaitUnderLoad := func(following, least, most int) {
		t.Helper()
		err := entry.AwaitStatus(fmt.Sprintf("%d to %d leaders", least, most), testcluster.Timeout, func(s *cluster.Status) bool {
			for range 30 {
				harness.Must(t, client, mget...)
			}
			for _, n := range s.Nodes {
				if string(n.ID) == entry.ID {
					return s.State == "ok" && s.Following == following && n.Leads >= least && n.Leads <= most
				}
			}
			return false
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	awaitUnderLoad(16, 16, 16)
	harness.Must(t, client, "CONFIG", "SET", "leaders-follow-traffic", "no")
	awaitUnderLoad(0, 5, 6)
}
