// Package httpport is the http port: /metrics for Prometheus, /livez and /readyz
// for whoever restarts nodes, /console for people, /api/v1 for tools that look at a
// node or a cluster, /debug/pprof for whoever asks why, and a page that lists them.
//
// A scrape: the server asks its [Source] for INFO's sections and turns fields into
// metrics by the table in names.go, under the names of redis_exporter, so that
// dashboards and alerts made for it work as they are. INFO and /metrics cannot
// disagree, since one derives from the other.
//
// The server knows no command and no client protocol; it listens where it is told
// (loopback by default, decided by the caller) and holds few connections, since
// its memory counts too. Who may look is the caller's decision, too.
package httpport

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"net/netip"
	"os"
	"syscall"
	"time"

	"github.com/cachedserver/cached/internal/handshake"
	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/advice"
	"github.com/cachedserver/cached/server/stats"
)

// Source is where the figures come from.
type Source interface {
	// Info returns all sections of INFO.
	Info(sections ...string) []stats.Section
}

// Options say where the port is and what it shows.
type Options struct {
	Addr     string // host:port
	Optional bool   // a port that is taken is warned of, and the node goes on without the port
	Source   Source
	Stats    *stats.Stats          // histograms, slow log, latency events
	Replies  func() *stats.Reading // all commands that do not block; nil: not told
	Advice   func() *advice.Report // predicted hit ratios; may be nil
	Ready    func() error          // why the node should get no clients yet; nil: always ready
	Views    []View                // of the API
	TLS      *tls.Config           // nil: in the clear

	// Keys, if set, returns the statistics by prefix for /metrics, or nil if the visitor may not see key names.
	Keys func(Visitor) *activity.Keys

	// Admits tells whether an address may connect; nil: all may.
	Admits func(from netip.Addr) bool

	// Guarded reports whether everything except the health checks and the console's files needs a login at present. It may be nil.
	Guarded func() bool

	// Login reports whether a user with this password may see the node's statistics. from is the client's address.
	Login func(from, user, password string) bool
	Log   *slog.Logger
}

// Limits of the port.
const (
	keptConns   = 128                    // from this many connections on, a new one replaces an idle one
	maxConns    = 512                    // from this many on, it replaces the one that has been stuck for longest
	connGrace   = 500 * time.Millisecond // for a handshake or a request, before its connection may be replaced
	maxScrapes  = 4                      // responses in memory at a time
	maxViews    = 16                     // likewise
	writeWait   = 30 * time.Second       // frees the place of a client that does not read
	headerWait  = 5 * time.Second
	idleWait    = time.Minute
	headerBytes = 16 << 10
)

// Server is an open http port.
type Server struct {
	listener net.Listener // nil when the port was taken and Optional
	server   *http.Server
	done     chan struct{} // closed when Serve has returned
}

// Open listens and serves until Close.
func Open(o Options) (*Server, error) {
	l, err := net.Listen("tcp", o.Addr)
	if err != nil && o.Optional && errors.Is(err, syscall.EADDRINUSE) {
		o.Log.Warn("the HTTP port is in use; continuing without metrics and health checks", "addr", o.Addr, "remedy", "choose another port with --http-port")
		return &Server{}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("cannot open the HTTP port: %w. Change --http-port or --http-bind, or disable HTTP with --http-port 0", err)
	}
	conns := &limited{Listener: l, admits: o.Admits}
	var serving net.Listener = conns
	if o.TLS != nil {
		serving = handshake.NewListener(serving, o.TLS, handshake.HTTP, headerWait)
	}
	d := &Server{listener: l, done: make(chan struct{}), server: &http.Server{
		Handler:           guard(o, handler(o)),
		ReadHeaderTimeout: headerWait,
		WriteTimeout:      writeWait,
		ConnState:         conns.noteState,
		ConnContext:       conns.connContext,
		IdleTimeout:       idleWait,
		MaxHeaderBytes:    headerBytes,
		ErrorLog:          slog.NewLogLogger(o.Log.Handler(), slog.LevelDebug),
	}}
	go func() {
		defer close(d.done)
		if err := d.server.Serve(serving); !errors.Is(err, http.ErrServerClosed) {
			o.Log.Error("the HTTP server stopped", "err", err)
		}
	}()
	return d, nil
}

// Addr is the address listened on; empty when the port is closed.
func (d *Server) Addr() string {
	if d.listener == nil {
		return ""
	}
	return d.listener.Addr().String()
}

// Close stops listening and waits for requests under way until ctx ends, then
// cuts them off.
func (d *Server) Close(ctx context.Context) error {
	if d.listener == nil {
		return nil
	}
	err := d.server.Shutdown(ctx)
	if err != nil {
		err = errors.Join(err, d.server.Close())
	}
	<-d.done
	return err
}

func handler(o Options) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", metrics(o))
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) { ready(w, o.Ready) })
	mux.HandleFunc("/debug/pprof/", local(pprof.Index))
	mux.HandleFunc("/debug/pprof/cmdline", local(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, os.Args[0]) // arguments may be passwords
	}))
	mux.HandleFunc("/debug/pprof/profile", local(pprof.Profile))
	mux.HandleFunc("/debug/pprof/symbol", local(pprof.Symbol))
	mux.HandleFunc("/debug/pprof/trace", local(pprof.Trace))
	views := make(queue, maxViews)
	for _, v := range o.Views {
		mux.HandleFunc("GET "+apiPath+v.Name, views.serve(http.HandlerFunc(v.serve)))
	}
	info := View{Look: func(context.Context, Visitor) (any, error) { return infoTree(o.Source.Info("everything")), nil }}
	mux.HandleFunc("GET "+apiPath+"info", views.serve(http.HandlerFunc(info.serve)))
	mux.Handle("GET /console/", serveConsole())
	mux.HandleFunc("GET /login", login(o))
	mux.HandleFunc("GET /{$}", index)
	return mux
}

func ready(w http.ResponseWriter, why func() error) {
	if why != nil {
		if err := why(); err != nil {
			http.Error(w, "not ready: "+err.Error(), http.StatusServiceUnavailable)
			return
		}
	}
	fmt.Fprintln(w, "ok")
}

// local lets only clients of this machine profile the process, whatever address
// the port listens on.
func local(h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if !fromHere(r) {
			http.Error(w, "Go profiles (pprof) are available only to clients on the same machine", http.StatusForbidden)
			return
		}
		h(w, r)
	}
}

func index(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	fmt.Fprint(w, page)
}

const page = `<!doctype html>
<html lang="en"><head><meta charset="utf-8"><title>cached</title></head>
<body><h1>cached</h1>
<ul>
<li><a href="/console/">/console</a>: live view of the node and its cluster</li>
<li><a href="/metrics">/metrics</a>: Prometheus metrics, compatible with redis_exporter</li>
<li><a href="/livez">/livez</a>: liveness check</li>
<li><a href="/readyz">/readyz</a>: readiness check</li>
<li><a href="/api/v1/overview">/api/v1/overview</a>: problems, nodes, memory and applications</li>
<li><a href="/api/v1/status">/api/v1/status</a>, <a href="/api/v1/nodes">/nodes</a>, <a href="/api/v1/partitions">/partitions</a>: cluster state as JSON</li>
<li><a href="/api/v1/activity">/api/v1/activity</a>, <a href="/api/v1/history">/history</a>: current activity and statistics for the last hour</li>
<li><a href="/api/v1/keys">/api/v1/keys</a>: prefixes, largest keys, hot keys and slow commands</li>
<li><a href="/api/v1/info">/api/v1/info</a>: INFO as JSON</li>
<li><a href="/debug/pprof/">/debug/pprof</a>: Go profiles (local clients only)</li>
</ul></body></html>
`
