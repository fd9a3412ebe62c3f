package client_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http/httptest"
	"os"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/client/cachetest"
)

func ExampleWithCredentials() {
	tb, end := cachetest.Program()
	defer end()
	srv := cachetest.NewServer(tb, cachetest.WithDirective("requirepass", "monday"))
	// Each new connection asks, so that a vault may rotate the password.
	c := srv.Client(client.WithCredentials(func(context.Context) (user, pass string, err error) {
		return "default", "monday", nil
	}))
	v, err := c.Do(context.Background(), "PING")
	pong, _ := v.Text()
	fmt.Println(pong, err)
	// Output: PONG <nil>
}

type requestKey struct{}

func ExampleWithCallName() {
	tb, end := cachetest.Program()
	defer end()
	// What CLIENT LIST and SLOWLOG show of a call tells whose it is.
	c := cachetest.NewServer(tb).Client(client.WithCallName(func(ctx context.Context) string {
		id, _ := ctx.Value(requestKey{}).(string)
		return id
	}))
	ctx := context.WithValue(context.Background(), requestKey{}, "request-7")
	v, err := c.Do(ctx, "CLIENT", "GETNAME")
	name, _ := v.Text()
	fmt.Println(name, err)
	// Output: request-7 <nil>
}

// passTLS passes what comes encrypted on to a server.
func passTLS(l net.Listener, server string) {
	for {
		in, err := l.Accept()
		if err != nil {
			return
		}
		out, err := net.Dial("tcp", server)
		if err != nil {
			in.Close()
			continue
		}
		go func() { io.Copy(out, in); out.Close() }()
		go func() { io.Copy(in, out); in.Close() }()
	}
}

func ExampleWithTLS() {
	tb, end := cachetest.Program()
	defer end()
	srv := cachetest.NewServer(tb)
	own := httptest.NewTLSServer(nil) // for its certificate
	defer own.Close()
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: own.TLS.Certificates})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer l.Close()
	go passTLS(l, srv.Addr())

	roots := x509.NewCertPool()
	roots.AddCert(own.Certificate())
	c, err := client.Dial(context.Background(), "redis://"+l.Addr().String(), client.WithTLS(&tls.Config{RootCAs: roots}))
	if err != nil {
		fmt.Println(err)
		return
	}
	defer c.Close()
	fmt.Println(c.Set(context.Background(), "k", []byte("v"), 0))
	// Output: <nil>
}

func ExampleWithDialer() {
	tb, end := cachetest.Program()
	defer end()
	var d net.Dialer
	c := cachetest.NewServer(tb).Client(client.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		return d.DialContext(ctx, network, addr) // or through a proxy, or a tunnel
	}))
	fmt.Println(c.Set(context.Background(), "k", []byte("v"), 0))
	// Output: <nil>
}

func ExampleWithDatabase() {
	tb, end := cachetest.Program()
	defer end()
	srv, ctx := cachetest.NewServer(tb), context.Background()
	srv.Client(client.WithDatabase(3)).Set(ctx, "k", []byte("in the third"), 0)
	_, err := srv.Client().Get(ctx, "k")
	fmt.Println(err)
	// Output: client: not found
}

func ExampleWithRetry() {
	tb, end := cachetest.Program()
	defer end()
	// At most two attempts, the second 10 to 20 ms later; not more than one request of a
	// hundred may be a repetition.
	c := cachetest.NewServer(tb).Client(client.WithRetry(client.RetryPolicy{
		Attempts: 2, Base: 20 * time.Millisecond, Cap: 20 * time.Millisecond, Ratio: 0.01,
	}))
	c.Get(context.Background(), "k")
	fmt.Println(c.Stats().Retries)
	// Output: 0
}

func ExampleWithReadFrom() {
	tb, end := cachetest.Program()
	defer end()
	// Pages may show what was right half a second ago; who sees his own change asks the
	// leader.
	c := cachetest.NewServer(tb).Client(client.WithReadFrom(client.BoundedStale(500 * time.Millisecond)))
	ctx := context.Background()
	c.Set(ctx, "name", []byte("Ann"), 0)
	v, err := c.Get(client.ReadingFrom(ctx, client.Leader), "name")
	fmt.Println(string(v), err)
	// Output: Ann <nil>
}

func ExampleWithZone() {
	tb, end := cachetest.Program()
	defer end()
	srv := cachetest.NewServer(tb, cachetest.WithDirective("zone", "eu-1a"))
	// In a cluster, reads are answered by a copy in this zone if there is one.
	c := srv.Client(client.WithReadFrom(client.Nearest), client.WithZone(os.Getenv("ZONE")))
	_, err := c.Get(context.Background(), "k")
	fmt.Println(err)
	// Output: client: not found
}

func ExampleWithRouting() {
	tb, end := cachetest.Program()
	defer end()
	srv := cachetest.NewServer(tb)
	c := srv.Client(client.WithRouting(client.Single)) // one address for all: a balancer
	t, err := c.Topology(context.Background())
	fmt.Println(t.Cluster, err)
	_, err = client.Dial(context.Background(), srv.URL(), client.WithRouting(client.Cluster))
	fmt.Println(err != nil) // it is none
	// Output:
	// false <nil>
	// true
}

func ExampleWithLogger() {
	tb, end := cachetest.Program()
	defer end()
	log := slog.New(slog.NewTextHandler(os.Stdout, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return a
	}}))
	c, ctx := cachetest.NewServer(tb).Client(client.WithLogger(log)), context.Background()
	c.Set(ctx, "flag:1", []byte("not JSON"), 0)
	k := client.NewCache(c, "flag", client.JSON[bool](), client.Policy{})
	on, meta, err := k.GetOrLoad(ctx, "1", func(context.Context) (client.Loaded[bool], error) {
		return client.Loaded[bool]{Value: true}, nil
	})
	fmt.Println(on, meta.Source, err)
	// Output:
	// level=WARN msg="client: discarding a cached value that cannot be decoded" cache=flag values=1 err="client: cannot decode a value in cache \"flag\": invalid character 'o' in literal null (expecting 'u')"
	// true load <nil>
}

func ExampleWithClock() {
	tb, end := cachetest.Program()
	defer end()
	// cachetest's clients have the server's clock, which the test moves.
	srv := cachetest.NewServer(tb)
	c, ctx := srv.Client(client.WithClock(srv.Now), client.WithNearCache(1<<20, time.Minute)), context.Background()
	k := client.NewCache(c, "k", client.Text(), client.Policy{TTL: time.Hour, Near: true})
	load := func(context.Context) (client.Loaded[string], error) { return client.Loaded[string]{Value: "v"}, nil }
	k.GetOrLoad(ctx, "1", load)
	k.GetOrLoad(ctx, "1", load)
	srv.Advance(59 * time.Second)
	_, meta, _ := k.GetOrLoad(ctx, "1", load)
	fmt.Println(meta.Source)
	srv.Advance(2 * time.Second) // the near cache's most
	_, meta, _ = k.GetOrLoad(ctx, "1", load)
	fmt.Println(meta.Source)
	// Output:
	// near
	// hit
}

func ExampleWithEvictionAllowed() {
	tb, end := cachetest.Program()
	defer end()
	srv, ctx := cachetest.NewServer(tb, cachetest.WithDirective("maxmemory", "4gb")), context.Background()
	srv.Client().Do(ctx, "ACL", "SETUSER", "default", "-prefix") // so the store cannot protect its keys

	for _, c := range []*client.Client{srv.Client(), srv.Client(client.WithEvictionAllowed())} {
		_, err := client.NewSessions(c, "session", client.Text(), client.SessionPolicy{}).Start(ctx, "ann", "")
		fmt.Println(errors.Is(err, client.ErrEvictable))
	}
	// Output:
	// true
	// false
}
