// Package clientprom gives a client's figures to Prometheus:
//
//	m := clientprom.New()
//	c, err := client.Dial(ctx, url, client.WithHook(m))
//	m.Watch(c)
//	prometheus.MustRegister(m)
//
// It counts what client.Stats tells, and measures how long requests and loads
// take. Labels are commands and names of Caches, never keys.
package clientprom

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cachedserver/cached/client"
)

// Metrics is a prometheus.Collector and a client.LoadHook.
type Metrics struct {
	client   atomic.Pointer[client.Client]
	commands *prometheus.HistogramVec
	loads    *prometheus.HistogramVec
}

// buckets go from a near round trip to a timeout.
var buckets = []float64{.0001, .00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5}

// New makes metrics for client.WithHook; see Watch.
func New() *Metrics {
	return &Metrics{
		commands: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "cached_client_command_seconds", Help: "Request duration, by command and outcome.", Buckets: buckets,
		}, []string{"command", "outcome"}),
		loads: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "cached_client_load_seconds", Help: "Time spent loading values after cache misses, by cache and outcome.", Buckets: buckets,
		}, []string{"cache", "outcome"}),
	}
}

// Watch has the counters of c's Stats collected.
func (m *Metrics) Watch(c *client.Client) { m.client.Store(c) }

// Command measures a request.
func (m *Metrics) Command(ctx context.Context, name string, _ int, next func(context.Context) error) error {
	began := time.Now()
	err := next(ctx)
	m.commands.WithLabelValues(name, outcome(err)).Observe(time.Since(began).Seconds())
	return err
}

// Load measures a load.
func (m *Metrics) Load(ctx context.Context, cache string, next func(context.Context) error) error {
	began := time.Now()
	err := next(ctx)
	m.loads.WithLabelValues(cache, outcome(err)).Observe(time.Since(began).Seconds())
	return err
}

func outcome(err error) string {
	switch {
	case err == nil:
		return "ok"
	case errors.Is(err, client.ErrNotFound):
		return "miss"
	case errors.Is(err, client.ErrAmbiguous):
		return "ambiguous"
	case errors.Is(err, client.ErrUnavailable), errors.Is(err, client.ErrTimeout):
		return "unavailable"
	}
	return "error"
}

// figure is one number of Stats.
type figure struct {
	desc *prometheus.Desc
	kind prometheus.ValueType
	of   func(s *client.Stats) int64
}

func counter(name, help string, of func(*client.Stats) int64) figure {
	return figure{prometheus.NewDesc("cached_client_"+name, help, nil, nil), prometheus.CounterValue, of}
}

var figures = []figure{
	counter("commands_total", "Requests that this client made to the cache.", func(s *client.Stats) int64 { return s.Commands }),
	counter("errors_total", "Failed requests, excluding cache misses.", func(s *client.Stats) int64 { return s.Errors }),
	counter("retries_total", "Request retries.", func(s *client.Stats) int64 { return s.Retries }),
	counter("unavailable_total", "Requests that failed because no server was available.", func(s *client.Stats) int64 { return s.Unavailable }),
	counter("ambiguous_total", "Writes that the server may or may not have applied.", func(s *client.Stats) int64 { return s.Ambiguous }),
	counter("near_hits_total", "Cache reads served from the client's in-process (near) cache.", func(s *client.Stats) int64 { return s.NearHits }),
	counter("near_misses_total", "Misses in the client's in-process (near) cache.", func(s *client.Stats) int64 { return s.NearMisses }),
	counter("near_drops_total", "Number of times the client cleared its in-process (near) cache because it may have missed an invalidation message.", func(s *client.Stats) int64 { return s.NearDrops }),
	counter("hits_total", "Cache reads served by the server.", func(s *client.Stats) int64 { return s.Hits }),
	counter("misses_total", "Cache reads that had to wait for the value to be loaded.", func(s *client.Stats) int64 { return s.Misses }),
	counter("stale_total", "Cache reads that returned a stale value.", func(s *client.Stats) int64 { return s.Stale }),
	counter("negative_total", "Cache reads that returned a cached not-found result.", func(s *client.Stats) int64 { return s.Negative }),
	counter("loads_total", "Calls to the application's loader function.", func(s *client.Stats) int64 { return s.Loads }),
	counter("load_failures_total", "Failed calls to the application's loader function.", func(s *client.Stats) int64 { return s.LoadFails }),
	counter("direct_loads_total", "Calls to the application's loader function while the cache was unavailable.", func(s *client.Stats) int64 { return s.Direct }),
	counter("refused_fills_total", "Values that were not cached because their key changed while they were being loaded.", func(s *client.Stats) int64 { return s.Refused }),
	counter("lease_waits_total", "Number of times this client waited for another client to load a value.", func(s *client.Stats) int64 { return s.Waits }),
	{
		prometheus.NewDesc("cached_client_near_bytes", "Size in bytes of the client's in-process (near) cache.", nil, nil),
		prometheus.GaugeValue, func(s *client.Stats) int64 { return s.NearBytes },
	},
}

// Describe is prometheus.Collector's.
func (m *Metrics) Describe(ch chan<- *prometheus.Desc) {
	m.commands.Describe(ch)
	m.loads.Describe(ch)
	for _, f := range figures {
		ch <- f.desc
	}
}

// Collect is prometheus.Collector's.
func (m *Metrics) Collect(ch chan<- prometheus.Metric) {
	m.commands.Collect(ch)
	m.loads.Collect(ch)
	c := m.client.Load()
	if c == nil {
		return
	}
	s := c.Stats()
	for _, f := range figures {
		ch <- prometheus.MustNewConstMetric(f.desc, f.kind, float64(f.of(&s)))
	}
}
