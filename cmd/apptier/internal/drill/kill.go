package drill

import (
	"cmp"
	"fmt"
	"net/url"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/shop"
)

// tour is the way through the site of people who are signed in: they look around, buy,
// and change their names.
func tour(cookies []string) func(v, turn int) wish {
	return func(v, turn int) wish {
		n := v*7 + turn*3
		w := wish{path: fmt.Sprintf("/photo/%d", 1+n%200), cookie: cookies[v]}
		switch turn % 8 {
		case 0:
			w.path = "/"
		case 2:
			w.path += "/buy"
			w.form = url.Values{"request": {fmt.Sprintf("drill-request-%d-%d", v, turn)}}
		case 3:
			w.path = "/search?q=" + []string{"sea", "mist", "night", "mountains"}[n%4]
		case 4:
			w.path = "/orders"
		case 5:
			w.path = "/u/" + []string{"ingrid", "mateo", "aiko", "noor"}[n%4]
		case 6:
			w.path, w.form = "/settings", url.Values{"name": {fmt.Sprint("Visitor ", turn)}}
		}
		return w
	}
}

// killNode repeatedly kills the leader of the cache under load.
func killNode(r *run) error {
	cookies, err := r.signInUsers(6)
	if err != nil {
		return err
	}
	l := r.visitors(len(cookies), tour(cookies), 5*time.Millisecond)
	defer l.stop()
	sleep(r.ctx, 2*time.Second)
	kills := 6
	if r.short {
		kills = 1
	}
	for range kills {
		node, err := r.leaderOf(r.stack.Space()) // all keys are in one partition
		if err != nil {
			return err
		}
		node.Kill()
		sleep(r.ctx, 3*time.Second)
		if err := node.Start(); err != nil {
			return err
		}
		began := time.Now()
		if err := r.stack.WaitCache(r.ctx); err != nil {
			return err
		}
		r.note(node.Name+": time to recover after being killed", short(time.Since(began)))
	}
	l.stop()
	f, err := r.figures()
	if err != nil {
		return err
	}
	l.report(r)
	r.note("reads that bypassed the cache", f.Cache.Direct)
	return nil
}

// killFirstNode kills the only node that web servers were given at their start. They must find the other nodes themselves.
func killFirstNode(r *run) error {
	for len(r.stack.Nodes()) < 3 {
		if err := r.stack.Grow(r.ctx); err != nil {
			return err
		}
	}
	l := r.visitors(6, func(v, turn int) wish { return wish{path: fmt.Sprintf("/photo/%d", 1+(v*7+turn*3)%20)} }, 20*time.Millisecond)
	defer l.stop()
	if _, err := r.awaitWarm(); err != nil {
		return err
	}

	node := r.stack.Nodes()[0]
	node.Kill()
	<-node.Done()
	killed := time.Now()
	sleep(r.ctx, shop.MaxStale) // until then, the near caches could hide an outage

	// Wait for half a second in which the cache serves the pages, and no read bypasses it.
	var hits float64
	var pause time.Duration
	for direct := true; (direct || hits < 90) && pause < recovered && r.ctx.Err() == nil; {
		pause = time.Since(killed)
		before, err := r.figures()
		sleep(r.ctx, 500*time.Millisecond)
		after, afterErr := r.figures()
		if err = cmp.Or(err, afterErr); err != nil {
			return err
		}
		hits, direct = ratio(before, after), after.Cache.Direct > before.Cache.Direct
	}
	l.stop()
	l.report(r)
	r.hold("hit ratio while "+node.Name+" is down", fmt.Sprintf("%.1f %%", hits), "at least 90 %", hits >= 90)
	r.holdTime("time until the hit ratio recovered", pause, 5*time.Second)
	return nil
}

// allCacheDown kills every node under load. The site goes on by the database, which
// is asked at most as much at once as the policy says.
func allCacheDown(r *run) error {
	const visitors, perCache, caches = 100, 8, 2
	photos := func(v, turn int) wish { return wish{path: fmt.Sprintf("/photo/%d", 1+(v*31+turn*17)%240)} }
	l := r.visitors(visitors, photos, 10*time.Millisecond)
	defer l.stop()
	// The limit applies only to loads that bypass the cache, so the peak must not include those that fill it.
	if _, err := r.awaitWarm(); err != nil {
		return err
	}
	before, err := r.resetMost()
	if err != nil {
		return err
	}
	for _, n := range r.stack.Nodes() {
		n.Kill()
	}
	sleep(r.ctx, 5*time.Second)
	f, err := r.figures()
	if err != nil {
		return err
	}
	r.note("reads that bypassed the cache during the outage", f.Cache.Direct-before.Cache.Direct)
	most := f.Database.MostRunning
	r.hold("peak concurrent queries per web server", most, fmt.Sprintf("at most %d", perCache*caches), most <= perCache*caches)
	if err := r.revive(); err != nil {
		return err
	}
	l.stop()
	l.report(r)
	return nil
}

func (r *run) revive() error {
	for _, n := range r.stack.Nodes() {
		if err := n.Start(); err != nil {
			return err
		}
	}
	return r.awaitHits()
}

// awaitHits checks that the cache serves the pages again after an outage.
func (r *run) awaitHits() error {
	if err := r.stack.WaitCache(r.ctx); err != nil {
		return err
	}
	began := time.Now()
	hits, err := r.awaitWarm()
	if err != nil {
		return err
	}
	r.note("time until the hit ratio recovered", short(time.Since(began)))
	r.hold("hit ratio after recovery", fmt.Sprintf("%.1f %%", hits), "at least 90 %", hits >= 90)
	return nil
}

// awaitWarm waits until the hit ratio reaches 90 % or the time is up, and returns the last ratio.
func (r *run) awaitWarm() (hits float64, err error) {
	for began := time.Now(); hits < 90 && time.Since(began) < recovered && r.ctx.Err() == nil; {
		before, err := r.figures()
		if err != nil {
			return 0, err
		}
		sleep(r.ctx, 2*time.Second)
		after, err := r.figures()
		if err != nil {
			return 0, err
		}
		hits = ratio(before, after)
	}
	return hits, nil
}

// recovered is how long after the cache is whole pages may take to be served by it, on
// a busy machine.
const recovered = 20 * time.Second
