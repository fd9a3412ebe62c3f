package applications

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/internal/test/suite"
)

const frameworksPage = "../../docs/develop/frameworks.md"

// TestFrameworks runs Rails with Sidekiq, Django with Celery, and Laravel on one cluster, with the
// settings of the manual. They overfill and clear the cache while hosts are killed in turn, and must
// keep every session, lock and job. The workers are inside a job at each kill, because a job whose fetch
// is interrupted can be lost, as with Redis.
func TestFrameworks(t *testing.T) {
	suite.Applications(t)
	t.Parallel()
	t.Run("three nodes", func(t *testing.T) { runFrameworks(t, "127.0.9.", 3, 3) })
	t.Run("six nodes", func(t *testing.T) { runFrameworks(t, "127.0.13.", 6, 2) })
}

func runFrameworks(t *testing.T, subnet string, hosts, kills int) {
	const maxmemory = 32 << 20
	needs(t, "haproxy", "haproxy")
	needs(t, "ruby-sidekiq", "sidekiq")
	needsLibrary(t, "ruby-railties and ruby-redis-actionpack", "ruby", "-e", `gem "railties"; gem "activejob"; gem "redis-actionpack"; gem "webrick"`)
	needsLibrary(t, "php-laravel-framework and php-redis", "php", "-r", "require 'Illuminate/autoload.php'; new Redis();")
	py := python(t, "python3-django-redis and python3-celery", "django_redis", "celery")

	p := startFrameworksCluster(t, subnet, hosts, maxmemory)
	p.startBalancer()
	laravel := startLaravel(p)
	sites := []*website{
		startRails(p, "balancer"), startDjango(p, py, "sentinel"), laravel,
		startRails(p, "sentinel"), startDjango(p, py, "balancer"),
	}
	each := func(step func(*website) error) { t.Helper(); concurrently(t, sites, step)() }
	runJobs := func() {
		for _, w := range sites {
			w.releaseWorker(t)
		}
		for _, w := range sites {
			w.awaitJobs(t)
			w.holdWorker(t)
		}
	}
	each(func(w *website) error { return w.expect("lock", 0, "true") })

	// With this many visits each, the websites together write more than the cache can hold in two replicas.
	visits := maxmemory*(hosts/2)/(len(sites)*fillEntries*entrySize) + 1
	began := time.Now()
	reached := func(step string) { t.Logf("%5.1f s: %s", time.Since(began).Seconds(), step) }
	for i, host := range p.hosts[:kills] {
		survivor := p.hosts[(i+1)%len(p.hosts)]
		each(func(w *website) error { return w.visit(visits) })
		for _, w := range sites {
			w.work.await(t, "held", 1)
		}

		// The host fails under load, with a full cache and a backlog of jobs.
		wait := concurrently(t, sites, func(w *website) error { return w.visit(4) })
		time.Sleep(100 * time.Millisecond) // lets requests start; the verdict does not depend on it
		p.servers[host].kill()
		reached("killed " + host)
		wait()
		each(func(w *website) error { return w.visit(1) })
		kept, written := p.cachedKeys(survivor), len(sites)*visits*fillEntries
		if kept < written/4 || kept >= written {
			t.Fatalf("the cache has %d of more than %d entries, so it is not full", kept, written)
		}
		reached(fmt.Sprintf("all websites work, and the cache has %d entries", kept))

		// While the host is down, every website clears the cache. The first finds it full, and is of another framework each time.
		for _, w := range slices.Concat(sites[i:], sites[:i]) {
			if err := w.clearCache(); err != nil {
				t.Fatalf("%s: %v", w.name, err)
			}
		}
		check(t, laravel.expect("tags", i, "[true,false,true]"))
		runJobs()
		reached("cleared the cache and ran all jobs")

		// These jobs stay queued while the host returns, and through the next failure.
		each(func(w *website) error { return w.visit(2) })
		p.start(host)
		p.awaitHealthy(host)
		reached("healthy")
	}

	runJobs()
	each((*website).checkSessions)
	each(func(w *website) error { return w.expect("lock", 0, "false") })
}

// TestCacheDatabaseUsesAllMemory compares the manual's cluster with one that has no rules. Both have a WAL.
func TestCacheDatabaseUsesAllMemory(t *testing.T) {
	suite.Applications(t)
	t.Parallel()
	const maxmemory, valueSize, batch, samples = 128 << 20, 8000, 25, 100
	const overfull = maxmemory / valueSize / batch // this many batches cannot fit
	value := strings.Repeat("v", valueSize)
	dial := func(subnet, command string) *peer.Client {
		p := startProduction(t, subnet, command, maxmemory, "--appendonly", "yes")
		return p.dialCache(p.hosts[0])
	}
	command := frameworksInit(t)
	clients := []*peer.Client{dial("127.0.10.", command), dial("127.0.12.", strings.Replace(command, "--evict-db 1", "--evict all", 1))}

	// The size of a full cache varies with the memory that writes in flight use. The clusters
	// therefore get their writes in turns, at the same rate, and the test compares averages.
	var sums [2]int64
	for n := range overfull + samples {
		for i, c := range clients {
			for j := range batch {
				c.Queue("SET", peer.Keys20(n*batch+j), value, "EX", "3600")
			}
			check(t, c.Flush())
			for range batch {
				_, err := c.Read()
				check(t, err)
			}

			if n >= overfull {
				size, err := c.Int("DBSIZE")
				check(t, err)
				sums[i] += size
			}
		}
	}

	with, without := sums[0]/samples, sums[1]/samples
	t.Logf("the cache database holds %d keys, and a cluster without rules %d", with, without)
	if without == 0 || max(with, without) >= overfull*batch || with*100 < without*95 {
		t.Error("want two full caches, and at least 95 % as many keys in the cache database")
	}
}

// frameworksInit returns the arguments of the page's cached init command.
func frameworksInit(t *testing.T) string {
	t.Helper()
	match := regexp.MustCompile(`(?m)^cached (init .*--evict-db 1.*)`).FindStringSubmatch(readFile(t, frameworksPage))
	if match == nil {
		t.Fatal("the page has no cached init command with --evict-db 1")
	}
	return match[1]
}

// writeSettings joins the page's code blocks that are marked with these names into a file.
func (p *production) writeSettings(dir, file string, blocks ...string) {
	p.t.Helper()
	page, settings := readFile(p.t, frameworksPage), ""
	for _, name := range blocks {
		_, rest, found := strings.Cut(page, " file="+name+"\n")
		if !found {
			p.t.Fatalf("the page has no block %s", name)
		}
		code, _, _ := strings.Cut(rest, "```")
		settings += p.localize.Replace(code)
	}
	check(p.t, os.WriteFile(filepath.Join(dir, file), []byte(settings), 0o600))
}

// startRails starts Rails and Sidekiq. The route is "balancer" or "sentinel".
func startRails(p *production, route string) *website {
	dir, name := folder(p.t, "rails_app.rb"), "rails-"+route
	p.writeSettings(dir, "manual.rb", route+".rb", "settings.rb")
	return p.startWebsite(name, dir, port.Addr(p.t), []string{"ruby", "rails_app.rb"},
		[]string{"sidekiq", "-r", "./rails_app.rb", "-c", "1", "-q", name})
}

// startDjango starts Django and Celery. The solo pool fetches no job while it runs one.
func startDjango(p *production, python, route string) *website {
	dir, name := folder(p.t, "django_app.py", "jobs.py"), "django-"+route
	p.writeSettings(dir, "manual.py", route+".py", "settings.py")
	return p.startWebsite(name, dir, port.Addr(p.t), []string{python, "django_app.py"},
		[]string{python, "-m", "celery", "-A", "django_app", "worker", "-n", name, "-Q", name, "--pool", "solo", "--without-gossip", "--without-mingle"})
}

func startLaravel(p *production) *website {
	dir, addr := folder(p.t, "laravel_app.php"), port.Addr(p.t)
	p.writeSettings(dir, "database.php", "database.php")
	p.writeSettings(dir, "cache.php", "cache.php")
	w := p.startWebsite("laravel", dir, addr, []string{"php", "-q", "-S", addr, "laravel_app.php"},
		[]string{"php", "laravel_app.php", "queue:work", "--sleep=1", "--timeout=0"})
	w.supervised = true
	return w
}

// startWebsite starts a web server at addr, and a worker that waits inside its first job.
func (p *production) startWebsite(name, dir, addr string, server, worker []string) *website {
	password := p.password("app")
	env := []string{
		"REDIS_URL=rediss://:" + password + "@" + p.addr(p.balancer), "REDIS_PASSWORD=" + password, "REDIS_CA=" + p.ca(),
		"RAILS_ENV=production", "APP=" + name, "PORT=" + port.Of(addr),
	}
	w := &website{name: name, url: "http://" + addr, work: jobs(dir)}
	w.startWorker = func() *program { return run(p.t, dir, env, worker[0], worker[1:]...) }

	w.holdWorker(p.t)
	w.worker = w.startWorker()
	run(p.t, dir, env, server[0], server[1:]...)
	return w
}
