package drill

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/latency"
	"github.com/cachedserver/cached/cmd/apptier/internal/stack"
	"github.com/cachedserver/cached/cmd/apptier/internal/web"
	"github.com/cachedserver/cached/internal/errtext"
)

// run is a drill under way.
type run struct {
	ctx   context.Context
	stack *stack.Stack
	out   io.Writer
	short bool
	http  *http.Client
	busy  busyness
	load  *load // of the drill scale

	mu     sync.Mutex // guards out and broken
	broken bool
}

func newRun(ctx context.Context, s *stack.Stack, o Options) *run {
	return &run{ctx: ctx, stack: s, out: o.Out, short: o.Short, http: &http.Client{
		Timeout:       30 * time.Second,
		Transport:     &http.Transport{MaxIdleConns: 0, MaxIdleConnsPerHost: 1200},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

func (r *run) close() { r.http.CloseIdleConnections() }

// some is n, or a part of it for a short drill.
func (r *run) some(n int) int {
	if r.short {
		return max(1, n/10)
	}
	return n
}

// note prints what was measured.
func (r *run) note(what string, value any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fmt.Fprintf(r.out, "  %-46s %v\n", what, value)
}

// hold prints what was measured, and its bound.
func (r *run) hold(what string, value any, bound string, held bool) {
	word := "[PASS]"
	r.mu.Lock()
	defer r.mu.Unlock()
	if !held {
		word, r.broken = "[FAIL]", true
	}
	fmt.Fprintf(r.out, "  %-46s %-12v %s expected %s\n", what, value, word, bound)
}

// answer is what a page said.
type answer struct {
	status int
	body   []byte
	took   time.Duration
	cookie string // "" when none was set
	to     string // where a redirect leads
}

// bought tells whether a wish to buy was met. Who is not signed in is sent elsewhere.
func (a answer) bought() bool {
	return a.status == http.StatusSeeOther && strings.HasPrefix(a.to, "/orders")
}

// ask sends a request; base is an http://host:port.
func (r *run) ask(method, base, path, cookie string, form url.Values, header ...string) (answer, error) {
	var body io.Reader
	if form != nil {
		body = strings.NewReader(form.Encode())
	}
	req, err := http.NewRequestWithContext(r.ctx, method, base+path, body)
	if err != nil {
		return answer{}, err
	}
	if form != nil {
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	if cookie != "" {
		req.Header.Set("Cookie", "darkroom="+cookie)
	}
	for i := 0; i+1 < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	began := time.Now()
	resp, err := r.http.Do(req)
	if err != nil {
		return answer{}, err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	a := answer{status: resp.StatusCode, body: b, took: time.Since(began), to: resp.Header.Get("Location")}
	for _, c := range resp.Cookies() {
		if c.Name == "darkroom" {
			a.cookie = c.Value
		}
	}
	return a, err
}

// get asks the site for a page.
func (r *run) get(path string) (answer, error) { return r.ask("GET", r.stack.URL(), path, "", nil) }

// signIn returns the cookie of a new session; old is the one that it replaces.
func (r *run) signIn(handle, old string) (cookie string, err error) {
	a, err := r.ask("POST", r.stack.URL(), "/login", old, url.Values{"handle": {handle}, "password": {stack.Password}})
	if err != nil {
		return "", err
	}
	if a.status != http.StatusSeeOther || a.cookie == "" {
		return "", fmt.Errorf("cannot sign in as user %s: the site returned HTTP status %d", handle, a.status)
	}
	return a.cookie, nil
}

// figures are those of all web servers together.
func (r *run) figures() (sum web.Figures, err error) {
	for i := range r.stack.Webs() {
		f, err := r.figuresOf(i)
		if err != nil {
			return sum, err
		}
		add(&sum, f)
	}
	return sum, nil
}

func (r *run) figuresOf(i int) (f web.Figures, err error) {
	a, err := r.ask("GET", "http://"+r.stack.Webs()[i].Addr, "/internal/figures", "", nil)
	if err == nil {
		err = json.NewDecoder(bytes.NewReader(a.body)).Decode(&f)
	}
	return f, err
}

// resetMost begins the count of queries at once anew, and returns the figures.
func (r *run) resetMost() (web.Figures, error) {
	for _, p := range r.stack.Webs() {
		if _, err := r.ask("POST", "http://"+p.Addr, "/internal/reset", "", url.Values{}); err != nil {
			return web.Figures{}, err
		}
	}
	return r.figures()
}

func add(sum *web.Figures, f web.Figures) {
	sum.Requests += f.Requests
	sum.Images += f.Images
	sum.Failed += f.Failed
	sum.Database.Reads += f.Database.Reads
	sum.Database.MostRunning = max(sum.Database.MostRunning, f.Database.MostRunning)
	sum.Cache.Hits += f.Cache.Hits
	sum.Cache.NearHits += f.Cache.NearHits
	sum.Cache.Stale += f.Cache.Stale
	sum.Cache.Negative += f.Cache.Negative
	sum.Cache.Misses += f.Cache.Misses
	sum.Cache.Loads += f.Cache.Loads
	sum.Cache.Direct += f.Cache.Direct
	sum.Cache.Waits += f.Cache.Waits
}

// hits and reads of Caches.
func hitsOf(f web.Figures) int64 {
	return f.Cache.Hits + f.Cache.NearHits + f.Cache.Stale + f.Cache.Negative
}

// ratio is the hit ratio between two looks at the figures, in percent.
func ratio(before, after web.Figures) float64 {
	hits, misses := hitsOf(after)-hitsOf(before), after.Cache.Misses-before.Cache.Misses
	return 100 * float64(hits) / float64(max(1, hits+misses))
}

// wish is what a visitor asks for.
type wish struct {
	path   string
	cookie string     // "" for who is not signed in
	form   url.Values // nil: a page is wanted, not a change
}

func (r *run) grant(w wish) (answer, error) {
	method := http.MethodGet
	if w.form != nil {
		method = http.MethodPost
	}
	return r.ask(method, r.stack.URL(), w.path, w.cookie, w.form)
}

// refuses tells whether a wish was not met, though it is a good one: by a failure, or by
// asking to sign in who is. That a photo is sold out is an answer.
func (a answer) refuses(w wish) bool {
	return a.status >= 400 && a.status != http.StatusConflict || w.cookie != "" && strings.HasPrefix(a.to, "/login")
}

// load are visitors who ask for page after page, until stop.
type load struct {
	pages, failed atomic.Int64
	took          latency.Ring
	slowest       atomic.Int64 // ns
	lastFault     atomic.Value // string
	stop          func()
}

// visitors begins a load; next is called for each request by visitor number.
func (r *run) visitors(count int, next func(visitor, turn int) wish, pause time.Duration) *load {
	ctx, cancel := context.WithCancel(r.ctx)
	l := &load{}
	var wg sync.WaitGroup
	l.stop = func() { cancel(); wg.Wait() }
	for v := range count {
		wg.Go(func() {
			for turn := 0; ctx.Err() == nil; turn++ {
				l.visit(r, next(v, turn))
				sleep(ctx, pause)
			}
		})
	}
	return l
}

func (l *load) visit(r *run, w wish) {
	a, err := r.grant(w)
	if r.ctx.Err() != nil {
		return
	}
	l.pages.Add(1)
	if err != nil || a.refuses(w) {
		l.failed.Add(1)
		l.lastFault.Store(describeFailure(w.path, a, err))
		return
	}
	l.took.Add(a.took)
	for old := l.slowest.Load(); int64(a.took) > old && !l.slowest.CompareAndSwap(old, int64(a.took)); old = l.slowest.Load() {
	}
}

// report prints what the visitors saw; none may have seen a failure.
func (l *load) report(r *run) {
	f := l.took.Figures()
	r.note("pages", l.pages.Load())
	r.note("page p50 / p99 / slowest", fmt.Sprintf("%s / %s / %s", short(f.P50), short(f.P99), short(time.Duration(l.slowest.Load()))))
	r.hold("failed or unanswered page requests", l.failed.Load(), "0", l.failed.Load() == 0)
	if fault := l.lastFault.Load(); fault != nil {
		r.note("last failure", fault)
	}
}

func short(d time.Duration) time.Duration {
	if d >= time.Second {
		return d.Round(10 * time.Millisecond)
	}
	return d.Round(100 * time.Microsecond)
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// together runs f for 0 to n-1, all at once, and returns the first error.
func together(n int, f func(i int) error) error {
	begin, errs := make(chan struct{}), make(chan error, n)
	for i := range n {
		go func() {
			<-begin
			errs <- f(i)
		}()
	}
	close(begin)
	var first error
	for range n {
		if err := <-errs; first == nil {
			first = err
		}
	}
	return first
}

// inParallel runs f for 0 to n-1, so many at a time.
func inParallel(n, at int, f func(i int) error) error {
	var next atomic.Int64
	return together(at, func(int) error {
		for {
			i := int(next.Add(1)) - 1
			if i >= n {
				return nil
			}
			if err := f(i); err != nil {
				return err
			}
		}
	})
}

// describeFailure explains why the request for path counts as failed.
func describeFailure(path string, a answer, err error) string {
	var failed *url.Error
	if errors.As(err, &failed) {
		err = failed.Err // without the URL, which repeats the path
	}
	switch {
	case err != nil:
		return fmt.Sprintf("request for %s failed: %v", path, err)
	case a.to != "":
		return fmt.Sprintf("request for %s was redirected to %s", path, a.to)
	}
	return fmt.Sprintf("request for %s returned HTTP status %d after %s", path, a.status, short(a.took))
}

// gaveUp returns the error for a wait that was cut short by the end of the drill's context.
func (r *run) gaveUp(what string) error { return errtext.WaitingFor(what, r.ctx.Err()) }

// await polls until ok returns true.
func (r *run) await(what string, ok func() bool) error {
	for !ok() {
		sleep(r.ctx, 20*time.Millisecond)
		if r.ctx.Err() != nil {
			return r.gaveUp(what)
		}
	}
	return nil
}
