// Package front stands before the web servers: it checks their health, gives each
// request to the one with the least to do, and gives it to another when that one
// fails. What may be repeated (GET, HEAD) is after any failure; the rest only when
// the connection could not be made, since it was then surely not begun.
//
// Web servers are listed in a file, which is read again when it changes, so that they
// come and go while the site's address stays. Of several regions new visitors get one by
// weight, and keep it while it answers (routes.go). Behind GeoDNS, each region has a front of
// its own, which prefers that region.
//
// The operations page is passed on for who asks from this machine, and what stands
// under /internal on the web servers is for nobody.
package front

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Options says what stands behind.
type Options struct {
	Servers []string // host:port of the web servers, if they stay the same
	Routes  string   // file that tells the web servers, as WriteRoutes writes it
	Ops     string   // host:port of the operations page; "" for none
	Region  string   // name of the region that gets all visitors while it is healthy; "" shares them by weight
	Log     *slog.Logger
}

// Figures are what /internal/front tells to this machine.
type Figures struct {
	Requests int64
	Failed   int64 // answered 5xx
	Retried  int64 // given to another server
	Healthy  map[string]bool
	Faults   []Fault // the newest, the last one last
}

// Fault is a page that failed.
type Fault struct {
	Number int64 // among those that failed
	Path   string
	Status int
	Server string // who answered; "": nobody did
}

// String tells it in a line.
func (f Fault) String() string {
	if f.Server == "" {
		return fmt.Sprintf("request for %q failed: no web server responded", f.Path)
	}
	return fmt.Sprintf("request for %q failed: %s returned %d %s", f.Path, f.Server, f.Status, http.StatusText(f.Status))
}

// mostFaults are kept.
const mostFaults = 8

// Front balances. It is an http.Handler.
type Front struct {
	file      string // of routes
	home      string // Options.Region
	text      []byte // of the file, as it was read last
	transport *http.Transport
	proxy     *httputil.ReverseProxy
	ops       http.Handler
	log       *slog.Logger
	turn      atomic.Uint64

	requests, retried atomic.Int64

	mu      sync.Mutex // guards what follows
	regions []*region
	failed  int64
	faults  []Fault
}

// fault counts a page that failed.
func (f *Front) fault(r *http.Request, status int, server string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.failed++
	f.faults = append(f.faults, Fault{f.failed, r.URL.Path, status, server})
	f.faults = f.faults[max(0, len(f.faults)-mostFaults):]
}

// upstream is one web server.
type upstream struct {
	addr    string
	healthy atomic.Bool
	running atomic.Int64 // requests under way
}

const (
	checkEvery   = 100 * time.Millisecond
	checkTimeout = time.Second
	mostBody     = 13 << 20 // bytes of a request that are buffered; enough for a valid upload
	mostPage     = 4 << 20  // bytes of a page or an asset that are read before any is passed on
)

// New makes a Front. Check keeps it informed.
func New(o Options) *Front {
	f := &Front{file: o.Routes, home: o.Region, log: o.Log, transport: &http.Transport{
		DialContext:         (&net.Dialer{Timeout: checkTimeout}).DialContext,
		MaxIdleConnsPerHost: 256, IdleConnTimeout: 30 * time.Second, ResponseHeaderTimeout: 20 * time.Second,
	}}
	f.use([]Region{{Name: "1", Weight: 1, Servers: o.Servers}})
	f.read()
	f.proxy = &httputil.ReverseProxy{
		Transport: f,
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host = "http", "web" // RoundTrip chooses
			r.Out.Host = r.In.Host
			r.SetXForwarded()
		},
		ModifyResponse: func(r *http.Response) error {
			if r.StatusCode >= 500 {
				f.fault(r.Request, r.StatusCode, r.Header.Get("X-Served-By"))
			}
			return nil
		},
		ErrorHandler: f.failure,
		ErrorLog:     slog.NewLogLogger(o.Log.Handler(), slog.LevelDebug),
	}
	f.ops = http.NotFoundHandler()
	if o.Ops != "" {
		f.ops = httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: o.Ops})
	}
	return f
}

// ServeHTTP passes a request on.
func (f *Front) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch path := r.URL.Path; {
	case path == "/ops" || strings.HasPrefix(path, "/ops/"):
		if !loopback(r.RemoteAddr) {
			http.Error(w, "the operations page accepts only local connections", http.StatusForbidden)
			return
		}
		f.ops.ServeHTTP(w, r)
	case path == "/internal/front" && loopback(r.RemoteAddr):
		f.figures(w)
	case path == "/healthz":
		if !f.serves() {
			http.Error(w, "no web server is ready for visitors", http.StatusServiceUnavailable)
		}
	case strings.HasPrefix(path, "/internal/"):
		http.NotFound(w, r)
	default:
		f.requests.Add(1)
		f.proxy.ServeHTTP(w, r)
	}
}

func loopback(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	ip := net.ParseIP(host)
	return err == nil && ip != nil && ip.IsLoopback()
}

func (f *Front) failure(w http.ResponseWriter, r *http.Request, err error) {
	if r.Context().Err() != nil {
		return // nobody waits
	}
	f.fault(r, http.StatusBadGateway, "")
	f.log.ErrorContext(r.Context(), "cannot forward the request", "method", r.Method, "path", r.URL.Path, "err", err)
	w.Header().Set("Retry-After", "1")
	http.Error(w, "Darkroom is temporarily unavailable.", http.StatusBadGateway)
}

func (f *Front) figures(w http.ResponseWriter) {
	f.mu.Lock()
	g := Figures{f.requests.Load(), f.failed, f.retried.Load(), map[string]bool{}, slices.Clone(f.faults)}
	f.mu.Unlock()
	for _, r := range f.table() {
		for _, u := range r.upstreams() {
			g.Healthy[u.addr] = u.healthy.Load()
		}
	}
	json.NewEncoder(w).Encode(g) //nolint:errcheck // its reader is gone
}

// RoundTrip gives a request to a server, and after a failure that allows it to the
// others in turn, those among them that have come meanwhile.
func (f *Front) RoundTrip(r *http.Request) (*http.Response, error) {
	body, err := keep(r)
	if err != nil {
		return nil, err
	}
	var tried []*upstream
	u, region := f.first(r)
	if u == nil {
		return nil, errNobody
	}
	for {
		tried = append(tried, u)
		resp, err := f.send(u, r, body)
		var next *upstream
		at := region
		if again(r, resp, err) {
			next, region = f.choose(f.order(r), tried)
		}
		if next == nil {
			if err == nil {
				f.stay(resp, at)
			}
			return resp, err
		}
		if resp != nil {
			resp.Body.Close()
		}
		f.retried.Add(1)
		u = next
	}
}

// errNobody: there is no web server to ask.
var errNobody = errors.New("the load balancer has no web servers configured")

// keep buffers up to mostBody bytes of a request's body, so that they can be sent again.
func keep(r *http.Request) ([]byte, error) {
	if r.Body == nil || r.Body == http.NoBody {
		return nil, nil
	}
	return io.ReadAll(io.LimitReader(r.Body, mostBody))
}

func (f *Front) send(u *upstream, r *http.Request, body []byte) (*http.Response, error) {
	out := r.Clone(r.Context())
	out.URL.Host = u.addr
	if len(body) == mostBody { // stream the rest, because only the web server can show the form with an error
		out.Body = io.NopCloser(io.MultiReader(bytes.NewReader(body), r.Body))
	} else if body != nil {
		out.Body, out.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
		out.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(body)), nil }
	}
	u.running.Add(1)
	resp, err := f.transport.RoundTrip(out)
	if err == nil && r.Method == http.MethodGet {
		err = bufferPage(resp)
	}
	if err != nil {
		u.running.Add(-1)
		if r.Context().Err() == nil && u.healthy.Swap(false) {
			f.log.WarnContext(r.Context(), "request to a web server failed; marking the server unhealthy", "addr", u.addr, "err", err)
		}
		return nil, err
	}
	resp.Body = &counted{resp.Body, u, atomic.Bool{}}
	return resp, nil
}

// bufferPage reads an HTML page or an asset before any of it is passed on. So another server can be asked if
// this one dies in the middle. What lies beyond mostPage bytes is passed on as it comes.
func bufferPage(resp *http.Response) error {
	if !strings.HasPrefix(resp.Header.Get("Content-Type"), "text/html") && !readsAsset(resp.Request) {
		return nil
	}
	page, err := io.ReadAll(io.LimitReader(resp.Body, mostPage))
	if err != nil {
		resp.Body.Close()
		return err
	}
	resp.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(page), resp.Body), resp.Body}
	return nil
}

// counted ends a request's count with its body.
type counted struct {
	io.ReadCloser
	of   *upstream
	done atomic.Bool
}

func (c *counted) Close() error {
	if !c.done.Swap(true) {
		c.of.running.Add(-1)
	}
	return c.ReadCloser.Close()
}

// again reports that another server may be asked.
func again(r *http.Request, resp *http.Response, err error) bool {
	if r.Context().Err() != nil {
		return false
	}
	var dial *net.OpError
	if errors.As(err, &dial) && dial.Op == "dial" {
		return true
	}
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		return false
	}
	return err != nil || resp.StatusCode == http.StatusBadGateway ||
		resp.StatusCode == http.StatusServiceUnavailable || resp.StatusCode == http.StatusGatewayTimeout
}

// choose returns the healthy server with the least to do that was not tried yet, of the
// first region that has one; else any that was not tried; else nil.
func (f *Front) choose(regions []*region, tried []*upstream) (best *upstream, region string) {
	at := int(f.turn.Add(1))
	for _, g := range regions {
		for i := range g.servers {
			u := g.servers[(at+i)%len(g.servers)]
			if slices.Contains(tried, u) {
				continue
			}
			if best == nil || region == g.Name && better(u, best) || u.healthy.Load() && !best.healthy.Load() {
				best, region = u, g.Name
			}
		}
	}
	return best, region
}

func better(u, than *upstream) bool {
	if h := u.healthy.Load(); h != than.healthy.Load() {
		return h
	}
	return u.running.Load() < than.running.Load()
}

// Check reads the routes and asks the servers how they are, until ctx ends.
func (f *Front) Check(ctx context.Context) {
	c := &http.Client{Timeout: checkTimeout, Transport: f.transport}
	tick := time.NewTicker(checkEvery)
	defer tick.Stop()
	for {
		f.look(ctx, c)
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

func (f *Front) look(ctx context.Context, c *http.Client) {
	f.read()
	var wg sync.WaitGroup
	for _, g := range f.table() {
		for _, u := range g.upstreams() {
			wg.Go(func() { f.check(ctx, c, u) })
		}
	}
	wg.Wait()
}

func (f *Front) check(ctx context.Context, c *http.Client, u *upstream) {
	healthy := ask(ctx, c, "http://"+u.addr+"/internal/health")
	if u.healthy.Swap(healthy) != healthy {
		msg := "web server failed its health check"
		if healthy {
			msg = "web server is now healthy"
		}
		f.log.Info(msg, "addr", u.addr, "healthy", healthy)
	}
}

func ask(ctx context.Context, c *http.Client, url string) bool {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return false
	}
	resp, err := c.Do(r)
	if err != nil {
		return false
	}
	resp.Body.Close()
	return resp.StatusCode == http.StatusOK
}
