package main

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/client/clientprom"
	"github.com/cachedserver/cached/cmd/apptier/internal/access"
	"github.com/cachedserver/cached/cmd/apptier/internal/edge"
	"github.com/cachedserver/cached/cmd/apptier/internal/front"
	"github.com/cachedserver/cached/cmd/apptier/internal/metrics"
	"github.com/cachedserver/cached/cmd/apptier/internal/request"
	"github.com/cachedserver/cached/cmd/apptier/internal/stack"
)

// runEdge runs the CDN of one region. It needs neither the database nor the encryption keys.
func runEdge(ctx context.Context, args []string, out io.Writer) error {
	f := flags("edge", out)
	listen := f.String("listen", "127.0.0.1:7431", "listen `address`")
	name := f.String("name", "edge", "process name shown in logs and in the Cache-Status header")
	origins := f.String("origins", "127.0.0.1:7401", "comma-separated `addresses` of the web servers")
	cache := f.String("cache", "redis://127.0.0.1:6379", "`URL` of the cache that the web servers use")
	timeout := f.Duration("cache-timeout", 750*time.Millisecond, "timeout for cache requests; after a timeout, the file is fetched from a web server")
	space := f.String("space", "", "prefix for all cache keys")
	cacheDB := cacheDBFlag(f)
	login := credentials{role: access.Edge, dir: accessFlag(f)}
	if err := f.Parse(args); err != nil {
		return err
	}
	log, endLog := logger(out, *name)
	defer endLog()
	stack.Leash(true)

	options, err := login.options()
	if err != nil {
		return err
	}
	options = append(options, stack.InDatabase(*cacheDB)...)
	m, calls := metrics.New(), clientprom.New()
	c, err := client.Dial(ctx, *cache, append(options, client.WithLazyDial(), client.WithLogger(log), client.WithName(*name),
		client.WithHook(calls), client.WithTimeouts(*timeout, *timeout))...)
	if err != nil {
		return err
	}
	defer c.Close()
	calls.Watch(c)
	m.Client(calls)

	origin := front.New(front.Options{Servers: strings.Split(*origins, ","), Log: log})
	e := edge.New(edge.Options{Name: *name, Origin: origin, Client: c, Space: *space, Log: log})
	mux := http.NewServeMux()
	for _, prefix := range front.AssetPrefixes() {
		observe := func(_ *http.Request, status int, took time.Duration) { m.Request("GET "+prefix, status, took) }
		mux.Handle("GET "+prefix, request.Continue(request.Observe(e, observe)))
	}
	mux.Handle("GET /metrics", m)
	mux.HandleFunc("GET /internal/figures", func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(e.Stats()) })
	mux.HandleFunc("GET /internal/health", func(http.ResponseWriter, *http.Request) {})
	mux.HandleFunc("GET /internal/ready", func(w http.ResponseWriter, r *http.Request) {
		if _, err := c.Do(r.Context(), "PING"); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	})
	return serveHTTP(ctx, *listen, mux, func() {})
}
