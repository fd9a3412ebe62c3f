package client_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/client/cachetest"
	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/internal/test/suite"
)

func TestMain(m *testing.M) {
	suite.Waiting()
	goleak.VerifyTestMain(m,
		// The transport closes connections to nodes that left a cluster five seconds
		// later, and spaces its looks at the topology, in goroutines that end by
		// themselves.
		goleak.IgnoreAnyFunction("github.com/redis/rueidis.(*clusterClient)._refresh.func2"),
		goleak.IgnoreAnyFunction("github.com/redis/rueidis.(*clusterClient).redirectOrNew.func1"),
		goleak.IgnoreAnyFunction("github.com/redis/rueidis.(*call).DelayDo.func1"),
		// A probe that is under way when membership is shut down ends with its
		// timeout; nothing can be waited for.
		goleak.IgnoreAnyFunction("github.com/hashicorp/memberlist.(*Memberlist).probeNode"))
}

// world is a server that the same tests run against.
type world struct {
	name string
	url  string
	srv  *cachetest.Server // nil for another's server
	opts []client.Option

	// unit is a time in which a busy machine does a few calls. It is long where the test
	// moves the clock, and pass takes no time.
	unit time.Duration
}

// worlds runs a test against cached with its own lease commands, against cached
// by scripts, and against Redis, at once. A test that mostly waits calls t.Parallel before;
// the others would hold up the clusters that run then.
func worlds(t *testing.T, test func(t *testing.T, w world)) {
	t.Run("cached", func(t *testing.T) {
		t.Parallel()
		srv := cachetest.NewServer(t)
		test(t, world{name: "cached", url: srv.URL(), srv: srv, unit: time.Hour})
	})
	t.Run("cached by scripts", func(t *testing.T) {
		t.Parallel()
		srv := cachetest.NewServer(t)
		test(t, world{name: "scripts", url: srv.URL(), srv: srv, opts: []client.Option{client.WithScripts()}, unit: time.Hour})
	})
	t.Run("redis", func(t *testing.T) {
		t.Parallel()
		test(t, world{name: "redis", url: "redis://" + redisServer(t), unit: time.Second})
	})
}

// dial makes a client that the test closes.
func (w world) dial(t testing.TB, opts ...client.Option) *client.Client {
	t.Helper()
	opts = append(append([]client.Option{}, w.opts...), opts...)
	if w.srv != nil {
		return w.srv.Client(opts...)
	}
	c, err := client.Dial(timeout(t), w.url, opts...)
	must(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

// pass lets time pass.
func (w world) pass(d time.Duration) {
	if w.srv != nil {
		w.srv.Advance(d)
		return
	}
	time.Sleep(d)
}

// redisServer starts a Redis and returns its address.
func redisServer(t testing.TB, args ...string) string {
	t.Helper()
	path, err := exec.LookPath("redis-server")
	if err != nil {
		t.Skip("redis-server is not installed: install Debian's redis-server to run this against Redis")
	}
	at := freePort(t)
	args = append([]string{"--port", fmt.Sprint(at), "--bind", "127.0.0.1", "--save", "", "--appendonly", "no", "--dir", t.TempDir()}, args...)
	cmd := suite.EndWithParent(exec.Command(path, args...))
	must(t, cmd.Start())
	t.Cleanup(func() {
		cmd.Process.Signal(os.Interrupt)
		cmd.Wait()
	})
	addr := fmt.Sprintf("127.0.0.1:%d", at)
	for end := time.Now().Add(time.Minute); ; time.Sleep(5 * time.Millisecond) {
		conn, err := net.Dial("tcp", addr)
		if err == nil {
			conn.Close()
			return addr
		}
		if time.Now().After(end) {
			t.Fatalf("redis-server on %s does not answer: %v", addr, err)
		}
	}
}

func freePort(t testing.TB) int {
	t.Helper()
	p, err := port.Free()
	must(t, err)
	return p
}

func timeout(t testing.TB) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal[T comparable](t testing.TB, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

// surely repeats a call to a cluster until it goes well: on a busy machine a partition may
// lose its leader at any time.
func surely(t testing.TB, call func() error) {
	t.Helper()
	for end := time.Now().Add(3 * time.Minute); ; time.Sleep(10 * time.Millisecond) {
		err := call()
		if err == nil {
			return
		}
		if time.Now().After(end) || !client.IsDown(err) && !errors.Is(err, client.ErrAmbiguous) {
			t.Fatal(err)
		}
	}
}
