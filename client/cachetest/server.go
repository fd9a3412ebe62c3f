// Package cachetest gives tests a real cached: NewServer runs one in the test's
// process, on a free port, with a clock that the test moves. What a test sees is
// what production does; nothing is mocked. Its tests need no network but
// loopback and leave nothing behind.
//
// It is for tests only: it pulls in the whole server, which the package client
// does not.
package cachetest

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/server"
	"github.com/cachedserver/cached/server/config"
)

// Server is a cached that lives as long as the test.
type Server struct {
	tb  testing.TB
	srv *server.Server
}

// Option changes how NewServer sets a server up.
type Option func(*settings)

type settings struct {
	args   []string
	zones  []string // of a cluster's nodes by turns
	logger *slog.Logger
}

// plain is without a bound of memory: a server counts its process's, which is the test's.
func plain() settings {
	return settings{
		args:   []string{"--maxmemory", "0", "--save", ""},
		logger: slog.New(slog.DiscardHandler),
	}
}

// WithDirective sets a directive as on cached's command line:
// WithDirective("maxmemory-policy", "allkeys-lru").
func WithDirective(name string, values ...string) Option {
	return func(s *settings) { s.args = append(append(s.args, "--"+name), values...) }
}

// WithZones puts the nodes of NewCluster into zones, by turns.
func WithZones(names ...string) Option { return func(s *settings) { s.zones = names } }

// WithLogger has the server's log written; the default is silence.
func WithLogger(l *slog.Logger) Option { return func(s *settings) { s.logger = l } }

// patience is how long a server may take to finish what it has begun.
const patience = 2 * time.Second

// NewServer starts a server on a free port of 127.0.0.1, in memory only, with
// 64 MB unless told otherwise. It is closed when the test ends.
func NewServer(tb testing.TB, options ...Option) *Server {
	tb.Helper()
	s := plain()
	for _, set := range options {
		set(&s)
	}
	cfg := config.New()
	if err := cfg.Load(append([]string{"--dir", tb.TempDir()}, s.args...), nil, nil); err != nil {
		tb.Fatalf("cachetest: %v", err)
	}
	srv, err := server.New(cfg, server.Options{Logger: s.logger, AnyPort: true})
	if err != nil {
		tb.Fatalf("cachetest: %v", err)
	}
	out := &Server{tb: tb, srv: srv}
	tb.Cleanup(out.Close)
	if err := srv.Listen(); err != nil {
		tb.Fatalf("cachetest: %v", err)
	}
	return out
}

// Addr is the server's host:port.
func (s *Server) Addr() string { return s.srv.Addr() }

// URL is the server's address for client.Dial.
func (s *Server) URL() string { return "redis://" + s.Addr() }

// Client dials the server; the client follows the server's clock, and is closed
// when the test ends, before the server is.
func (s *Server) Client(options ...client.Option) *client.Client {
	s.tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	options = append([]client.Option{client.WithClock(s.Now)}, options...)
	c, err := client.Dial(ctx, s.URL(), options...)
	if err != nil {
		s.tb.Fatalf("cachetest: %v", err)
	}
	s.tb.Cleanup(func() { c.Close() })
	return c
}

// Advance moves the server's clock forward: what would have expired in that
// time has. A clock does not go backwards.
func (s *Server) Advance(d time.Duration) { s.srv.Advance(d) }

// Now is the server's clock.
func (s *Server) Now() time.Time { return s.srv.Now() }

// Close stops the server before the test ends, to see what the program does
// without it. Clients find their connections closed.
func (s *Server) Close() {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	s.srv.Close(ctx) // what clients had under way when patience ended is not the test's concern
}
