package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/autoscale"
	"github.com/cachedserver/cached/cmd/apptier/internal/front"
	"github.com/cachedserver/cached/cmd/apptier/internal/session"
	"github.com/cachedserver/cached/cmd/apptier/internal/stack"
	"github.com/cachedserver/cached/cmd/apptier/internal/web"
	"github.com/cachedserver/cached/internal/textfile"
)

// runWeb is one web server, from the database up.
func runWeb(ctx context.Context, args []string, out io.Writer) error {
	f := flags("web", out)
	listen := f.String("listen", "127.0.0.1:7401", "listen `address`")
	b := backendFlags(f, "web")
	ttl := f.Duration("session-ttl", 2*time.Hour, "idle timeout of a session")
	key := f.String("session-key", "", "key `file` for signing session cookies; used only when there is no cache")
	purge := f.String("purge-token", "", "`file` with the bearer token for PURGE requests (default: refuse all purges)")
	faults := f.Bool("faults", false, "enable /internal/fault for drills")
	workers := workerFlags(f, autoscale.Limits{Min: 1, DownAfter: stack.DefaultWorkers().DownAfter})
	if err := f.Parse(args); err != nil {
		return err
	}
	if err := workers.Validate(); err != nil && workers.Max != 0 {
		return err
	}
	log, endLog := logger(out, *b.name)
	defer endLog()
	stack.Leash(true)

	// The database, the cache, and the rules, with who keeps the cache in repair.
	if err := b.open(ctx, log); err != nil {
		return err
	}
	defer b.close()
	var wg sync.WaitGroup
	defer wg.Wait()
	repair, stop := context.WithCancel(context.Background())
	defer stop()
	wg.Go(func() { b.shop.Run(repair) })
	wg.Go(func() { b.shop.PublishLeftovers(repair, 2*time.Second) })
	wg.Go(func() { b.shop.ScaleWorkers(repair, *workers) })

	// The pages.
	secret, err := sessionKey(*key)
	if err != nil {
		return err
	}
	token, err := purgeToken(*purge)
	if err != nil {
		return err
	}
	m := b.metrics()
	m.Add(b.business()...)
	srv := &web.Server{Name: *b.name, Metrics: m, Shop: b.shop, DB: b.db, Client: b.clients.Cache, Log: log, Faults: *faults, PurgeToken: token,
		Sessions: web.NewSessions(b.clients, b.ring, *ttl), Signer: session.Signer{Key: secret, TTL: *ttl}}
	h, err := srv.Handler()
	if err != nil {
		return err
	}
	return serveHTTP(ctx, *listen, ownChanges(b.db, h), func() {
		srv.Drain()
		time.Sleep(noticed)
	})
}

// workerFlags defines the flags of the autoscaler.
func workerFlags(f *flag.FlagSet, l autoscale.Limits) *autoscale.Limits {
	f.IntVar(&l.Min, "min-workers", l.Min, "least number of workers per region")
	f.IntVar(&l.Max, "max-workers", l.Max, "greatest number of workers per region")
	f.DurationVar(&l.DownAfter, "scale-down-after", l.DownAfter, "how long a worker must have been spare before it is removed")
	return &l
}

// sessionKey reads the file that all web servers share; without one sessions end with the
// process, unless they are in a cache.
func sessionKey(file string) ([]byte, error) {
	if file == "" {
		return []byte(rand.Text()), nil
	}
	return os.ReadFile(file)
}

// purgeToken reads a token, without the byte order mark and the line ending that an editor may add.
func purgeToken(file string) ([]byte, error) {
	if file == "" {
		return nil, nil
	}
	b, err := textfile.ReadFile(file)
	return bytes.TrimSpace(b), err
}

// noticed is how long it takes the front to see that a server is going.
const noticed = 400 * time.Millisecond

// runFront is the load balancer.
func runFront(ctx context.Context, args []string, out io.Writer) error {
	f := flags("front", out)
	listen := f.String("listen", "127.0.0.1:7400", "listen `address`")
	servers := f.String("servers", "127.0.0.1:7401,127.0.0.1:7402", "`addresses` of the web servers")
	routes := f.String("routes", "", "`file` that lists the web servers; reloaded when it changes")
	ops := f.String("ops", "", "`address` of the operations page")
	region := f.String("region", "", "`name` of the region in --routes that gets all visitors while it is healthy (default: share them by weight)")
	if err := f.Parse(args); err != nil {
		return err
	}
	stack.Leash(true)
	log, endLog := logger(out, "front")
	defer endLog()
	o := front.Options{Routes: *routes, Ops: *ops, Region: *region, Log: log}
	if *routes == "" {
		o.Servers = strings.Split(*servers, ",")
	}
	fr := front.New(o)
	var wg sync.WaitGroup
	defer wg.Wait()
	check, stop := context.WithCancel(context.Background())
	defer stop()
	wg.Go(func() { fr.Check(check) })
	return serveHTTP(ctx, *listen, observeFront(fr, log), func() {})
}

// serveHTTP serves until ctx ends; then goodbye is said, and requests under way get
// their time.
func serveHTTP(ctx context.Context, addr string, h http.Handler, goodbye func()) error {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	srv := &http.Server{Handler: h, ReadHeaderTimeout: 10 * time.Second, IdleTimeout: time.Minute}
	failed := make(chan error, 1)
	go func() { failed <- srv.Serve(l) }()
	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
	}
	goodbye()
	end, cancel := context.WithTimeout(context.Background(), 8*time.Second)
	defer cancel()
	if err := srv.Shutdown(end); errors.Is(err, context.DeadlineExceeded) {
		srv.Close() // pages that stay open, such as operations
	} else if err != nil {
		fmt.Fprintln(os.Stderr, "apptier: cannot stop the HTTP server cleanly:", err)
	}
	return nil
}
