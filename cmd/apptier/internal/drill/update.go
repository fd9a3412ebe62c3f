package drill

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"sync"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/shop"
)

// slack is what a busy machine adds to a bound of time.
const slack = 500 * time.Millisecond

// repaired is how long after a crash the outbox has seen to it: it waits half a
// second for who wrote it, is looked into four times a second, and web servers hold
// photos for a second themselves.
const repaired = 750*time.Millisecond + shop.MaxStale

// history is which version of a name was acknowledged when.
type history struct {
	mu    sync.Mutex
	acked []time.Time // by version
}

func (h *history) ack() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.acked = append(h.acked, time.Now())
}

// stale tells for how long version had been out of date when a read began.
func (h *history) stale(version int, began time.Time) time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	if next := version + 1; next < len(h.acked) && h.acked[next].Before(began) {
		return began.Sub(h.acked[next])
	}
	return 0
}

// page is one that shows the name, on one server.
type page struct {
	base, path string
	reads      int
	stale      int
	longest    time.Duration
}

var versionOf = regexp.MustCompile(`Ingrid v(\d+)`)

func (p *page) read(r *run, h *history) {
	began := time.Now()
	a, err := r.ask("GET", p.base, p.path, "", nil)
	m := versionOf.FindSubmatch(a.body)
	if err != nil || m == nil {
		return
	}
	version, _ := strconv.Atoi(string(m[1]))
	p.reads++
	if d := h.stale(version, began); d > 0 {
		p.stale++
		p.longest = max(p.longest, d)
	}
}

// update changes a profile again and again under readers on both servers, and then
// has a server die between commit and invalidation.
func update(r *run) error {
	cookie, err := r.signIn("ingrid", "")
	if err != nil {
		return err
	}
	photo, err := r.photoOf("ingrid")
	if err != nil {
		return err
	}
	h, again := &history{}, 0
	profiles, photos := r.pages("/u/ingrid"), r.pages(photo)
	err = r.reading(append(profiles, photos...), h, func() error {
		for v := range r.some(300) {
			refused, err := r.insist(r.stack.URL(), cookie, v)
			if err != nil {
				return err
			}
			again += refused
			h.ack()
			sleep(r.ctx, 15*time.Millisecond)
		}
		return nil
	})
	if err != nil {
		return err
	}
	r.note("updates acknowledged", len(h.acked))
	r.note("updates retried", again)
	r.note("profile reads / photo page reads", fmt.Sprintf("%d / %d", profiles[0].reads+profiles[1].reads, photos[0].reads+photos[1].reads))
	stale, _ := sum(profiles)
	r.hold("stale profile reads", stale, "0", stale == 0)
	_, longest := sum(photos)
	r.holdTime("maximum staleness of a photo page", longest, shop.MaxStale)
	return r.crash(cookie, photo)
}

func sum(pages []*page) (stale int, longest time.Duration) {
	for _, p := range pages {
		stale += p.stale
		longest = max(longest, p.longest)
	}
	return stale, longest
}

// pages are one path on every web server.
func (r *run) pages(path string) (list []*page) {
	for _, w := range r.stack.Webs() {
		list = append(list, &page{base: "http://" + w.Addr, path: path})
	}
	return list
}

// reading runs do while somebody reads each page.
func (r *run) reading(pages []*page, h *history, do func() error) error {
	ctx, cancel := context.WithCancel(r.ctx)
	var wg sync.WaitGroup
	for _, p := range pages {
		wg.Go(func() {
			for ctx.Err() == nil {
				p.read(r, h)
				sleep(ctx, 2*time.Millisecond)
			}
		})
	}
	err := do()
	cancel()
	wg.Wait()
	return err
}

func (r *run) rename(base, cookie string, version int) error {
	a, err := r.ask("POST", base, "/settings", cookie, url.Values{"name": {fmt.Sprintf("Ingrid v%d", version)}, "city": {"Tromsø"}, "bio": {"Waits for weather."}})
	switch {
	case err == nil && a.status == http.StatusServiceUnavailable:
		return errTryAgain
	case err == nil && a.status != http.StatusSeeOther:
		return fmt.Errorf("cannot rename the test user: the site returned HTTP status %d", a.status)
	}
	return err
}

// errTryAgain is what the site says while its cache answers too late to fence a change.
var errTryAgain = errors.New("cannot rename the test user: the site returned HTTP 503 Service Unavailable")

// insist renames, and again when the site asks for that: a change to the same name twice
// is one. It tells how often.
func (r *run) insist(base, cookie string, version int) (refused int, err error) {
	for ; refused < 20; refused++ {
		if err = r.rename(base, cookie, version); err != errTryAgain {
			return refused, err
		}
		sleep(r.ctx, 500*time.Millisecond)
	}
	return refused, err
}

// photoOf is the path of a photo page of a user.
func (r *run) photoOf(handle string) (string, error) {
	a, err := r.get("/u/" + handle)
	if err != nil {
		return "", err
	}
	m := regexp.MustCompile(`href="(/photo/\d+)"`).FindSubmatch(a.body)
	if m == nil {
		return "", fmt.Errorf("the profile page of test user %s lists no photos, but the drill needs one", handle)
	}
	return string(m[1]), nil
}

// crash has the first server die after a commit. The second must show what was
// committed: the profile at once, since its key was held; the photo pages, which
// only the tag reaches, when the outbox was seen to.
func (r *run) crash(cookie, photo string) error {
	const version = 100000
	first, second := r.stack.Webs()[0], "http://"+r.stack.Webs()[1].Addr
	if _, err := r.ask("POST", "http://"+first.Addr, "/internal/fault?name=crash-after-commit", "", url.Values{}); err != nil {
		return err
	}
	switch _, err := r.insist("http://"+first.Addr, cookie, version); err {
	case nil:
		return errors.New("the web server did not crash when the drill asked it to")
	case errTryAgain:
		return err
	}
	crashed := time.Now()
	select {
	case <-first.Done():
	case <-time.After(5 * time.Second):
		return fmt.Errorf("%s is still running 5s after the drill asked it to crash", first.Name)
	}
	for _, p := range []struct {
		what, path string
		bound      time.Duration
	}{{"profile staleness after the crash", "/u/ingrid", slack}, {"photo page staleness after the crash", photo, repaired + slack}} {
		took, err := r.untilShown(second, p.path, version, crashed)
		if err != nil {
			return err
		}
		r.holdTime(p.what, took, p.bound)
	}
	if err := first.Start(); err != nil {
		return err
	}
	return r.stack.WaitWeb(r.ctx, first)
}

// untilShown waits until a page shows a version, and tells how long after began.
func (r *run) untilShown(base, path string, version int, began time.Time) (time.Duration, error) {
	want := fmt.Sprintf("Ingrid v%d", version)
	for r.ctx.Err() == nil {
		a, err := r.ask("GET", base, path, "", nil)
		if err != nil {
			return 0, err
		}
		if m := versionOf.Find(a.body); string(m) == want {
			return time.Since(began), nil
		}
		sleep(r.ctx, 5*time.Millisecond)
	}
	return 0, r.gaveUp(path + " to show the user's new name")
}
