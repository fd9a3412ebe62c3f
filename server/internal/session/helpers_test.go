package session_test

import (
	"context"
	"log/slog"
	"net"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/internal/servertest"
	"github.com/cachedserver/cached/server/internal/session"
	"github.com/cachedserver/cached/server/reserve"
)

// Server is a node under test, with access to the private state of its sessions.
type Server struct {
	*server.Server
	session.Internals
}

// Options are those of a node.
type Options = server.Options

// New is server.New for tests.
func New(cfg *config.Config, o Options) (*Server, error) {
	srv, err := server.New(cfg, o)
	if err != nil {
		return nil, err
	}
	return &Server{srv, srv.Sessions().Internals()}, nil
}

func TestMain(m *testing.M) {
	suite.Waiting()
	goleak.VerifyTestMain(m)
}

// start runs a node with the given directives on a free port until the test
// ends.
func start(t testing.TB, args ...string) *Server {
	t.Helper()
	srv := build(t, args...)
	if err := srv.Listen(); err != nil {
		t.Fatal(err)
	}
	return srv
}

func build(t testing.TB, args ...string) *Server {
	t.Helper()
	return buildWith(t, Options{Logger: slog.New(slog.DiscardHandler), AnyPort: true}, args...)
}

func buildWith(t testing.TB, o Options, args ...string) *Server {
	t.Helper()
	cfg := config.New()
	args = append([]string{"--maxmemory", "128mb", "--dir", t.TempDir(), "--save", ""}, args...)
	if err := cfg.Load(args, nil, nil); err != nil {
		t.Fatal(err)
	}
	srv, err := New(cfg, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		srv.Close(ctx)
		if s := srv.Keyspace.Reservations().Stats(); s.Reservations != 0 || srv.Keyspace.ChargedTo(reserve.Requests) != 0 {
			t.Errorf("%d bytes are still reserved: %+v", srv.Keyspace.ChargedTo(reserve.Requests), s)
		}
	})
	return srv
}

func dial(t testing.TB, srv *Server) *client {
	t.Helper()
	conn, err := net.Dial("tcp", srv.Addr())
	if err != nil {
		t.Fatal(err)
	}
	return newClient(t, conn)
}

// client is a connection to which tests can add methods.
type client struct{ *servertest.Client }

func newClient(t testing.TB, conn net.Conn) *client { return &client{servertest.NewClient(t, conn)} }
