package drill

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/access"
	"github.com/cachedserver/cached/cmd/apptier/internal/database"
	"github.com/cachedserver/cached/cmd/apptier/internal/stack"
)

// sessions signs a thousand in, rolls everything, fills the cache, and looks who is left.
func sessions(r *run) error {
	const people = 1000
	cookies := make([]string, people)
	began := time.Now()
	err := inParallel(people, 8, func(i int) (err error) {
		cookies[i], err = r.signIn(database.HandleOf(i), "")
		return err
	})
	if err != nil {
		return err
	}
	r.note("signed in", fmt.Sprintf("%d in %s", people, short(time.Since(began))))

	watch := r.watchSessions(cookies)
	defer watch.stop()
	if err := r.roll(); err != nil {
		return err
	}
	watch.stop()
	r.note("signed-in requests during the restarts", watch.asked.Load())
	r.hold("requests wrongly treated as signed out", watch.lost.Load(), "0", watch.lost.Load() == 0)
	r.hold("failed requests", watch.failed.Load(), "0", watch.failed.Load() == 0)

	if err := r.overfill(); err != nil {
		return err
	}
	lost, err := r.countLost(cookies)
	if err != nil {
		return err
	}
	r.hold("sessions lost", fmt.Sprintf("%d of %d", lost, people), "0", lost == 0)
	return r.rotation()
}

// overfill writes twice what the embedded cluster holds, so that it evicts.
func (r *run) overfill() error {
	if len(r.stack.Nodes()) == 0 {
		return nil // another cache may have no bound
	}
	w, err := r.stack.NewWatch(r.stack.Nodes()[0].Addr)
	if err != nil {
		return err
	}
	defer w.Close()
	c, err := r.stack.Dial(r.ctx, 1, access.Ops, stack.InDatabase(r.stack.CacheDB())...)
	if err != nil {
		return err
	}
	defer c.Close()

	value := make([]byte, 64<<10)
	for i := range 2000 {
		if err := c.Set(r.ctx, fmt.Sprintf("ops:filler:%d", i), value, time.Minute); err != nil {
			return fmt.Errorf("cannot fill the cache to force evictions: %w", err)
		}
	}
	evicted := w.Health(r.ctx).Number("evicted_keys")
	r.hold("keys evicted by overfilling the cache", evicted, "at least 1", evicted > 0)
	return nil
}

// signInUsers signs in count different users and returns their cookies.
func (r *run) signInUsers(count int) (cookies []string, err error) {
	cookies = make([]string, count)
	for i := range cookies {
		if cookies[i], err = r.signIn(database.HandleOf(i), ""); err != nil {
			return nil, err
		}
	}
	return cookies, nil
}

// countLost counts the cookies that are nobody's.
func (r *run) countLost(cookies []string) (int64, error) {
	var lost atomic.Int64
	err := inParallel(len(cookies), 8, func(i int) error {
		a, err := r.ask("GET", r.stack.URL(), "/me", cookies[i], nil)
		if err == nil && a.status != http.StatusOK {
			lost.Add(1)
		}
		return err
	})
	return lost.Load(), err
}

// watcher are signed-in people who ask for pages all the time.
type watcher struct {
	asked, lost, failed atomic.Int64
	stop                func()
}

func (r *run) watchSessions(cookies []string) *watcher {
	ctx, cancel := context.WithCancel(r.ctx)
	w := &watcher{}
	var wg sync.WaitGroup
	w.stop = func() { cancel(); wg.Wait() }
	for range 4 {
		wg.Go(func() {
			for ctx.Err() == nil {
				a, err := r.ask("GET", r.stack.URL(), "/me", cookies[rand.IntN(len(cookies))], nil)
				w.asked.Add(1)
				switch {
				case err != nil || a.status >= 500:
					w.failed.Add(1)
				case a.status != http.StatusOK:
					w.lost.Add(1)
				}
				sleep(ctx, 10*time.Millisecond)
			}
		})
	}
	return w
}

// roll restarts all web servers and nodes, one at a time, as an upgrade does.
func (r *run) roll() error {
	for _, p := range r.stack.Webs() {
		if err := r.restart(p); err != nil {
			return err
		}
		if err := r.stack.WaitWeb(r.ctx, p); err != nil {
			return err
		}
	}
	for _, p := range r.stack.Nodes() {
		began := time.Now()
		if err := r.restart(p); err != nil {
			return err
		}
		if err := r.stack.WaitCache(r.ctx); err != nil {
			return err
		}
		r.note(p.Name+": time to restart", short(time.Since(began)))
	}
	return nil
}

func (r *run) restart(p *stack.Process) error {
	ctx, cancel := context.WithTimeout(r.ctx, 40*time.Second)
	defer cancel()
	if err := p.Stop(ctx); err != nil {
		return err
	}
	return p.Start()
}

// rotation checks that signing in again ends the old session, and signing out
// everywhere ends all.
func (r *run) rotation() error {
	first, err := r.signIn("thea", "")
	if err != nil {
		return err
	}
	second, err := r.signIn("thea", first)
	if err != nil {
		return err
	}
	third, err := r.signIn("thea", "")
	if err != nil {
		return err
	}
	lost, err := r.countLost([]string{first})
	if err != nil {
		return err
	}
	r.hold("old session revoked by a new sign-in", lost, "1", lost == 1)
	if _, err := r.ask("POST", r.stack.URL(), "/logout-everywhere", second, url.Values{}); err != nil {
		return err
	}
	lost, err = r.countLost([]string{second, third})
	if err != nil {
		return err
	}
	r.hold("sessions revoked when a user signed out of all devices", lost, "2 of 2", lost == 2)
	return nil
}

// stock has 200 people buy one of 50 licences, some of them by a double click.
func stock(r *run) error {
	const photo, buyers, licences = 77, 200, 50
	db, err := database.Open(r.ctx, database.Options{File: r.stack.DB})
	if err != nil {
		return err
	}
	defer db.Close()
	if err := db.Restock(r.ctx, photo, licences); err != nil {
		return err
	}
	_, before, err := db.Sold(r.ctx, photo)
	if err != nil {
		return err
	}
	cookies := make([]string, buyers)
	err = inParallel(buyers, 8, func(i int) (err error) {
		cookies[i], err = r.signIn(database.HandleOf(i), "")
		return err
	})
	if err != nil {
		return err
	}

	var bought, refused, other atomic.Int64
	var oddity atomic.Value // an answer that was neither
	began := time.Now()
	err = together(buyers, func(i int) error {
		wish := url.Values{"request": {fmt.Sprintf("drill-request-%06d", i)}}
		for range 1 + i%2 { // every other one clicks twice
			a, err := r.ask("POST", r.stack.URL(), fmt.Sprintf("/photo/%d/buy", photo), cookies[i], wish)
			if err != nil {
				return err
			}
			if a.status == http.StatusConflict {
				refused.Add(1)
				return nil
			}
			if !a.bought() {
				oddity.Store(describeFailure(fmt.Sprintf("/photo/%d/buy", photo), a, nil))
				other.Add(1)
				return nil
			}
		}
		bought.Add(1)
		return nil
	})
	if err != nil {
		return err
	}
	if odd := oddity.Load(); odd != nil {
		r.note("example of an unexpected response", odd)
	}
	orders, sold, err := db.Sold(r.ctx, photo)
	if err != nil {
		return err
	}
	r.note("time to serve 200 buyers", short(time.Since(began)))
	r.hold("purchase confirmations", bought.Load(), "50", bought.Load() == licences)
	r.hold("sold-out responses", refused.Load(), "150", refused.Load() == buyers-licences)
	r.hold("unexpected responses", other.Load(), "0", other.Load() == 0)
	r.hold("orders in the database", orders, "50", orders == licences)
	r.hold("licences deducted from stock", sold-before, "50", sold-before == licences)
	return nil
}
