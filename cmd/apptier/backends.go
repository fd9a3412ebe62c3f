package main

import (
	"context"
	"errors"
	"flag"
	"log/slog"
	"slices"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/client/clientprom"
	"github.com/cachedserver/cached/cmd/apptier/internal/database"
	"github.com/cachedserver/cached/cmd/apptier/internal/files"
	"github.com/cachedserver/cached/cmd/apptier/internal/metrics"
	"github.com/cachedserver/cached/cmd/apptier/internal/request"
	"github.com/cachedserver/cached/cmd/apptier/internal/shop"
	"github.com/cachedserver/cached/cmd/apptier/internal/stack"
)

// nearBytes is what a web server holds of the cache itself.
const nearBytes = 32 << 20

// backends are what web servers and workers share: the database, the cache, and the folder of
// pictures. Its flags are the same for both.
type backends struct {
	name    *string
	file    *string
	region  *int
	delay   *time.Duration
	cache   *string
	cacheDB *int
	wait    *time.Duration
	space   *string
	uploads *string
	credentials

	db      *database.DB
	clients shop.Clients
	ring    *client.KeyRing
	calls   *clientprom.Metrics
	shop    *shop.Shop
}

func backendFlags(f *flag.FlagSet, name string) *backends {
	return &backends{
		name:    f.String("name", name, "process name shown in pages and logs"),
		file:    f.String("database", "darkroom.db", "SQLite `file` or PostgreSQL URL (postgres://user@host:port/name)"),
		region:  f.Int("region", 1, "region number; the process uses that region's cache"),
		delay:   f.Duration("database-delay", 0, "simulated network latency added to each SQL statement"),
		cache:   f.String("cache", "redis://127.0.0.1:6379", "cache `URL`; leave empty to run without a cache"),
		cacheDB: cacheDBFlag(f),
		wait:    f.Duration("cache-timeout", 750*time.Millisecond, "timeout for cache requests; after a timeout, the page is read from the database"),
		space:   f.String("space", "", "prefix for all cache keys"),
		uploads: f.String("uploads", "pictures", "image `directory` shared by all web servers and workers"),

		credentials: credentialFlags(f, name),
	}
}

func cacheDBFlag(f *flag.FlagSet) *int {
	return f.Int("cache-db", 0, "database `number` for cached values, such as 1 on a cluster from \"cached init --evict-db 1\" (default: the database of --cache)")
}

// open connects to them. The cache need not be there.
func (b *backends) open(ctx context.Context, log *slog.Logger) (err error) {
	if b.ring, err = b.keyRing(); err != nil {
		return err
	}
	b.db, err = database.Open(ctx, database.Options{File: *b.file, Region: *b.region, Delay: *b.delay})
	if err != nil {
		return err
	}
	if *b.cache != "" {
		err = b.dial(ctx, log)
	}
	if err != nil {
		return errors.Join(err, b.db.Close())
	}
	b.shop = shop.New(b.db, b.clients, files.Folder(*b.uploads), log, *b.space, b.ring)
	return nil
}

func (b *backends) dial(ctx context.Context, log *slog.Logger) (err error) {
	options, err := b.options()
	if err != nil {
		return err
	}
	b.calls = clientprom.New()
	options = append(options, client.WithLazyDial(), client.WithLogger(log), client.WithName(*b.name),
		client.WithHook(b.calls), client.WithCallName(b.callName), client.WithTimeouts(min(*b.wait, 300*time.Millisecond), *b.wait))

	near := client.WithNearCache(nearBytes, shop.MaxStale)
	cache, err := client.Dial(ctx, *b.cache, slices.Concat(options, stack.InDatabase(*b.cacheDB), []client.Option{near})...)
	if err != nil {
		return err
	}
	b.calls.Watch(cache)

	// Sessions, jobs and locks stay in database 0, where the recommended setup evicts nothing.
	state := cache
	if *b.cacheDB != 0 {
		state, err = client.Dial(ctx, *b.cache, options...)
		if err != nil {
			return errors.Join(err, cache.Close())
		}
	}
	b.clients = shop.Clients{Cache: cache, State: state}
	return nil
}

// callName has CLIENT LIST and SLOWLOG of a cache node show which request a call belongs to. That costs two short
// commands more in the packet of each call, some 10 microseconds: a busy site would do it for a part of its requests.
func (b *backends) callName(ctx context.Context) string {
	id := request.ID(ctx)
	if id == "" {
		return "" // the name of the process
	}
	return *b.name + ":" + id
}

// metrics are those of a process that uses the backends.
func (b *backends) metrics() *metrics.Metrics {
	m := metrics.New()
	m.Add(b.figures()...)
	if b.calls != nil {
		m.Client(b.calls)
	}
	return m
}

func (b *backends) close() {
	if b.clients.Cache != nil {
		b.clients.Cache.Close()
	}
	if !b.clients.Shared() {
		b.clients.State.Close()
	}
	b.db.Close()
}
