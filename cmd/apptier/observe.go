package main

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/metrics"
	"github.com/cachedserver/cached/cmd/apptier/internal/request"
	"github.com/cachedserver/cached/cmd/apptier/internal/shop"
)

// observeFront gives requests their IDs, measures them, and tells this machine the figures. Those of the web
// servers are theirs: nobody gets them through the front.
func observeFront(next http.Handler, log *slog.Logger) http.Handler {
	m := metrics.New()
	site := request.Begin(request.Observe(next, func(r *http.Request, status int, took time.Duration) {
		m.Request("front", status, took)
		if !strings.HasPrefix(r.URL.Path, "/ops") { // its event stream is always slow
			request.Log(log, r, status, took)
		}
	}))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/metrics" {
			site.ServeHTTP(w, r)
			return
		}
		host, _, _ := net.SplitHostPort(r.RemoteAddr)
		if ip := net.ParseIP(host); ip == nil || !ip.IsLoopback() {
			http.NotFound(w, r)
			return
		}
		m.ServeHTTP(w, r)
	})
}

// figures are what Prometheus is told of database and queues.
func (b *backends) figures() []metrics.Figure {
	number := func(name, help string, total bool, read func() int64) metrics.Figure {
		return metrics.Figure{Name: "darkroom_" + name, Help: help, Total: total, Read: func(context.Context) (float64, error) { return float64(read()), nil }}
	}
	list := []metrics.Figure{
		number("database_reads_total", "Database reads by this process.", true, func() int64 { return b.db.Figures().Reads }),
		number("database_writes_total", "Database writes by this process.", true, func() int64 { return b.db.Figures().Writes }),
		number("database_errors_total", "Failed SQL statements.", true, func() int64 { return b.db.Figures().Errors }),
	}
	if b.clients.Cache == nil {
		return list
	}
	job := func(name, help string, of func(shop.Jobs) float64) metrics.Figure {
		return metrics.Figure{Name: "darkroom_" + name, Help: help, Read: func(ctx context.Context) (float64, error) {
			j, err := b.shop.Jobs(ctx)
			return of(j), err
		}}
	}
	return append(list,
		job("uploads_waiting", "Uploads waiting for a worker.", func(j shop.Jobs) float64 { return float64(j.Uploads.Waiting + j.Uploads.Delayed) }),
		job("uploads_lag_seconds", "Age of the oldest unprocessed upload.", func(j shop.Jobs) float64 { return j.Uploads.Oldest.Seconds() }),
		job("renditions_waiting", "Image rendering jobs waiting for a worker.", func(j shop.Jobs) float64 { return float64(j.Renditions.Waiting) }),
	)
}

// business are the figures that a shop's owner looks at. They are the same on all web servers: take the
// largest, not the sum.
func (b *backends) business() []metrics.Figure {
	of := func(read func(context.Context) (int64, error)) func(context.Context) (float64, error) {
		return func(ctx context.Context) (float64, error) {
			n, err := read(ctx)
			return float64(n), err
		}
	}
	list := []metrics.Figure{{Name: "darkroom_revenue_cents", Help: "Total revenue of all orders in the database.", Read: of(b.db.Revenue)}}
	if b.clients.Cache == nil {
		return list
	}
	return append(list, metrics.Figure{Name: "darkroom_users_today", Help: "Estimated number of users signed in today.", Read: of(b.shop.UsersToday)})
}
