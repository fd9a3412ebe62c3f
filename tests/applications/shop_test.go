package applications

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// shop is an application in one language. Its three programs use their libraries' default options.
// A supervisor prints "exited" when one of them ends, and starts it again.
type shop struct {
	language string
	dir      string

	// transaction watches and reads a balance, and withdraws 30 from it when the file commit appears.
	// Until then, it takes orders on a second connection. For each order, it stores "pending", changes
	// that to "paid" in a transaction, enqueues a job, and prints "ordered N". It retries a step after
	// printing "error" or "timeout". While the file pause exists, it prints "paused" instead.
	transaction *program
	// subscriber prints "subscribed" once per connection, and "message N" for each message.
	subscriber *program
	// worker appends the number of each job to the file done.
	worker *program
}

const (
	supervisor = `for i in $(seq 500); do "$@"; echo; echo exited; sleep 1; done`
	// recoveryTime is how long a program may take to work again once the cluster is healthy.
	recoveryTime = time.Minute
)

// startShops returns when all programs work.
func startShops(s *site) (shops []*shop) {
	t := s.t
	needs(t, "ruby-sidekiq", "sidekiq")
	needs(t, "php-cli and php-redis", "php")
	py, env := python(t, "python3-rq", "rq"), append(s.env(), nodePath(t), "PYTHONUNBUFFERED=1")

	for _, x := range []struct {
		language       string
		script, worker []string
	}{
		{"ruby", []string{"ruby", "-I", redisRB5(t), "events.rb"}, []string{"sidekiq", "-r", "./sidekiq_jobs.rb"}},
		{"python", []string{py, "events.py"}, []string{"sh", "-c", `exec "$0" -m rq.cli worker --quiet --url "$REDIS"`, py}},
		{"node", []string{"node", "events.cjs"}, []string{"node", "events.cjs", "worker"}},
		{"php", []string{"php", "events.php"}, []string{"php", "events.php", "worker"}},
	} {
		s.do("SET", x.language+":balance", "100")
		dir := folder(t, "events.rb", "events.py", "events.cjs", "events.php", "jobs.py", "sidekiq_jobs.rb")
		start := func(command []string, args ...string) *program {
			return run(t, dir, env, "sh", slices.Concat([]string{"-c", supervisor, "sh"}, command, args)...)
		}
		shops = append(shops, &shop{x.language, dir, start(x.script, "transaction"), start(x.script, "subscriber"), start(x.worker)})
	}

	for _, p := range shops {
		if !eventually(recoveryTime, func() bool { return p.worked(t, 1) && p.subscriber.count("subscribed") > 0 }) {
			t.Fatalf("the %s programs do not start", p.language)
		}
	}
	return shops
}

// redisRB5 returns the load path of redis-rb 5, which resends MULTI ... EXEC on a new connection without WATCH.
func redisRB5(t *testing.T) string {
	cache, _ := os.UserCacheDir() // without it, the lookup fails
	gems := filepath.Join(cache, "cached-peers/redis-rb/usr/share/rubygems-integration/all/gems")
	var path []string
	for _, gem := range []string{"redis-5.*", "redis-client-*", "connection_pool-*"} {
		found, _ := filepath.Glob(filepath.Join(gems, gem, "lib")) // the patterns are valid
		if len(found) == 0 {
			missing(t, "%s has no gem %s; run make peers", gems, gem)
		}
		path = append(path, found[0])
	}
	return strings.Join(path, ":")
}

// said returns the rest of each line of the output that starts with the word.
func (p *program) said(word string) (rests []string) {
	for line := range strings.Lines(p.out.String()) {
		first, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		if first == word {
			rests = append(rests, rest)
		}
	}
	return rests
}

func (p *program) count(word string) int { return len(p.said(word)) }

func (p *shop) worked(t *testing.T, order int) bool {
	return jobs(p.dir).runs(t, "done")[strconv.Itoa(order)] > 0
}

func (p *shop) touch(t *testing.T, name string) {
	check(t, os.WriteFile(filepath.Join(p.dir, name), nil, 0o600))
}

// pauseShops stops the orders, and waits until the workers have run their jobs. A program that does not
// get that far is left to judge.
func pauseShops(t *testing.T, shops []*shop) {
	before := map[*shop]int{}
	for _, p := range shops {
		before[p] = p.transaction.count("paused")
		p.touch(t, "pause")
	}

	for _, p := range shops {
		eventually(recoveryTime, func() bool {
			return p.transaction.count("paused") > before[p] && p.worked(t, p.transaction.count("ordered"))
		})
	}
}

// awaitRQ waits until RQ blocks again. It exits if an outage begins while it records a result, with Redis too.
func awaitRQ(s *site) {
	blocked := regexp.MustCompile(`flags=b .* cmd=(blpop|blmove)`)
	if !eventually(recoveryTime, func() bool { return blocked.MatchString(fmt.Sprint(s.do("CLIENT", "LIST"))) }) {
		s.t.Fatal("RQ does not wait for a job")
	}
}

// publisher publishes increasing numbers on one node.
type publisher struct {
	mu    sync.Mutex
	acked []int // guarded by mu
}

func startPublisher(t *testing.T, node *testcluster.Node) *publisher {
	p := &publisher{}
	// Killing the node at the end of the test ends a pending call.
	go func() {
		var c *peer.Client
		for n := 1; t.Context().Err() == nil; n++ {
			time.Sleep(50 * time.Millisecond)
			if c == nil {
				c, _ = node.Dial() // nil while the node is down
				continue
			}

			if _, err := c.Do("PUBLISH", "news", strconv.Itoa(n)); err != nil {
				c.Close()
				c = nil
				continue
			}
			p.mu.Lock()
			p.acked = append(p.acked, n)
			p.mu.Unlock()
		}
		if c != nil {
			c.Close()
		}
	}()
	return p
}

func (p *publisher) acknowledged() []int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.acked)
}

// awaitNews reports whether the subscriber receives a message that has not been published yet.
func (p *shop) awaitNews(news *publisher) bool {
	latest := slices.Max(append(news.acknowledged(), 0))
	return eventually(recoveryTime, func() bool {
		return slices.ContainsFunc(p.subscriber.said("message"), func(text string) bool {
			n, _ := strconv.Atoi(text) // a partial line is too small
			return n > latest
		})
	})
}
