package applications

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
)

// TestCelery has 200 jobs and a chord done by a worker that is killed and by another, which
// restores the jobs that the first had. A worker that is connected to a follower works on
// while the leader dies. The order of events avoids three ways in which Celery stalls with any server:
//
//   - The first worker is killed while it sends nothing, so before its connections are cut. A worker that
//     reconnects locks unacked_mutex and fetches jobs. Killing it then blocks all restores for five
//     minutes, or loses the job that it has just popped.
//   - The leader returns after the second worker has fetched the last job. Its return can disconnect subscribers. The
//     worker then closes all of its connections, and loses a job that BRPOP has popped but that it has not read.
//   - The chord ends after the failover. The client waits for its result in a pub/sub message,
//     which it misses while it is disconnected.
func TestCelery(t *testing.T) {
	suite.Applications(t)
	t.Parallel()
	py := python(t, "python3-celery", "celery", "redis")
	onEach(t, func(t *testing.T, s *scenario, cut bool) {
		dir := folder(t, "jobs.py", "celery_jobs.py", "celery_client.py")
		work := jobs(dir)
		s.subscribes = true
		env := []string{"REDIS=" + s.url(), "CONNECTIONS_CUT=" + strconv.FormatBool(cut)}
		worker := func(name string) *program {
			return run(t, dir, env, py, "-m", "celery", "-A", "celery_jobs", "worker", "-c", "2", "-n", name, "--without-gossip", "--without-mingle")
		}
		first, client := worker("first"), run(t, dir, env, py, "celery_client.py")
		work.await(t, "done", 50)
		if cut {
			work.whileHeld(t, 2, func() { first.kill(); s.killLeader() })
		} else {
			work.whileHeld(t, 2, first.kill)
		}
		time.Sleep(3 * time.Second) // the visibility timeout: a worker that starts sooner restores nothing
		worker("second")
		if !cut {
			work.await(t, "done", 210)
			s.killLeaderUntil(func() { work.await(t, "summing", 1) })
		}
		check(t, s.cluster.AwaitHealthy(patience)) // subscribers are disconnected at the latest when the failed node returns
		if err := os.WriteFile(filepath.Join(dir, "failed-over"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if got := strings.TrimSpace(client.wait()); got != "2646700 878470" {
			t.Errorf("the squares of 0 to 199, and of 200 to 219, have the sums %s", got)
		}
		work.await(t, "done", 220) // a job may run once more if its worker was killed
	})
}
