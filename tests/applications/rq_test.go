package applications

import (
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

// TestRQ has 60 jobs done, each in a process of its own.
func TestRQ(t *testing.T) {
	suite.Applications(t)
	t.Parallel()
	py := python(t, "python3-rq", "rq")
	onEach(t, func(t *testing.T, s *scenario, cut bool) {
		dir := folder(t, "jobs.py", "rq_client.py")
		work := jobs(dir)
		env := []string{"REDIS=" + s.url()}
		run(t, dir, env, py, "-m", "rq.cli", "worker", "--url", s.url(), "--path", dir)
		client := run(t, dir, env, py, "rq_client.py")
		work.await(t, "done", 20)
		if cut {
			work.whileHeld(t, 1, s.killLeader)
		} else {
			s.killLeader()
		}
		if got := client.wait(); got != "70210" {
			t.Errorf("the squares of 0 to 59 have the sum %s", got)
		}
		work.once(t, 60)
	})
}
