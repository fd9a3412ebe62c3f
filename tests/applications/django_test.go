package applications

import (
	"fmt"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

// TestDjango has 200 sessions, and keys that are set and read 20 at once.
func TestDjango(t *testing.T) {
	suite.Applications(t)
	t.Parallel()
	py := python(t, "python3-django-redis", "django_redis")
	onEach(t, func(t *testing.T, s *scenario, cut bool) {
		dir := folder(t, "django_client.py")
		client := run(t, dir, []string{"REDIS=" + s.url()}, py, "django_client.py")
		jobs(dir).await(t, "done", 30)
		s.killLeader()
		if failed := client.wait(); failed != "0" && !cut {
			t.Errorf("%s requests failed", failed)
		}
	})
}

// TestChannels has 200 messages sent to a group of three consumers. Channels delivers a
// message at most once: a consumer may miss the one that it fetches while its connection is
// cut.
func TestChannels(t *testing.T) {
	suite.Applications(t)
	t.Parallel()
	py := python(t, "python3-channels-redis", "channels_redis")
	onEach(t, func(t *testing.T, s *scenario, cut bool) {
		dir := folder(t, "channels_client.py")
		client := run(t, dir, []string{"REDIS=" + s.url()}, py, "channels_client.py")
		jobs(dir).await(t, "done", 30)
		s.killLeader()
		said, got, failed := client.wait(), [3]int{}, 0
		if _, err := fmt.Sscan(said, &got[0], &got[1], &got[2], &failed); err != nil {
			t.Fatalf("%v: %s", err, said)
		}
		if !cut && failed > 0 {
			t.Errorf("%d calls failed", failed)
		}
		for _, n := range got {
			if n != 200 && !(cut && n == 199) {
				t.Errorf("a consumer got %d of 200 messages", n)
			}
		}
	})
}
