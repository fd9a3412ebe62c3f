package cluster

import (
	"slices"
	"testing"
	"time"
)

// The metadata group leads slightly before it reports that to the controller, which has no observations until then.
func TestControllerPlansOnlyAfterItsTurnHasStarted(t *testing.T) {
	virtual(t, func(t *testing.T) {
		all := trio(t, Options{})
		c := all[slices.IndexFunc(all, func(n *peer) bool { return n.metadata.leads() })].controller
		plans := func() bool {
			began := time.Now()
			time.Sleep(3 * planEvery)
			c.mu.Lock()
			defer c.mu.Unlock()
			return c.followedAt.After(began)
		}
		c.leadershipChanged(false)
		if plans() {
			t.Error("the controller planned before its turn")
		}
		c.leadershipChanged(true)
		if !plans() {
			t.Error("the controller did not plan during its turn")
		}
	})
}
