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

// views are what the http port shows.
func views(srv *server.Server) []httpport.View {
	status := httpport.Share(func() (*cluster.Status, error) {
		s, err := srv.Status(context.Background()) // it has its own timeout, and other visitors may wait for it
		if err == nil {
			s.HideKeyNames() // the visitor may lack permission to see them
		}
		return s, err
	})
	view := func(name string, part func(*cluster.Status) any) httpport.View {
		return httpport.View{Name: name, Look: func(context.Context, httpport.Visitor) (any, error) {
			s, err := status()
			if err != nil {
				return nil, err
			}
			return part(s), nil
		}}
	}
	keys := func(name string, local bool) httpport.View {
		complete := httpport.Share(func() (any, error) {
			return srv.Keys(activity.AllKeys(local), func(string) bool { return true }), nil
		})
		return httpport.View{Name: name, Look: func(_ context.Context, v httpport.Visitor) (any, error) {
			may := rights(srv, v)
			if may("HOTKEYS") && may("SLOWLOG GET") {
				return complete()
			}
			return srv.Keys(activity.AllKeys(local), may), nil
		}}
	}
	return []httpport.View{
		keys("keys", false),
		keys("keys/local", true),
		{Name: "explain", Look: func(_ context.Context, v httpport.Visitor) (any, error) { return explain(srv, v) }},
		view("status", func(s *cluster.Status) any { return s }),
		view("nodes", func(s *cluster.Status) any { return s.Nodes }),
		view("partitions", func(s *cluster.Status) any { return s.Partitions }),
		{Name: "activity", Look: func(_ context.Context, v httpport.Visitor) (any, error) { return srv.Activity(rights(srv, v)), nil }},
		{Name: "history", Look: func(context.Context, httpport.Visitor) (any, error) { return srv.History(), nil }},
		{Name: "advice", Look: func(context.Context, httpport.Visitor) (any, error) { return srv.Advice(), nil }},
	}
}

// explain describes the key that the query parameters "key" and "db" name.
func explain(srv *server.Server, v httpport.Visitor) (*activity.Explanation, error) {
	query, err := url.ParseQuery(v.Query)
	db, dbErr := strconv.Atoi(cmp.Or(query.Get("db"), "0"))
	if err != nil || dbErr != nil || !query.Has("key") {
		return nil, errors.New("the query must be key=NAME, optionally with db=NUMBER")
	}
	return srv.Explain(db, []byte(query.Get("key")), rights(srv, v))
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
