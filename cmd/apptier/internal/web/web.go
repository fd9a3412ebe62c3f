// Package web is one web server of Darkroom: pages rendered from package shop's
// answers, with sessions from the cache (sessions.go), so that any server serves any user.
//
// A request passes cross-origin protection, finds its handler in the list of
// routes, which asks the shop and renders a template; what the shop says it has not
// becomes a page with the right status (fail). Under /internal stand what the
// machinery asks: health, readiness, figures, and for drills a fault to come. The
// front does not pass those on.
package web

import (
	"context"
	"embed"
	"encoding/json"
	"errors"
	"html/template"
	"io/fs"
	"log/slog"
	"net/http"
	"net/url"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/cmd/apptier/internal/database"
	"github.com/cachedserver/cached/cmd/apptier/internal/metrics"
	"github.com/cachedserver/cached/cmd/apptier/internal/request"
	"github.com/cachedserver/cached/cmd/apptier/internal/session"
	"github.com/cachedserver/cached/cmd/apptier/internal/shop"
)

//go:embed pages/*.html
var pages embed.FS

//go:embed static
var static embed.FS

// Server serves pages.
type Server struct {
	Name     string // told in the footer and by X-Served-By
	Shop     *shop.Shop
	DB       *database.DB                      // for figures
	Client   *client.Client                    // nil: there is no cache
	Sessions *client.Sessions[session.Session] // nil: there is no cache
	Signer   session.Signer
	Log      *slog.Logger
	Metrics  *metrics.Metrics
	Faults   bool // /internal/fault is open

	PurgeToken []byte // if empty, all purges are refused

	templates map[string]*template.Template
	requests  atomic.Int64
	images    atomic.Int64
	failed    atomic.Int64 // answered 5xx
	draining  atomic.Bool
}

// Figures are what /internal/figures tells.
type Figures struct {
	Name             string
	Requests, Failed int64
	Images           int64 // included in Requests
	Cache            client.Stats
	Database         database.Figures
	Shop             shop.Figures
}

// route is a pattern and who answers it.
type route struct {
	pattern string
	handle  func(http.ResponseWriter, *http.Request) error
}

// Handler returns the server's handler. It is called once.
func (s *Server) Handler() (http.Handler, error) {
	var err error
	if s.templates, err = parse(); err != nil {
		return nil, err
	}
	mux := http.NewServeMux()
	for _, r := range []route{
		{"GET /{$}", s.home}, {"GET /photo/{id}", s.photo}, {"GET /u/{handle}", s.profile}, {"GET /search", s.search},
		{"GET /img/{id}/{size}", s.image}, {"GET /api/photo/{id}", s.photoJSON},
		{"PURGE /img/{id}/{size}", s.purge}, {"PURGE /static/{file}", s.purge},
		{"GET /login", s.loginPage}, {"POST /login", s.login}, {"POST /logout", s.logout}, {"POST /logout-everywhere", s.logoutEverywhere},
		{"GET /settings", s.settingsPage}, {"POST /settings", s.settings},
		{"GET /upload", s.uploadPage}, {"POST /upload", s.upload}, {"GET /upload/{id}", s.progress},
		{"POST /photo/{id}/buy", s.buy}, {"GET /orders", s.orders}, {"GET /me", s.me}, {"GET /theme", s.theme},
		{"GET /", s.nowhere},
	} {
		mux.Handle(r.pattern, request.Continue(s.observe(r.pattern, s.page(r.handle))))
	}
	files, err := fs.Sub(static, "static")
	if err != nil {
		return nil, err
	}
	mux.Handle("GET /static/", http.StripPrefix("/static/", cacheable(http.FileServerFS(files))))
	mux.Handle("GET /metrics", s.Metrics)
	mux.HandleFunc("GET /internal/health", s.health)
	mux.HandleFunc("GET /internal/ready", s.ready)
	mux.HandleFunc("GET /internal/figures", s.figures)
	mux.HandleFunc("GET /internal/jobs", s.jobs)
	mux.HandleFunc("POST /internal/reset", func(http.ResponseWriter, *http.Request) { s.DB.ResetMost() })
	if s.Faults {
		mux.HandleFunc("POST /internal/fault", s.fault)
	}
	return http.NewCrossOriginProtection().Handler(mux), nil
}

// Drain has health checks fail from now on, so that the front sends nobody.
func (s *Server) Drain() { s.draining.Store(true) }

// observe measures what answers a route.
func (s *Server) observe(route string, next http.Handler) http.Handler {
	return request.Observe(next, func(r *http.Request, status int, took time.Duration) {
		s.Metrics.Request(route, status, took)
		request.Log(s.Log, r, status, took)
	})
}

// Limits of a request body, in bytes. An upload keeps only picture.MostBytes of its body in memory.
const (
	maxForm   = 1 << 20
	maxUpload = 1 << 30
)

// page makes a handler of one that may fail.
func (s *Server) page(handle func(http.ResponseWriter, *http.Request) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		s.requests.Add(1)
		w.Header().Set("X-Served-By", s.Name)
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("Content-Security-Policy", "default-src 'self'; style-src 'self' 'unsafe-inline'; frame-ancestors 'none'")
		limit := int64(maxForm)
		if r.Pattern == "POST /upload" {
			limit = maxUpload
		}
		r.Body = http.MaxBytesReader(w, r.Body, limit)
		if s.Faults && r.Header.Get("X-Bypass") != "" {
			r = r.WithContext(shop.Bypass(r.Context()))
		}
		if err := handle(w, r); err != nil {
			s.fail(w, r, err)
		}
	}
}

// fail answers with a page that says what is wrong.
func (s *Server) fail(w http.ResponseWriter, r *http.Request, err error) {
	status, text := http.StatusInternalServerError, "Something went wrong on our side."
	switch {
	case errors.Is(err, shop.ErrNotFound):
		status, text = http.StatusNotFound, "Page not found."
	case errors.Is(err, errSignIn):
		http.Redirect(w, r, "/login?next="+urlQuery(pageOf(r)), http.StatusSeeOther)
		return
	case errors.Is(err, shop.ErrSoldOut):
		status, text = http.StatusConflict, "The last licence of this photo was just sold."
	case errors.Is(err, errBadForm):
		status, text = http.StatusBadRequest, err.Error()
	case errors.Is(err, context.Canceled) && r.Context().Err() != nil:
		return // nobody waits
	case client.IsDown(err), errors.Is(err, database.ErrUnavailable), errors.Is(err, client.ErrOverloaded), errors.Is(err, context.DeadlineExceeded),
		errors.Is(err, client.ErrLoader) && !errors.Is(err, client.ErrLoaderPanic): // the cache or the database is away, or slow
		status, text = http.StatusServiceUnavailable, "The site is temporarily unavailable. Please try again in a moment."
		w.Header().Set("Retry-After", "1")
	}
	if status >= 500 {
		s.failed.Add(1)
		text += " Request ID: " + request.ID(r.Context()) + "."
		s.Log.ErrorContext(r.Context(), "request failed", "path", r.URL.Path, "status", status, "err", err)
	}
	s.render(w, r, status, "message", view{Title: http.StatusText(status), Data: text}) //nolint:errcheck // its reader is gone
}

// pageOf is the page that somebody looks at who asks for something: the one with the form, if it is a
// change.
func pageOf(r *http.Request) string {
	if r.Method == http.MethodGet || r.Method == http.MethodHead {
		return r.URL.RequestURI()
	}
	from, err := url.Parse(r.Referer())
	if err != nil || from.Host != r.Host || from.Host == "" {
		return "/"
	}
	return from.RequestURI()
}

func (s *Server) health(w http.ResponseWriter, r *http.Request) {
	if s.draining.Load() {
		http.Error(w, "draining", http.StatusServiceUnavailable)
		return
	}
	if err := s.DB.Ping(r.Context()); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	}
}

// ready is for who starts the servers: it waits for the cache, which pages can do
// without.
func (s *Server) ready(w http.ResponseWriter, r *http.Request) {
	if s.Client != nil {
		if _, err := s.Client.Do(r.Context(), "PING"); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
	}
	s.health(w, r)
}

func (s *Server) figures(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	var cache client.Stats
	if s.Client != nil {
		cache = s.Client.Stats()
	}
	json.NewEncoder(w).Encode(Figures{s.Name, s.requests.Load(), s.failed.Load(), s.images.Load(), cache, s.DB.Figures(), s.Shop.Figures()}) //nolint:errcheck // its reader is gone
}

// jobs reports the queues. It is separate from figures, because it depends on the cache.
func (s *Server) jobs(w http.ResponseWriter, r *http.Request) {
	jobs, err := s.Shop.Jobs(r.Context())
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	json.NewEncoder(w).Encode(jobs) //nolint:errcheck // the client has disconnected
}

// fault arms what is to go wrong next.
func (s *Server) fault(w http.ResponseWriter, r *http.Request) {
	if r.FormValue("name") != "crash-after-commit" {
		http.Error(w, "no such fault", http.StatusBadRequest)
		return
	}
	s.Shop.CrashAfterCommit()
}

func number(r *http.Request, name string) (int64, error) {
	n, err := strconv.ParseInt(r.PathValue(name), 10, 64)
	if err != nil {
		return 0, shop.ErrNotFound
	}
	return n, nil
}

// pageNumber is the number of a page that is asked for, from 1.
func pageNumber(r *http.Request) int {
	const deepest = 500
	n, err := strconv.Atoi(r.FormValue("page"))
	if err != nil {
		return 1
	}
	return min(max(n, 1), deepest)
}
