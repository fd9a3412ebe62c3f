package bench

import (
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Latencies counts how long requests took, to three digits.
type Latencies struct{ h *hdrhistogram.Histogram }

// maxLatency is what longer ones count as.
const maxLatency = 10 * time.Minute

func newLatencies() Latencies {
	return Latencies{hdrhistogram.New(1, maxLatency.Nanoseconds(), 3)}
}

func (l Latencies) add(d time.Duration, n int) {
	_ = l.h.RecordValues(int64(min(max(d, 1), maxLatency)), int64(n)) // it is in range
}

func (l Latencies) merge(from Latencies) { l.h.Merge(from.h) }

// Count is the number of requests.
func (l Latencies) Count() int64 { return l.h.TotalCount() }

// Percentile is what that many percent of the requests took at most.
func (l Latencies) Percentile(p float64) time.Duration {
	return time.Duration(l.h.ValueAtPercentile(p))
}

// Max is the longest.
func (l Latencies) Max() time.Duration { return time.Duration(l.h.Max()) }

// Both are reads and writes together.
func (r *Result) Both() Latencies {
	both := newLatencies()
	both.merge(r.Reads)
	both.merge(r.Writes)
	return both
}

// tally is what one thread or connection has measured.
type tally struct {
	reads, writes Latencies
	missed        int64
	errors        int64
	err           string
	unsent        int64
}

func newTally() tally { return tally{reads: newLatencies(), writes: newLatencies()} }

func (t *tally) addTo(r *Result) {
	r.Reads.merge(t.reads)
	r.Writes.merge(t.writes)
	r.Missed += t.missed
	r.Errors += t.errors
	r.Unsent += t.unsent
	if r.Error == "" {
		r.Error = t.err
	}
}
