package applications

import (
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/tests/suite"
)

// TestCelery has 200 jobs and a chord done by a worker that is killed and by another, which
// restores the jobs that the first had. A worker that is connected to a follower works on
// while the leader dies. One whose connections are cut is the one that is killed: Celery's
// library kombu, before its version 5.4, connects again but fetches no more jobs. It holds
// jobs then, and fetches none: kombu loses a job between two commands that fetch it.
func TestCelery(t *testing.T) {
	suite.Applications(t)
	t.Parallel()
	py := python(t, "python3-celery", "celery", "redis")
	onEach(t, func(t *testing.T, s *servers, cut bool) {
		dir := folder(t, "jobs.py", "celery_jobs.py", "celery_client.py")
		work := jobs(dir)
		env := []string{"REDIS=" + s.url()}
		worker := func(name string) *program {
			return run(t, dir, env, py, "-m", "celery", "-A", "celery_jobs", "worker", "-c", "2", "-n", name, "--without-gossip", "--without-mingle")
		}
		first, client := worker("first"), run(t, dir, env, py, "celery_client.py")
		work.await(t, "done", 50)
		if cut {
			work.whileHeld(t, 2, func() { s.killLeader(); first.kill() })
		} else {
			work.whileHeld(t, 2, first.kill) // a job that it has popped and not yet noted would be lost, with any server
		}
		time.Sleep(3 * time.Second) // the visibility timeout: a worker that starts sooner restores nothing
		worker("second")
		if !cut {
			work.await(t, "done", 210)
			s.killLeader()
		}
		if got := strings.TrimSpace(client.wait()); got != "2646700 878470" {
			t.Errorf("the squares of 0 to 199, and of 200 to 219, have the sums %s", got)
		}
		work.await(t, "done", 220) // a job may run once more if its worker was killed
	})
}
