package drill

import (
	"fmt"
	"math"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/browser"
	"github.com/cachedserver/cached/cmd/apptier/internal/database"
	"github.com/cachedserver/cached/cmd/apptier/internal/stack"
)

// region loses the first of two regions while people sign in and look around, and brings it
// back.
func region(r *run) error {
	if len(r.stack.Databases()) == 0 {
		r.note("database", "SQLite, which both regions share")
	}
	if err := r.shares(); err != nil {
		return err
	}
	if err := r.changeProfile(); err != nil {
		return err
	}
	c := &crowd{r: r}
	stop := c.begin()
	defer stop()
	sleep(r.ctx, 3*time.Second)
	if err := r.holdRights(); err != nil {
		return err
	}
	if err := c.lose(1); err != nil {
		return err
	}
	began := time.Now()
	if err := r.stack.StartRegion(r.ctx, 1); err != nil {
		return err
	}
	r.note("time until traffic returned to region 1", short(time.Since(began)))
	stop()
	stopped := time.Now()
	if err := r.shares(); err != nil {
		return err
	}

	// Who signed in while region 1 was away is known there.
	if err := r.awaitMirror(2, stopped); err != nil {
		return err
	}
	unknown := 0
	for _, v := range c.list() {
		for _, w := range r.stack.In(1, "web") {
			if a, err := r.ask("GET", "http://"+w.Addr, "/me", v.token, nil); !v.lost && (err != nil || a.status != http.StatusOK) {
				unknown++
				break
			}
		}
	}
	r.hold("sessions missing in region 1 after recovery", unknown, "0", unknown == 0)
	return nil
}

// awaitMirror waits until a region's mirror says that the other one has all that was written before a time.
func (r *run) awaitMirror(region int, written time.Time) error {
	for {
		asked := time.Now()
		m, err := r.stack.MirrorOf(r.ctx, region)
		if err == nil && m.Fault == "" && m.Lag < asked.Sub(written) {
			return nil
		}
		if sleep(r.ctx, 100*time.Millisecond); r.ctx.Err() != nil {
			gaveUp := r.gaveUp(fmt.Sprintf("region %d to mirror its sessions", region))
			switch {
			case err != nil:
				return fmt.Errorf("%w: %w", gaveUp, err)
			case m.Fault != "":
				return fmt.Errorf("%w: %s", gaveUp, m.Fault)
			}
			return fmt.Errorf("%w: the mirror is still %s behind", gaveUp, short(m.Lag))
		}
	}
}

// changeProfile has a tag invalidated, which the mirrors send between the sessions.
func (r *run) changeProfile() error {
	cookie, err := r.signIn("ingrid", "")
	if err != nil {
		return err
	}
	for region := 1; region <= 2; region++ { // the session is in either
		if err := r.awaitMirror(region, time.Now()); err != nil {
			return err
		}
	}
	_, err = r.insist(r.stack.URL(), cookie, 1)
	return err
}

// shares holds the regions' parts of new visitors. A region that has just come back gets its part a moment
// later, and a page that a busy server does not answer counts for the other: so they are counted again.
func (r *run) shares() error {
	want, part := float64(stack.Weights()[0]), 0.0
	for range 5 {
		var err error
		if part, err = r.share(); err != nil {
			return err
		}
		if math.Abs(part-want) <= 2 {
			break
		}
		sleep(r.ctx, time.Second)
	}
	r.hold("share of new visitors sent to region 1", fmt.Sprintf("%.1f %%", part), fmt.Sprintf("%.0f to %.0f %%", want-2, want+2), math.Abs(part-want) <= 2)
	return nil
}

// share lets new visitors in, and tells how many percent of them are in region 1.
func (r *run) share() (percent float64, err error) {
	const visitors = 300
	first := 0
	for range visitors {
		a, err := browser.New(r.stack.URL(), r.http.Transport).Get(r.ctx, "/search")
		if err != nil {
			return 0, err
		}
		if r.regionOf(a) == 1 {
			first++
		}
	}
	return 100 * float64(first) / visitors, nil
}

func (r *run) regionOf(a browser.Answer) int {
	i := slices.IndexFunc(r.stack.Webs(), func(p *stack.Process) bool { return p.Name == a.Header.Get("X-Served-By") })
	if i < 0 {
		return 0
	}
	return r.stack.Webs()[i].Region
}

// signedIn is a visitor with a session.
type signedIn struct {
	*browser.Browser
	token string
	began time.Time // to sign in
	since time.Time
	lost  bool
}

// crowd are people who come, sign in, and look at pages again and again.
type crowd struct {
	r *run

	mu     sync.Mutex // guards what follows
	people []*signedIn
	pages  int
	failed int
	astray time.Time // when a page last failed, took a second, or came from region 1
}

// begin lets them in until stop is called.
func (c *crowd) begin() (stop func()) {
	done := make(chan struct{})
	var wg sync.WaitGroup
	for i := range 4 {
		wg.Go(func() {
			for turn := 0; ; turn++ {
				select {
				case <-done:
					return
				case <-time.After(20 * time.Millisecond):
				}
				c.come(database.HandleOf(i + 4*turn))
				c.look(i + 7*turn)
			}
		})
	}
	return sync.OnceFunc(func() { close(done); wg.Wait() })
}

// come signs somebody in, of 200 at most.
func (c *crowd) come(handle string) {
	if len(c.list()) >= 200 {
		return
	}
	v := &signedIn{Browser: browser.New(c.r.stack.URL(), c.r.http.Transport), began: time.Now()}
	if err := v.SignIn(c.r.ctx, handle, stack.Password); err != nil {
		return // a form that was under way when its server died is not sent twice: he comes again
	}
	v.token, v.since = v.Cookie("darkroom"), time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.people = append(c.people, v)
}

// look has one of them look at a page.
func (c *crowd) look(n int) {
	people := c.list()
	if len(people) == 0 {
		return
	}
	a, err := people[n%len(people)].Get(c.r.ctx, fmt.Sprintf("/photo/%d", 1+n%200))
	if c.r.ctx.Err() != nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pages++
	if err != nil || a.Status != http.StatusOK {
		c.failed++
	}
	if err != nil || a.Status != http.StatusOK || a.Took > time.Second || c.r.regionOf(a) == 1 {
		c.astray = time.Now()
	}
}

func (c *crowd) list() []*signedIn {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.people)
}

// lose kills a region, and holds how its visitors fare.
func (c *crowd) lose(region int) error {
	r, asked := c.r, time.Now()
	m, err := r.stack.MirrorOf(r.ctx, region)
	if err != nil {
		return err
	}
	killed := time.Now()
	r.stack.KillRegion(region)
	dead := time.Now()
	sleep(r.ctx, 5*time.Second)
	// Who was signing in while the region died may have done so there.
	people := slices.DeleteFunc(c.list(), func(v *signedIn) bool { return v.began.After(dead) })
	c.mu.Lock()
	pages, failed, astray := c.pages, c.failed, c.astray
	c.mu.Unlock()
	r.holdTime("time to fail over to the other region", max(0, astray.Sub(killed)), 3*time.Second)
	r.note("pages", pages)
	r.hold("failed pages", failed, "0", failed == 0)

	old, young := 0, 0
	for _, v := range people {
		a, err := v.Get(r.ctx, "/me")
		if err != nil {
			return err
		}
		if v.lost = a.Status != http.StatusOK; !v.lost {
			continue
		}
		if asked.Sub(v.since) > m.Lag {
			old++
		} else {
			young++
		}
	}
	r.note("signed-in users / reported mirror lag", fmt.Sprintf("%d / %s", len(people), m.Lag))
	r.hold("lost sessions not explained by mirror lag", old, "0", old == 0)
	r.note("recent sessions lost because of mirror lag", young)
	return nil
}
