package ops

import (
	"bytes"
	"fmt"
	"html/template"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/web"
)

// frame is the page around the panels.
var frame = template.Must(template.ParseFS(static, "static/ops.html"))

// parts are the templates of the panels.
var parts = template.Must(template.ParseFS(static, "static/panels.html"))

// trusted are the panels for the frame.
func (s *Server) trusted() map[string]template.HTML {
	m := map[string]template.HTML{}
	for name, html := range s.panels() {
		m[name] = template.HTML(html) //nolint:gosec // made by the panels' own templates
	}
	return m
}

// panels draws everything, by the name of its place.
func (s *Server) panels() map[string]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.samples) == 0 {
		return map[string]string{}
	}
	rates := s.rates()
	backlog, workers := s.workerCharts()
	return map[string]string{
		"backlog":  backlog,
		"workers":  workers,
		"stages":   s.stages(),
		"tiles":    s.tiles(rates),
		"hits":     chart{top: 100, unit: "%", filled: true, hint: "This chart appears when visitors read from a cache.", lines: []line{{"cache", each(rates, func(r rate) float64 { return r.hitRatio })}}}.svg(),
		"queries":  queries(rates),
		"latency":  s.latency(),
		"topology": s.topology(),
		"timeline": s.timeline(),
		"eviction": s.eviction(),
		"controls": s.controls(),
	}
}

func render(name string, data any) string {
	var b bytes.Buffer
	if err := parts.ExecuteTemplate(&b, name, data); err != nil {
		return template.HTMLEscapeString(err.Error())
	}
	return b.String()
}

// rate is what happened between two samples, in a second.
type rate struct {
	pages, cacheReads, dbReads, dbWrites, failed float64
	hitRatio                                     float64 // percent; NaN without reads
}

// rates are those of all samples, the first of which has none before it.
func (s *Server) rates() []rate {
	var list []rate
	for i := 1; i < len(s.samples); i++ {
		list = append(list, between(s.samples[i-1], s.samples[i]))
	}
	return list
}

func between(a, b sample) (r rate) {
	var hits, misses float64
	for name, now := range b.webs {
		was := a.webs[name]
		if was.Name == "" || now.Name == "" || now.Requests < was.Requests {
			continue // it was away, or is another than before
		}
		h := float64(hitsOf(now) - hitsOf(was))
		m := float64(now.Cache.Misses - was.Cache.Misses + now.Cache.Direct - was.Cache.Direct)
		hits, misses = hits+h, misses+m
		r.pages += float64(now.Requests - now.Images - (was.Requests - was.Images))
		r.dbReads += float64(now.Database.Reads - was.Database.Reads)
		r.dbWrites += float64(now.Database.Writes - was.Database.Writes)
		r.failed += float64(now.Failed - was.Failed)
	}
	r.cacheReads = hits + misses
	r.hitRatio = math.NaN()
	if r.cacheReads > 0 {
		r.hitRatio = 100 * hits / r.cacheReads
	}
	return r
}

func hitsOf(f web.Figures) int64 {
	return f.Cache.Hits + f.Cache.NearHits + f.Cache.Stale + f.Cache.Negative
}

func each(rates []rate, f func(rate) float64) (values []float64) {
	for _, r := range rates {
		values = append(values, f(r))
	}
	return values
}

// queries compares what the cache is asked with what the database is.
func queries(rates []rate) string {
	return chart{hint: "Collecting the first samples.", lines: []line{
		{"cache", each(rates, func(r rate) float64 { return r.cacheReads })},
		{"database", each(rates, func(r rate) float64 { return r.dbReads })},
	}}.svg()
}

// tile is one number.
type tile struct{ Label, Value, Note, Class string }

// lately is how many seconds the tiles look at.
const lately = 10

func (s *Server) tiles(rates []rate) string {
	recent := rates[max(0, len(rates)-lately):]
	mean := func(f func(rate) float64) (sum float64) {
		n := 0.0
		for _, r := range recent {
			if v := f(r); !math.IsNaN(v) {
				sum, n = sum+v, n+1
			}
		}
		return sum / math.Max(n, 1)
	}
	reads, db := mean(func(r rate) float64 { return r.cacheReads }), mean(func(r rate) float64 { return r.dbReads })
	hits := "–"
	if reads > 0 {
		hits = fmt.Sprintf("%.1f %%", mean(func(r rate) float64 { return r.hitRatio }))
	}
	last := s.samples[len(s.samples)-1]
	failed := "good"
	if last.failed > 0 {
		failed = "bad"
	}
	tiles := []tile{
		{"Hit ratio", hits, "over the last 10 s", "cache"},
		{"Pages", fmt.Sprintf("%.0f /s", mean(func(r rate) float64 { return r.pages })), "across all web servers", ""},
		{"Cache reads", fmt.Sprintf("%.0f /s", reads), "hits and misses", ""},
		{"Database reads", fmt.Sprintf("%.1f /s", db), "counted by the SQL driver", "database"},
		{"Failed pages", fmt.Sprint(last.failed), fmt.Sprintf("HTTP 5xx errors. The load balancer retried %d requests", last.front.Retried), failed},
	}
	if last.tiers.hasWorkers {
		tiles = append(tiles, s.workersTile(last.tiers))
	}
	return render("tiles", tiles)
}

// bar is one row of the latency panel.
type bar struct {
	Label, Class, Text string
	Width              float64 // percent
}

// latency compares reads with and without the cache, on a scale of powers of ten.
func (s *Server) latency() string {
	last := s.samples[len(s.samples)-1]
	var hit50, hit99, miss50, miss99, query time.Duration
	for _, w := range last.webs {
		hit50, hit99 = max(hit50, w.Shop.Cached.P50), max(hit99, w.Shop.Cached.P99)
		miss50, miss99 = max(miss50, w.Shop.Loaded.P50), max(miss99, w.Shop.Loaded.P99)
		query = max(query, w.Database.Latency.P50)
	}
	row := func(label, class string, d time.Duration) bar {
		decades := math.Log10(math.Max(float64(d), 1000) / 1000) // from a microsecond
		return bar{label, class, pretty(d), math.Min(100, 100*decades/6)}
	}
	return render("latency", slices.DeleteFunc([]bar{
		row("cache, median", "cache", hit50), row("p99", "cache", hit99),
		row("database, median", "database", miss50), row("p99", "database", miss99),
		row("one database query", "other", query),
	}, func(b bar) bool { return b.Text == pretty(0) }))
}

func pretty(d time.Duration) string {
	switch {
	case d == 0:
		return "–"
	case d < time.Millisecond:
		return fmt.Sprintf("%.0f µs", float64(d)/1000)
	case d >= time.Second:
		return fmt.Sprintf("%.1f s", d.Seconds())
	case d >= 100*time.Millisecond:
		return fmt.Sprintf("%d ms", d.Milliseconds())
	}
	return fmt.Sprintf("%.1f ms", float64(d)/1e6)
}

// moment is one second of the failover timeline.
type moment struct {
	X, Y, H float64
	Class   string
	Title   string
}

// told is an event as it is shown.
type told struct{ When, Class, Text string }

// timeline shows each second by its slowest write, and what happened.
func (s *Server) timeline() string {
	var moments []moment
	w := chartW / history
	for i, sm := range s.samples {
		if sm.probe.done == 0 {
			continue
		}
		class, note := "good", pretty(sm.probe.slowest)
		switch {
		case sm.probe.failed > 0:
			class, note = "bad", fmt.Sprintf("%d of %d writes failed", sm.probe.failed, sm.probe.done)
		case sm.probe.slowest > 100*time.Millisecond:
			class = "warn"
		}
		const foot, most = 58, 52
		height := math.Min(most, 8+12*math.Log10(math.Max(1, float64(sm.probe.slowest)/1e5)))
		moments = append(moments, moment{(float64(history-len(s.samples)+i) + 0.1) * w, foot - height, height, class, note})
	}
	var list []told
	for _, e := range slices.Backward(s.events) {
		if len(list) == 9 {
			break
		}
		list = append(list, told{e.at.Format("15:04:05.0"), e.kind, e.text})
	}
	return render("timeline", map[string]any{"Moments": moments, "W": w * 0.8, "Events": list, "Width": chartW})
}

// eviction is the hit ratio of the eviction load, with the moments when the policy
// was changed.
func (s *Server) eviction() string {
	const smooth = 5
	var values []float64
	for i := range s.samples {
		var t tally
		for _, sm := range s.samples[max(0, i-smooth+1) : i+1] {
			t.hits, t.reads = t.hits+sm.shift.hits, t.reads+sm.shift.reads
		}
		v := math.NaN()
		if t.reads > 0 {
			v = 100 * float64(t.hits) / float64(t.reads)
		}
		values = append(values, v)
	}
	var marks []mark
	offset := history - len(s.samples)
	for i := 1; i < len(s.samples); i++ {
		a, b := s.samples[i-1].policy, s.samples[i].policy
		if a != b && a != "" && b != "" {
			marks = append(marks, mark{offset + i, strings.TrimPrefix(b, "allkeys-")})
		}
	}
	return chart{top: 100, unit: "%", lines: []line{{"policy", values}}, marks: marks, filled: true, wide: true,
		hint: "This chart appears when the site has a cache and the eviction load is on."}.svg()
}

// controls are the switches.
func (s *Server) controls() string {
	type choice struct {
		Name, Label string
		On          bool
	}
	var rates, names []choice
	for _, r := range []string{"0", "20", "100", "400"} {
		rates = append(rates, choice{r, map[bool]string{true: "none", false: r + " /s"}[r == "0"], fmt.Sprint(s.visitors.rate.Load()) == r})
	}
	now := s.samples[len(s.samples)-1].policy
	for _, p := range policies {
		names = append(names, choice{p, strings.TrimPrefix(p, "allkeys-"), p == now})
	}
	return render("controls", map[string]any{"Rates": rates, "Policies": names, "Exercise": s.exercise.on.Load(), "Workers": len(s.stack.Workers()) > 0})
}
