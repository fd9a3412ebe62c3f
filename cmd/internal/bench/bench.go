// Package bench measures how fast servers that speak the Redis protocol answer.
//
// A run fills keys of its own, sends GET and SET for them, and deletes them. In a closed loop
// each connection sends as soon as it has its replies, which finds the highest throughput. In
// an open loop requests are due at a fixed rate, whatever the server does, and a latency counts
// from the time a request was due: a server that stalls is charged for all that had to wait.
//
// Several servers take turns in short rounds, so that whatever else the machine does hits all
// of them, and are compared round by round.
//
// The caller supplies authenticated connections, and package loadgen sends the requests.
package bench

import (
	"context"
	"errors"
	"fmt"
	"net"
	"runtime"
	"slices"
	"time"

	"github.com/cachedserver/cached/internal/errtext"
)

// Load is what is sent.
type Load struct {
	Conns    int     // to each server
	Depth    int     // requests that a connection sends at a time
	Threads  int     // that send
	Rate     float64 // requests a second; 0: a closed loop
	Reads    float64 // share of requests that are GET, from 0 to 1
	Keys     int
	Value    int           // bytes
	Skew     float64       // of the keys, as a Zipf distribution's exponent; 0: all alike
	Duration time.Duration // of all rounds of a server together
	Rounds   int
	Warmup   time.Duration // at the beginning of each round, which does not count
	Prefix   string        // all keys begin with it
	CPUs     []int         // where the threads run; nil: anywhere

	Progress func(Progress) // nil: nobody asks
}

// Progress is what is being done.
type Progress struct {
	Server string
	What   string // "filling", "measuring", "deleting"
	Done   float64
}

// Check names what is wrong with a load.
func (l *Load) Check() error {
	switch {
	case l.Conns < 1:
		return fmt.Errorf("--connections must be at least 1, got %d", l.Conns)
	case l.Depth < 1:
		return fmt.Errorf("--pipeline must be at least 1, got %d", l.Depth)
	case l.Threads < 1:
		return fmt.Errorf("--threads must not be negative, got %d", l.Threads)
	case l.Keys < 1:
		return fmt.Errorf("--keys must be at least 1, got %d", l.Keys)
	case l.Rounds < 1:
		return fmt.Errorf("--rounds must not be negative, got %d", l.Rounds)
	case l.Keys > maxKeys:
		return fmt.Errorf("--keys must be at most %d", maxKeys)
	case l.Value < 1 || l.Value > 64<<20:
		return errors.New("--value-size must be between 1 byte and 64 MiB")
	case l.Reads < 0 || l.Reads > 1:
		return errors.New("--reads must be a percentage between 0 and 100")
	case l.Rate < 0:
		return errors.New("--rate must not be negative")
	case l.Skew < 0 || l.Skew == 1:
		return errors.New("--skew must be at least 0 and must not be exactly 1; try 0.99")
	case l.Duration/time.Duration(l.Rounds) < 50*time.Millisecond:
		return errors.New("each round must last at least 50ms; raise --duration or lower --rounds")
	}
	return nil
}

// Server is one that is measured.
type Server struct {
	Name string
	Dial func() (net.Conn, error) // authenticated, with nothing unread
}

// Result is what came of a server.
type Result struct {
	Server  string
	Rounds  []Round
	Reads   Latencies
	Writes  Latencies
	Missed  int64         // reads that found no value, as after an eviction
	Errors  int64         // error replies
	Error   string        // the first one
	Unsent  int64         // were due, and no connection was free until the end
	Busy    float64       // share of its threads' time that the sender itself was at work; 0: unknown
	Elapsed time.Duration // of all rounds, without warm-ups
}

// Round is one turn of a server.
type Round struct{ PerSecond, P99 float64 } // P99 in microseconds

// PerSecond is the throughput over all rounds.
func (r *Result) PerSecond() float64 {
	return float64(r.Reads.Count()+r.Writes.Count()-r.Unsent) / max(r.Elapsed.Seconds(), 1e-9)
}

// Ratio compares the throughput of two servers, or their 99th percentiles, by the median of
// the rounds' ratios: what both suffered from cancels out.
func Ratio(a, b *Result, of func(Round) float64) float64 {
	var all []float64
	for i := range min(len(a.Rounds), len(b.Rounds)) {
		if under := of(b.Rounds[i]); under > 0 {
			all = append(all, of(a.Rounds[i])/under)
		}
	}
	if len(all) == 0 {
		return 0
	}
	slices.Sort(all)
	return (all[len(all)/2] + all[(len(all)-1)/2]) / 2
}

// Run measures the servers in turn. When ctx ends it returns what it has. The keys are deleted in any
// case; an error tells if that failed.
func Run(ctx context.Context, l Load, servers []Server) (results []*Result, err error) {
	if err := l.Check(); err != nil {
		return nil, err
	}
	for _, s := range servers {
		results = append(results, &Result{Server: s.Name, Reads: newLatencies(), Writes: newLatencies()})
		defer func() { err = errtext.Join(err, l.clean(s)) }()
		if err := l.fill(ctx, s); err != nil {
			return nil, err
		}
	}
	picks := newPicks(l.Keys, l.Skew)
	for round := range l.Rounds {
		for i := range servers {
			if round%2 == 1 { // who is first may have it harder
				i = len(servers) - 1 - i
			}
			if ctx.Err() != nil {
				return results, nil
			}
			l.tell(servers[i], "measuring", float64(round)/float64(l.Rounds))
			if err := l.round(ctx, servers[i], picks, results[i]); err != nil {
				return results, fmt.Errorf("the benchmark against %s failed: %w", servers[i].Name, err)
			}
		}
	}
	return results, nil
}

func (l *Load) tell(s Server, what string, done float64) {
	if l.Progress != nil {
		l.Progress(Progress{s.Name, what, done})
	}
}

// DefaultThreads leaves half of the machine to the server.
func DefaultThreads() int { return max(1, runtime.NumCPU()/2) }
