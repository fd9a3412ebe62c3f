package applications

import (
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

// TestBullMQ runs flows across two queues without hash tags, and lists the workers of all nodes.
// BullMQ recommends noeviction, but a full cluster would then reject every job. With volatile-lru,
// the old filler keys are evicted instead of BullMQ's locks.
func TestBullMQ(t *testing.T) {
	suite.Applications(t)
	t.Parallel()
	env := []string{nodePath(t)}
	d := newDeployment(t, "--port-mode", "standalone", "--maxmemory-policy", "volatile-lru")
	d.run(folder(t, "deployment.cjs", "bullmq_app.cjs"), env, "node", "bullmq_app.cjs")
}
