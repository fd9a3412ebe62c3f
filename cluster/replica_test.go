package cluster

import (
	"errors"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
)

// TestABrokenReplicaIsRebuiltAfterALostRequest: that it broke was told when the meta group
// had no leader.
func TestABrokenReplicaIsRebuiltAfterALostRequest(t *testing.T) {
	suite.Extended(t)
	virtual(t, func(t *testing.T) {
		n := trio(t, fast(Options{}))[2]
		var broken *replica
		eventually(t, 5*time.Second, "it has a replica", func() string {
			if broken = n.replicas.replicaOf(0); broken == nil {
				return "none"
			}
			return ""
		})
		broken.broken.Store(true) // said already
		n.Broken(0, errors.New("for the test"))
		eventually(t, 20*time.Second, "another replica stands there", func() string {
			if r := n.replicas.replicaOf(0); r == nil || r == broken {
				return "not yet"
			}
			return ""
		})
	})
}
