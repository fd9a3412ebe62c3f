// Package ops is Darkroom's operations page: what the cache saves, who is alive, and
// what happens when somebody is not. It lives in the process that started the
// others, since it kills and restarts them.
//
// Once a second it asks every process for its figures (sample.go), draws panels as
// HTML and SVG (panels.go), and sends them to open pages as server-sent events; the
// page's script puts them in place. Buttons are POSTs to /ops/do. All of it is for
// this machine only: it listens on loopback, looks at the name it is called by, so
// that no other site's page reaches it by a trick with DNS, and refuses requests of
// other origins.
package ops

import (
	"context"
	"embed"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/cmd/apptier/internal/access"
	"github.com/cachedserver/cached/cmd/apptier/internal/stack"
)

//go:embed static
var static embed.FS

// Server is the operations page. Make one with New, and have Run run.
type Server struct {
	stack    *stack.Stack
	http     *http.Client
	log      *slog.Logger
	probes   probes
	visitors visitors
	exercise exercise
	ctx      context.Context // of Run
	work     sync.WaitGroup

	watching sync.Mutex // guards watches
	watches  map[string]*stack.Watch

	mu           sync.Mutex // guards what follows
	samples      []sample
	seen         int // samples taken, ever
	events       []event
	results      map[int]result // by stage
	failedBefore int64          // pages, until the present stage was begun to be added
	growing      bool
	trouble      string // why the next stage could not be added
}

// photos is how many of them visitors look at, at most.
const photos = 200

// New makes a Server for a stack that runs.
func New(s *stack.Stack, log *slog.Logger) *Server {
	o := &Server{stack: s, log: log, http: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 16}},
		watches: map[string]*stack.Watch{}, results: map[int]result{}}
	o.visitors.site = func(nearest int) (string, http.RoundTripper) { return s.Visitor(nearest, o.http.Transport) }
	o.visitors.counts = s.DNS() != nil
	o.visitors.rate.Store(visitorsAtFirst)
	return o
}

// node is one of the embedded cluster, or the cache from outside, which has no process.
type node struct {
	*stack.Watch
	name, addr string
	region     int
	process    *stack.Process
}

// nodes are those that run now, each with a connection that is kept.
func (s *Server) nodes() (list []node) {
	for _, p := range s.stack.Nodes() {
		list = append(list, node{nil, p.Name, p.Addr, p.Region, p})
	}
	if url := s.stack.Cache(1); len(list) == 0 && url != "" {
		hosts := strings.TrimPrefix(url, "redis://")
		for _, addr := range strings.Split(hosts[strings.LastIndex(hosts, "@")+1:], ",") {
			list = append(list, node{nil, "cache", addr, 1, nil})
		}
	}
	s.watching.Lock()
	defer s.watching.Unlock()
	for i, n := range list {
		if s.watches[n.addr] == nil {
			w, err := s.stack.NewWatch(n.addr)
			if err != nil { // only an address that is none
				s.log.Error("cannot monitor a cache node", "addr", n.addr, "err", err)
				continue
			}
			s.watches[n.addr] = w
		}
		list[i].Watch = s.watches[n.addr]
	}
	return slices.DeleteFunc(list, func(n node) bool { return n.Watch == nil })
}

// Run watches and serves until ctx ends.
func (s *Server) Run(ctx context.Context) error {
	l, err := net.Listen("tcp", s.stack.Ops)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	srv := &http.Server{Handler: s.handler(), ReadHeaderTimeout: 10 * time.Second,
		BaseContext: func(net.Listener) context.Context { return ctx }}
	s.ctx = ctx
	s.work.Go(func() { s.watchStack(ctx) })
	s.work.Go(func() { s.useCache(ctx) })
	s.work.Go(func() { s.visitors.run(ctx, min(photos, s.stack.Photos())) })
	s.work.Go(func() { s.photograph(ctx) })
	s.work.Go(func() {
		<-ctx.Done()
		srv.Close()
	})
	err = srv.Serve(l)
	cancel()
	s.work.Wait()
	for _, w := range s.watches {
		w.Close()
	}
	s.http.CloseIdleConnections()
	if err == http.ErrServerClosed {
		return nil
	}
	return err
}

// useCache writes and reads in the cache, once there is one, until ctx ends.
func (s *Server) useCache(ctx context.Context) {
	for s.settledStage() == 0 || s.stack.Cache(1) == "" {
		select {
		case <-ctx.Done():
			return
		case <-time.After(sampleEvery):
		}
	}
	options := append(stack.InDatabase(s.stack.CacheDB()), client.WithLazyDial(), client.WithName("ops"),
		client.WithTimeouts(300*time.Millisecond, time.Second))
	c, err := s.stack.Dial(ctx, 1, access.Ops, options...)
	if err != nil {
		s.log.Error("cannot start sending test traffic to the cache", "err", err)
		return
	}
	defer c.Close()
	var wg sync.WaitGroup
	wg.Go(func() { s.probes.run(ctx, c) })
	wg.Go(func() { s.exercise.run(ctx, c) })
	wg.Wait()
}

func (s *Server) handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /ops", s.page)
	mux.HandleFunc("GET /ops/stream", s.stream)
	mux.HandleFunc("GET /ops/logs", s.searchLogs)
	mux.HandleFunc("POST /ops/do", s.do)
	files := http.FileServerFS(static)
	mux.Handle("GET /ops/static/", http.StripPrefix("/ops/", files))
	return http.NewCrossOriginProtection().Handler(local(mux))
}

// local refuses who is not on this machine, or calls it by a name that is not its.
func local(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host, _, err := net.SplitHostPort(r.Host)
		if err != nil {
			host = r.Host
		}
		from, _, _ := net.SplitHostPort(r.RemoteAddr)
		if host != "localhost" && !isLoopback(host) || !isLoopback(from) {
			http.Error(w, "the operations page accepts only local connections", http.StatusForbidden)
			return
		}
		w.Header().Set("Content-Security-Policy", "default-src 'self'; style-src 'self' 'unsafe-inline'; frame-ancestors 'none'")
		w.Header().Set("Cache-Control", "no-cache")
		next.ServeHTTP(w, r)
	})
}

func isLoopback(host string) bool {
	ip := net.ParseIP(strings.Trim(host, "[]"))
	return ip != nil && ip.IsLoopback()
}

// page is the frame, with the panels as they are now.
func (s *Server) page(w http.ResponseWriter, r *http.Request) {
	theme := r.FormValue("theme")
	if c, err := r.Cookie("theme"); err == nil && theme == "" {
		theme = c.Value
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	frame.Execute(w, map[string]any{"Theme": theme, "Panels": s.trusted()}) //nolint:errcheck // its reader is gone
}

// stream sends the panels once a second, those that have changed.
func (s *Server) stream(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/event-stream")
	sent := map[string]string{}
	control := http.NewResponseController(w)
	tick := time.NewTicker(sampleEvery)
	defer tick.Stop()
	for {
		changed := map[string]string{}
		for name, html := range s.panels() {
			if sent[name] != html {
				sent[name], changed[name] = html, html
			}
		}
		b, err := json.Marshal(changed)
		if err != nil {
			return
		}
		if _, err := fmt.Fprintf(w, "data: %s\n\n", b); err != nil || control.Flush() != nil {
			return
		}
		select {
		case <-r.Context().Done():
			return
		case <-tick.C:
		}
	}
}
