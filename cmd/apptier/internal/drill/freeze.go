package drill

import (
	"fmt"
	"net/http"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/stack"
)

// freezeCache suspends every cache node under load. Unlike a killed node, a frozen node keeps its
// connections open, so clients notice the outage only through timeouts.
func freezeCache(r *run) error {
	cookies, err := r.signInUsers(4)
	if err != nil {
		return err
	}
	l := r.visitors(3*len(cookies), publicPages(cookies), 25*time.Millisecond)
	defer l.stop()
	u := &uploader{r: r, jobs: r.some(40)}
	err = r.withNumberedJobs(func() error {
		if err := r.freezeWithBacklog(u, func() error { return r.observeOutage(cookies[0]) }); err != nil {
			return err
		}
		return r.awaitHits()
	})
	if err != nil {
		return err
	}
	l.stop()
	l.report(r)
	lost, err := r.countLost(cookies)
	if err != nil {
		return err
	}
	r.hold("sessions lost", lost, "0", lost == 0)
	return r.checkUploads(u.answered.Load())
}

// publicPages requests the pages that need no session. The first visitors are signed in nevertheless.
func publicPages(cookies []string) func(v, turn int) wish {
	return func(v, turn int) wish {
		photo := 1 + (v*7+turn)%40
		paths := []string{"/", fmt.Sprint("/photo/", photo), "/search?q=sea", "/u/ingrid", "/login", "/img/7/s.jpg", fmt.Sprint("/api/photo/", photo)}
		w := wish{path: paths[(v+turn)%len(paths)]}
		if v < len(cookies) {
			w.cookie = cookies[v]
		}
		return w
	}
}

// freezeWithBacklog calls during while the cache is frozen. It suspends the workers until the outage
// starts, so that the uploads of u are unfinished regardless of the machine's speed.
func (r *run) freezeWithBacklog(u *uploader, during func() error) error {
	sleep(r.ctx, time.Second) // the visitors fill the cache
	resumeWorkers := stack.Freeze(r.stack.Workers())
	if err := u.send(); err != nil {
		resumeWorkers()
		return err
	}
	resumeNodes := stack.Freeze(r.stack.Nodes())
	defer resumeNodes()
	resumeWorkers()
	return during()
}

// observeOutage checks that the site falls back to the database and does not sign the user out.
func (r *run) observeOutage(cookie string) error {
	outage := 15 * time.Second // longer than the nodes' dead-after
	if r.short {
		outage = 5 * time.Second // longer than the jobs' LockTTL
	}
	began := time.Now()
	before, err := r.figures()
	if err != nil {
		return err
	}
	// A request that waited for the cache would succeed after the outage, so these must finish within it.
	var during load
	pages := publicPages([]string{cookie})
	err = together(14, func(i int) error {
		during.visit(r, pages(i%2, i/2))
		return r.ctx.Err()
	})
	if err != nil {
		return err
	}
	r.hold("failed requests at the start of the outage", during.failed.Load(), "0", during.failed.Load() == 0)
	if fault := during.lastFault.Load(); fault != nil {
		r.note("last failure", fault)
	}
	a, err := r.grant(wish{path: "/orders", cookie: cookie})
	if err != nil {
		return err
	}
	r.hold("HTTP status of a page that needs a session", a.status, "503", a.status == http.StatusServiceUnavailable)
	sleep(r.ctx, time.Until(began.Add(outage)))
	after, err := r.figures()
	if err != nil {
		return err
	}
	r.note("length of the outage", short(time.Since(began)))
	r.note("requests during the outage", after.Requests-before.Requests)
	direct := after.Cache.Direct - before.Cache.Direct
	r.hold("reads that bypassed the cache", direct, "at least 1", direct > 0)
	return nil
}
