package cli

import (
	"fmt"
	"io"
	"time"

	"github.com/cachedserver/cached/cmd/internal/bench"
)

// benchReport is what cached bench tells of a run.
type benchReport struct {
	Load    benchLoad     `json:"load"`
	Servers []benchServer `json:"servers"`
	Notes   []string      `json:"notes"`
}

type benchLoad struct {
	Connections int     `json:"connections"`
	Pipeline    int     `json:"pipeline"`
	Rate        float64 `json:"rate"` // 0: a closed loop
	Reads       float64 `json:"reads_percent"`
	Keys        int     `json:"keys"`
	ValueSize   int     `json:"value_size"`
	Skew        float64 `json:"skew"`
	Seconds     float64 `json:"seconds"`
	Rounds      int     `json:"rounds"`
}

type benchServer struct {
	Name       string         `json:"server"`
	PerSecond  float64        `json:"per_second"`
	All        benchLatencies `json:"all"`
	Reads      benchLatencies `json:"reads"`
	Writes     benchLatencies `json:"writes"`
	Missed     int64          `json:"missed"` // reads that found nothing
	Errors     int64          `json:"errors"`
	Error      string         `json:"first_error,omitempty"`
	Unsent     int64          `json:"unsent"`                     // were due, and never sent
	Throughput float64        `json:"throughput_ratio,omitempty"` // to the first server
	P99Ratio   float64        `json:"p99_ratio,omitempty"`
}

// benchLatencies are in microseconds.
type benchLatencies struct {
	Count int64   `json:"count"`
	P50   float64 `json:"p50_usec"`
	P90   float64 `json:"p90_usec"`
	P99   float64 `json:"p99_usec"`
	P999  float64 `json:"p999_usec"`
	Max   float64 `json:"max_usec"`
}

func latenciesOf(l bench.Latencies) benchLatencies {
	usec := func(d time.Duration) float64 { return float64(d.Nanoseconds()) / 1e3 }
	return benchLatencies{l.Count(), usec(l.Percentile(50)), usec(l.Percentile(90)), usec(l.Percentile(99)), usec(l.Percentile(99.9)), usec(l.Max())}
}

// busy is the share of its threads' time from which on the sender may be what limits a result.
const busy = 0.9

func newBenchReport(l *bench.Load, results []*bench.Result) *benchReport {
	r := &benchReport{
		Load:  benchLoad{l.Conns, l.Depth, l.Rate, 100 * l.Reads, l.Keys, l.Value, l.Skew, l.Duration.Seconds(), l.Rounds},
		Notes: []string{},
	}
	note := func(format string, args ...any) { r.Notes = append(r.Notes, fmt.Sprintf(format, args...)) }
	for i, got := range results {
		s := benchServer{
			Name: got.Server, PerSecond: got.PerSecond(), All: latenciesOf(got.Both()), Reads: latenciesOf(got.Reads), Writes: latenciesOf(got.Writes),
			Missed: got.Missed, Errors: got.Errors, Error: got.Error, Unsent: got.Unsent,
		}
		if i > 0 {
			s.Throughput = bench.Ratio(got, results[0], func(r bench.Round) float64 { return r.PerSecond })
			s.P99Ratio = bench.Ratio(got, results[0], func(r bench.Round) float64 { return r.P99 })
		}
		r.Servers = append(r.Servers, s)
		if got.Busy > busy && l.Rate == 0 {
			note("%s: the load generator was %.0f %% busy on %d threads and may be the bottleneck: raise --threads or run it on another machine", got.Server, 100*got.Busy, l.Threads)
		}
		if got.Errors > 0 {
			note("%s returned errors for %d requests; first error: %s", got.Server, got.Errors, got.Error)
		}
		if got.Missed > 0 {
			note("%s: %d reads missed because keys were evicted or expired", got.Server, got.Missed)
		}
		if got.Unsent > s.All.Count/100 { // a few may be due at the very end
			note("%s did not keep up with the rate: %d scheduled requests were never sent. The reported latencies include the time that these requests waited", got.Server, got.Unsent)
		}
	}
	return r
}

func (r *benchReport) writeTable(w io.Writer, look style) error {
	how := "unlimited rate"
	if r.Load.Rate > 0 {
		how = fmt.Sprintf("%.0f requests per second", r.Load.Rate)
	}
	fmt.Fprintf(w, "%d connections, pipeline %d, %s; %.0f %% GET, %d keys, values of %s; %s per server\n\n",
		r.Load.Connections, r.Load.Pipeline, how, r.Load.Reads, r.Load.Keys, size(int64(r.Load.ValueSize)), seconds(r.Load.Seconds))
	t := table(w)
	fmt.Fprintln(t, "SERVER\tREQUESTS/S\tp50 ms\tp90\tp99\tp99.9\tMAX")
	for _, s := range r.Servers {
		fmt.Fprintf(t, "%s\t%.0f%s\n", s.Name, s.PerSecond, s.All.columns())
		if s.Reads.Count > 0 && s.Writes.Count > 0 {
			fmt.Fprintf(t, "  GET\t%s\n  SET\t%s\n", s.Reads.columns(), s.Writes.columns())
		}
	}
	t.Flush()
	for _, s := range r.Servers[1:] {
		fmt.Fprintf(w, "\n%s has %.2f times the throughput of %s, and %.2f times its p99 latency\n", s.Name, s.Throughput, r.Servers[0].Name, s.P99Ratio)
	}
	for _, n := range r.Notes {
		fmt.Fprintf(w, "\n%s %s\n", look.paint(yellow, "note:"), n)
	}
	return nil
}

func (l benchLatencies) columns() (text string) {
	for _, usec := range []float64{l.P50, l.P90, l.P99, l.P999, l.Max} {
		text += fmt.Sprintf("\t%.3f", usec/1e3)
	}
	return text
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
