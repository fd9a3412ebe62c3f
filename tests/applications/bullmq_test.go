package applications

import (
	"fmt"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

// TestBullMQ runs flows across two queues without hash tags, and lists the workers of all nodes.
// Meanwhile the cluster splits its partition, grows to six nodes and then nine, and loses a leader.
// BullMQ recommends noeviction, but a full cluster would then reject every job. With volatile-lru,
// the old filler keys are evicted instead of BullMQ's locks.
func TestBullMQ(t *testing.T) {
	suite.Applications(t)
	t.Parallel()
	if nodes != 3 {
		t.Skip("the test starts with three nodes")
	}
	env := []string{nodePath(t)}
	d := newDeployment(t, "auto", "--port-mode", "standalone", "--maxmemory-policy", "volatile-lru")
	app := d.start(folder(t, "deployment.cjs", "bullmq_app.cjs"), env, "node", "bullmq_app.cjs")
	keys := d.grow(app, "bull:")
	d.checkColocated("bull:squares:", "bull:sums:")
	d.checkDoubled(keys)
	d.growAgain(app)
	d.failOver(app, 2)
}

// TestBullMQKeepsAcknowledgedJobs kills a leader while producers and workers use a queue without hash tags.
func TestBullMQKeepsAcknowledgedJobs(t *testing.T) {
	suite.Applications(t)
	t.Parallel()
	path := nodePath(t)
	onEachWithDelay(t, func(t *testing.T, s *scenario, cut bool) {
		env := []string{path, "REDIS=" + s.addr, fmt.Sprint("CUT=", cut)}
		app := run(t, folder(t, "deployment.cjs", "bullmq_jobs.cjs"), env, "node", "bullmq_jobs.cjs")
		app.awaitRounds(2)
		s.killLeader()
		app.awaitRounds(2)
		app.stop()
	})
}
