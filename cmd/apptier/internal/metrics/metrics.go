// Package metrics tells Prometheus what one process of Darkroom does: how long requests and jobs take,
// what the client of the cache counts, and figures that are asked for when they are looked at, those of the
// business among them.
package metrics

import (
	"context"
	"net/http"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/cachedserver/cached/client/clientprom"
)

// Metrics are one process's. It is the handler of /metrics.
type Metrics struct {
	http.Handler
	registry *prometheus.Registry
	requests *prometheus.HistogramVec
	jobs     *prometheus.HistogramVec
}

// buckets go from a page out of the cache to a picture that is made while somebody waits.
var buckets = []float64{.001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10}

// New returns the metrics of a process, with what Go and the system tell of it.
func New() *Metrics {
	r := prometheus.NewRegistry()
	m := &Metrics{
		Handler: promhttp.HandlerFor(r, promhttp.HandlerOpts{}), registry: r,
		requests: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "darkroom_request_seconds", Help: "Request duration, by route and status.", Buckets: buckets,
		}, []string{"route", "status"}),
		jobs: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "darkroom_job_seconds", Help: "Duration of job attempts, by queue and outcome.", Buckets: buckets,
		}, []string{"queue", "outcome"}),
	}
	r.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}), m.requests, m.jobs)
	return m
}

// Request counts an answer. Routes are patterns, never paths: those are without number.
func (m *Metrics) Request(route string, status int, took time.Duration) {
	m.requests.WithLabelValues(route, strconv.Itoa(status)).Observe(took.Seconds())
}

// Job counts an attempt at a job.
func (m *Metrics) Job(queue string, took time.Duration, err error) {
	outcome := "done"
	if err != nil {
		outcome = "failed"
	}
	m.jobs.WithLabelValues(queue, outcome).Observe(took.Seconds())
}

// Client adds what a client of the cache counts.
func (m *Metrics) Client(c *clientprom.Metrics) { m.registry.MustRegister(c) }

// Figure is a number that is asked for at each look.
type Figure struct {
	Name, Help string
	Total      bool // it only grows while the process lives
	Read       func(context.Context) (float64, error)
}

// Add adds figures.
func (m *Metrics) Add(figures ...Figure) {
	for _, f := range figures {
		m.registry.MustRegister(collector{f, prometheus.NewDesc(f.Name, f.Help, nil, nil)})
	}
}

// collector is a Figure as Prometheus wants it.
type collector struct {
	Figure
	desc *prometheus.Desc
}

// patience is how long a look waits for one figure.
const patience = 2 * time.Second

// Describe is prometheus.Collector's.
func (c collector) Describe(ch chan<- *prometheus.Desc) { ch <- c.desc }

// Collect is prometheus.Collector's. A figure that is not known is left out: zero would be a lie.
func (c collector) Collect(ch chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	v, err := c.Read(ctx)
	if err != nil {
		return
	}
	kind := prometheus.GaugeValue
	if c.Total {
		kind = prometheus.CounterValue
	}
	ch <- prometheus.MustNewConstMetric(c.desc, kind, v)
}
