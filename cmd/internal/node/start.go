package node

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cmd/internal/overview"
	"github.com/cachedserver/cached/server"
	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/httpport"
)

// openHTTP opens the http port. A default one that is taken is done without; one
// that was asked for must open.
func openHTTP(cfg *config.Config, srv *server.Server, logger *slog.Logger) (*httpport.Server, error) {
	port, derived := cfg.HTTPPort()
	if port == 0 {
		return &httpport.Server{}, nil
	}
	encryption, err := srv.HTTPTLS()
	if err != nil {
		return nil, err
	}
	auth := cfg.String("http-auth")
	return httpport.Open(httpport.Options{
		Addr:     net.JoinHostPort(host(cfg.HTTPBind()), strconv.Itoa(port)),
		TLS:      encryption,
		Guarded:  func() bool { return auth == "yes" || auth == "auto" && srv.NeedsPassword() },
		Login:    srv.MayLook,
		Admits:   srv.Admits("http-port"),
		Optional: derived,
		Source:   srv,
		Stats:    srv.Stats(),
		Replies:  srv.Replies,
		Advice:   srv.Advice,
		Ready:    srv.TakesClients,
		Keys:     func(v httpport.Visitor) *activity.Keys { return srv.KeyMetrics(rights(srv, v)) },
		Views:    views(srv),
		Log:      logger,
	})
}

// rights tells which commands a visitor of the http port may run.
func rights(srv *server.Server, v httpport.Visitor) func(command string) bool {
	if v.LoggedIn {
		return srv.RightsOf(v.Addr, v.User, v.Password)
	}
	return srv.RightsOfNobody(v.Addr, v.Direct)
}

// sharedReports is a server whose viewers share the reports that involve all nodes.
type sharedReports struct {
	*server.Server
	status func() (*cluster.Status, error)
	keys   map[activity.KeysQuery]func() (*activity.Keys, error)
}

var slowCommands = activity.KeysQuery{Slow: true}

func shareReports(srv *server.Server) sharedReports {
	r := sharedReports{Server: srv, keys: map[activity.KeysQuery]func() (*activity.Keys, error){}}
	r.status = httpport.Share(func() (*cluster.Status, error) {
		s, err := srv.Status(context.Background()) // it has its own timeout, and other visitors may wait for it
		if err == nil {
			s.HideKeyNames() // the visitor may lack permission to see them
		}
		return s, err
	})
	for _, q := range []activity.KeysQuery{activity.AllKeys(false), activity.AllKeys(true), slowCommands, {Databases: true}} {
		r.keys[q] = httpport.Share(func() (*activity.Keys, error) { return srv.Keys(q, func(string) bool { return true }), nil })
	}
	return r
}

// ClusterStatus returns the status without key names. It fails on a standalone node.
func (r sharedReports) ClusterStatus() (*cluster.Status, error) { return r.status() }

// Keys shares a report only among users who may see all of it.
func (r sharedReports) Keys(q activity.KeysQuery, may func(string) bool) *activity.Keys {
	if shared := r.keys[q]; shared != nil && may("HOTKEYS") && may("SLOWLOG GET") {
		report, _ := shared() // cannot fail
		return report
	}
	return r.Server.Keys(q, may)
}

// views are what the http port shows.
func views(srv *server.Server) []httpport.View {
	shared := shareReports(srv)
	view := func(name string, part func(*cluster.Status) any) httpport.View {
		return httpport.View{Name: name, Look: func(context.Context, httpport.Visitor) (any, error) {
			s, err := shared.ClusterStatus()
			if err != nil {
				return nil, err
			}
			return part(s), nil
		}}
	}
	keys := func(name string, q activity.KeysQuery) httpport.View {
		return httpport.View{Name: name, Look: func(_ context.Context, v httpport.Visitor) (any, error) {
			return shared.Keys(q, rights(srv, v)), nil
		}}
	}
	return []httpport.View{
		{Name: "overview", Look: func(_ context.Context, v httpport.Visitor) (any, error) {
			return overview.Build(shared, v.User, rights(srv, v)), nil
		}},
		keys("keys", activity.AllKeys(false)),
		keys("keys/local", activity.AllKeys(true)),
		keys("slow", slowCommands),
		{Name: "explain", Look: func(_ context.Context, v httpport.Visitor) (any, error) { return explain(srv, v) }},
		view("status", func(s *cluster.Status) any { return s }),
		view("nodes", func(s *cluster.Status) any { return s.Nodes }),
		view("partitions", func(s *cluster.Status) any { return s.Partitions }),
		{Name: "activity", Look: func(_ context.Context, v httpport.Visitor) (any, error) { return srv.Activity(rights(srv, v)), nil }},
		{Name: "history", Look: func(context.Context, httpport.Visitor) (any, error) { return srv.History(), nil }},
		{Name: "advice", Look: func(context.Context, httpport.Visitor) (any, error) { return srv.Advice(), nil }},
	}
}

// explain describes the key that the query parameters "key" and "db" name. With "escaped=yes", the key is
// in the form that activity.Text gives to binary names.
func explain(srv *server.Server, v httpport.Visitor) (*activity.Explanation, error) {
	query, err := url.ParseQuery(v.Query)
	db, dbErr := strconv.Atoi(cmp.Or(query.Get("db"), "0"))
	if err != nil || dbErr != nil || !query.Has("key") {
		return nil, errors.New("the query must be key=NAME, optionally with db=NUMBER")
	}
	key := query.Get("key")
	if query.Get("escaped") == "yes" {
		if key, err = activity.Unescape(key); err != nil {
			return nil, errors.New(`the key has an invalid escape; write a byte as \xff, and a backslash as \\`)
		}
	}
	return srv.Explain(db, []byte(key), rights(srv, v))
}

// host is a word of bind as package net wants it.
func host(word string) string {
	switch h := strings.TrimPrefix(word, "-"); h {
	case "*", "0.0.0.0":
		return "0.0.0.0"
	case "::*", "::":
		return "::"
	default:
		return h
	}
}

// announce says in one line that the node serves, where, and how far it may grow.
func announce(cfg *config.Config, srv *server.Server, http string, logger *slog.Logger, took time.Duration) {
	args := []any{
		"version", server.Version,
		"pid", os.Getpid(),
		"listen", strings.Join(srv.Addrs(), " "),
	}
	if http != "" {
		args = append(args, "http", http)
	}
	bound := "none"
	if n := cfg.Int("maxmemory"); n > 0 {
		bound = strconv.FormatInt(n>>20, 10) + "mb"
	}
	args = append(args, "maxmemory", bound, "policy", cfg.String("maxmemory-policy"),
		"config", orNone(cfg.File()), "started_in", took.Round(100*time.Microsecond).String())
	logger.Info("cached is ready", args...)
	if changed := cfg.Changed(); len(changed) > 0 {
		var settings []any
		for _, p := range changed {
			settings = append(settings, p.Name, p.Value)
		}
		logger.Info("non-default settings", settings...)
	}
}

func orNone(s string) string {
	if s == "" {
		return "none"
	}
	return s
}
