package replicas_test

import (
	"errors"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
	"github.com/cachedserver/cached/internal/test/suite"
)

// TestABrokenReplicaIsRebuiltAfterALostRequest: that it broke was told when the meta group
// had no leader.
func TestABrokenReplicaIsRebuiltAfterALostRequest(t *testing.T) {
	suite.Extended(t)
	nodetest.Virtual(t, func(t *testing.T) {
		n := nodetest.Trio(t, nodetest.Fast(cluster.Options{}))[2]
		var broken *group.Group
		nodetest.Eventually(t, 5*time.Second, "it has a replica", func() string {
			if broken = n.Replicas.Groups()[0]; broken == nil {
				return "none"
			}
			return ""
		})
		n.Replicas.MarkBroken(0) // said already
		n.Broken(0, errors.New("for the test"))
		nodetest.Eventually(t, 20*time.Second, "another replica stands there", func() string {
			if r := n.Replicas.Groups()[0]; r == nil || r == broken {
				return "not yet"
			}
			return ""
		})
	})
}
