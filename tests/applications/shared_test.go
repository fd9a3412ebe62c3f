package applications

import (
	"io"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/internal/test/suite"
)

// TestApplicationsShareACluster moves Rails and then Django into a running cluster, each from two
// Redis servers. Rails then overfills its databases, loses them and is restored, while Django keeps working.
func TestApplicationsShareACluster(t *testing.T) {
	suite.Applications(t)
	t.Parallel()
	const maxmemory = 48 << 20
	needs(t, "redis-server", "redis-server")
	needs(t, "ruby-sidekiq", "sidekiq")
	needsLibrary(t, "ruby-railties and ruby-redis-actionpack", "ruby", "-e", `gem "railties"; gem "activejob"; gem "redis-actionpack"; gem "webrick"`)
	py := python(t, "python3-django-redis and python3-celery", "django_redis", "celery")

	p := startProduction(t, "127.0.14.", frameworksInit(t), maxmemory)
	rails := newTenant(p, "shop", folder(t, "rails_app.rb", "shared_settings.rb"), ".rb",
		[]string{"ruby", "rails_app.rb"}, []string{"sidekiq", "-r", "./rails_app.rb", "-c", "1", "-q", "shop"})
	django := newTenant(p, "blog", folder(t, "django_app.py", "jobs.py", "shared_settings.py"), ".py", []string{py, "django_app.py"},
		[]string{py, "-m", "celery", "-A", "django_app", "worker", "-n", "blog", "-Q", "blog", "--pool", "solo", "--without-gossip", "--without-mingle"})

	rails.moveIn()
	rails.servesDuring(django.moveIn)

	backup := filepath.Join(t.TempDir(), "backup")
	django.servesDuring(func() {
		p.operate("backup", backup)
		state, value := p.dial(p.hosts[0], "shop", rails.password, rails.stateDB), strings.Repeat("v", 64<<10)
		var err error
		for i := 0; err == nil && i*len(value) < maxmemory; i++ {
			_, err = state.Do("RPUSH", "backlog:"+strconv.Itoa(i), value)
		}
		if err == nil || !strings.Contains(err.Error(), "quota") {
			t.Fatalf("overfilling the state: %v, want an error about the quota", err)
		}
		const entries = maxmemory / entrySize
		for n := range entries / fillEntries {
			_, _, err := rails.get("fill", 1000+n)
			check(t, err)
		}
		if kept, err := p.dial(p.hosts[0], "shop", rails.password, rails.cacheDB).Int("DBSIZE"); err != nil || kept >= entries*9/10 {
			t.Fatalf("the cache is not full, with %d of %d entries: %v", kept, entries, err)
		}
		django.awaitVisit()

		check(t, rails.clearCache())
		_, err = p.dial(p.hosts[0], "operator", p.password("operator"), rails.stateDB).Do("FLUSHDB")
		check(t, err)
		if rails.checkSessions() == nil {
			t.Fatal("the sessions survived FLUSHDB")
		}
		p.operate("restore", backup, "--app", "shop", "--replace")
		check(t, rails.checkSessions())
		check(t, rails.visit(1))
		rails.awaitJobs(t)
	})

	for _, app := range []*tenant{rails, django} {
		app.work.once(t, len(app.sessions))
	}
}

// operate runs a subcommand of cached as the operator, and returns its output.
func (p *production) operate(args ...string) string {
	p.t.Helper()
	return run(p.t, "", nil, peer.Binary(p.t), append(args, "--profile", p.dir)...).wait()
}

// tenant is a website that has one URL for its state and one for its cache.
type tenant struct {
	*website
	p                      *production
	dir                    string
	serverArgs, workerArgs []string
	server                 *program
	oldState, oldCache     string // addresses
	visits                 atomic.Int64

	password, stateDB, cacheDB string // in the cluster
}

// newTenant starts a website on two Redis servers.
func newTenant(p *production, name, dir, extension string, server, worker []string) *tenant {
	t := p.t
	check(t, os.Rename(filepath.Join(dir, "shared_settings"+extension), filepath.Join(dir, "manual"+extension)))
	redis := func(settings ...string) string {
		return peer.Run(t, peer.Redis("redis-server", append(settings, "--repl-diskless-sync-delay", "0")...)).Addr
	}
	a := &tenant{
		website: &website{name: name, work: jobs(dir)}, p: p, dir: dir, serverArgs: server, workerArgs: worker,
		oldState: redis(), oldCache: redis("--maxmemory", "64mb", "--maxmemory-policy", "allkeys-lru"),
	}
	a.start("redis://"+a.oldState, "redis://"+a.oldCache)
	return a
}

func (a *tenant) start(state, cache string) {
	t, addr := a.p.t, port.Addr(a.p.t)
	env := []string{"STATE_URL=" + state, "CACHE_URL=" + cache, "REDIS_CA=" + a.p.ca(), "RAILS_ENV=production", "APP=" + a.name, "PORT=" + port.Of(addr)}
	a.url = "http://" + addr
	a.server, a.worker = run(t, a.dir, env, a.serverArgs[0], a.serverArgs[1:]...), run(t, a.dir, env, a.workerArgs[0], a.workerArgs[1:]...)
}

// moveIn migrates both Redis servers while the website uses them, and restarts it with the URLs of the cluster.
func (a *tenant) moveIn() {
	t := a.p.t
	added := a.p.operate("app", "add", a.name, "--quota", "4mb")
	urls := regexp.MustCompile(`rediss://\S+`).FindAllString(added, -1)
	stored := regexp.MustCompile(`database (\d+) for its`).FindAllStringSubmatch(added, -1)
	if len(urls) != 2 || len(stored) != 2 {
		t.Fatalf("cached app add must print two URLs and two databases:\n%s", added)
	}
	parsed, err := url.Parse(urls[0])
	check(t, err)
	a.password, _ = parsed.User.Password()
	a.stateDB, a.cacheDB = stored[0][1], stored[1][1]

	check(t, a.visit(2))
	cutovers := []func(){a.p.startMigration(a.oldState, a.stateDB), a.p.startMigration(a.oldCache, a.cacheDB)}
	check(t, a.visit(2))
	a.awaitJobs(t)
	a.worker.kill()
	check(t, a.visit(2)) // these jobs must move
	for _, cutOver := range cutovers {
		cutOver()
	}

	a.server.kill()
	a.start(urls[0], urls[1])
	for n := range a.sessions {
		check(t, a.expect("has", n, "true"))
	}
	check(t, a.checkSessions())
	a.awaitJobs(t)
}

// startMigration returns when a database has caught up with a Redis server.
func (p *production) startMigration(from, db string) (cutOver func()) {
	t := p.t
	var out output
	cmd := suite.EndWithParent(exec.Command(peer.Binary(t), "migrate", "--from", from, "--profile", p.dir, "--db", "0:"+db, "--max-pause", "10s"))
	cmd.Stdout, cmd.Stderr = &out, &out
	stdin, err := cmd.StdinPipe()
	check(t, err)
	check(t, cmd.Start())
	exited := make(chan struct{})
	go func() {
		cmd.Wait() //nolint:errcheck // the output decides
		close(exited)
	}()
	t.Cleanup(func() {
		cmd.Process.Kill() //nolint:errcheck // it has normally exited
		<-exited
	})

	await := func(text string) {
		for timeout := time.After(patience); !strings.Contains(out.String(), text); {
			select {
			case <-time.After(10 * time.Millisecond):
				continue
			case <-exited:
			case <-timeout:
			}
			if !strings.Contains(out.String(), text) {
				t.Fatalf("cached migrate did not print %q:\n%s", text, out.String())
			}
		}
	}
	await("caught up")
	return func() {
		_, err := io.WriteString(stdin, "cutover\n")
		check(t, err)
		await("Cutover complete")
		if strings.Contains(out.String(), "Warning: the target") {
			t.Errorf("cached migrate warned about the target:\n%s", out.String())
		}
	}
}

// servesDuring visits the website until step returns. It must see no error, and keep every session and job.
func (a *tenant) servesDuring(step func()) {
	t, before := a.p.t, a.disconnects
	var done atomic.Bool
	wait := concurrently(t, []*website{a.website}, func(w *website) (err error) {
		for ; err == nil && !done.Load(); time.Sleep(time.Second) {
			err = w.visit(1)
			a.visits.Add(1)
		}
		return err
	})
	func() {
		defer done.Store(true)
		step()
	}()
	wait()
	if n := a.disconnects - before; n > 0 {
		t.Errorf("%s lost its connection %d times", a.name, n)
	}
	check(t, a.checkSessions())
	a.awaitJobs(t)
}

// awaitVisit waits until servesDuring has begun and finished another visit.
func (a *tenant) awaitVisit() {
	for want, end := a.visits.Load()+2, time.Now().Add(patience); a.visits.Load() < want; time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			a.p.t.Fatalf("%s has stopped serving visits", a.name)
		}
	}
}
