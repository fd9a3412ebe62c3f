package applications

import (
	"strconv"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

// TestSidekiq has 200 jobs done, 50 of them at a later time. Sidekiq takes a job out of its
// queue to fetch it, so that one whose reply is cut off is lost, with Redis as well:
// connections are cut while nothing is fetched, and then no job is for a later time.
func TestSidekiq(t *testing.T) {
	suite.Applications(t)
	t.Parallel()
	needs(t, "ruby-sidekiq", "sidekiq")
	onEachWithDelay(t, func(t *testing.T, s *scenario, cut bool) {
		dir := folder(t, "sidekiq_jobs.rb", "sidekiq_client.rb")
		work := jobs(dir)
		env := []string{"REDIS=" + s.url()}
		run(t, dir, env, "sidekiq", "-r", "./sidekiq_jobs.rb", "-c", "5")
		now := 150
		if cut {
			now = 200
			work.hold(t) // else the workers may be through before the client is
		}
		run(t, dir, env, "ruby", "sidekiq_client.rb", strconv.Itoa(now)).wait()
		if cut {
			work.whileHeld(t, 5, s.killLeader)
		} else {
			work.await(t, "done", 50)
			s.killLeader()
		}
		work.once(t, 200)
	})
}
