// Package activity keeps what a node does, for people who watch it: figures of each
// second of the last two minutes and of each ten seconds of the last hour, events such as a
// change of leaders, and the JSON form of both, which NODE ACTIVITY, NODE HISTORY and the
// http port answer with.
//
// The server takes a [Point] now and then and gives it to a [Series]; a reader gets copies.
// Everything has a fixed size: an hour of a node takes 48 KB. The server decides where the
// figures come from, and which users may see them.
//
// All that people see of a node is put together in one place, for NODE ACTIVITY, the console and
// command line tools. Once a second cron reads the counters; two minutes of seconds and an hour of
// ten seconds take 48 KB. Events are the differences between two such looks, so what comes and
// goes within a second is told only where a counter keeps it (outages). Price: 0.2 ms a second.
//
// Keys, arguments and clients are shown to users who may run the commands that show them (HOTKEYS,
// SLOWLOG GET, CLIENT LIST). A request to the http port without a name has the rights of a client
// that has just connected to port: those of the default user, if that needs no password. It must
// also come from this machine, without a proxy, and with an address or localhost as its host,
// since foreign pages can make browsers send requests (DNS rebinding). Others see rates and
// figures, and may log in. Price: a proxy on this machine that adds no header opens keys to its
// clients.
package activity

import "sync"

// Point is the figures of one step, by Figure.
type Point [figures]float32

// Figure is one of those that are kept over time.
type Figure int

// The figures. Those of calls and of traffic are per second.
const (
	Commands Figure = iota
	Errors
	Hits
	Misses
	Evicted
	Expired
	BytesIn
	BytesOut
	Processors     // that the process kept busy
	Clients        // connected
	Blocked        // clients that wait
	MemoryUsed     // what maxmemory bounds
	MemoryResident // of the process
	P50            // microseconds until the reply; 0 where nothing was called
	P99
	P999
	Forwarded   // commands that other nodes ran for clients here
	Leaderless  // partitions without a leader, as far as the node knows
	Lag         // entries that the copy lacks that is furthest behind a leader here
	ClusterHits // of all nodes together
	ClusterMisses
	LeaderEvicted // in the partitions that the node leads, so that a sum over nodes counts each key once
	LeaderExpired
	figures
)

// names are the figures' in JSON.
var names = [figures]string{
	"commands_per_second", "errors_per_second", "hits_per_second", "misses_per_second",
	"evicted_per_second", "expired_per_second", "bytes_in_per_second", "bytes_out_per_second",
	"processors", "clients", "blocked_clients", "memory_used", "memory_resident",
	"p50_usec", "p99_usec", "p999_usec", "forwarded_per_second", "partitions_leaderless", "lag_entries",
	"cluster_hits_per_second", "cluster_misses_per_second", "leader_evicted_per_second", "leader_expired_per_second",
}

// Named is the point as JSON has it.
func (p *Point) Named() map[string]float32 {
	m := make(map[string]float32, figures)
	for f, v := range p {
		m[names[f]] = v
	}
	return m
}

// Series is the last points of one step, in a ring. Any goroutine may use it.
type Series struct {
	step  int // seconds
	mu    sync.Mutex
	ring  []Point // guarded by mu
	times []int64 // guarded by mu; unix seconds, of each step's end
	next  int     // guarded by mu; where the next point goes
	n     int     // guarded by mu; points held
}

// NewSeries makes a series that holds the last points; step is the seconds from one to the next.
func NewSeries(step, points int) *Series {
	return &Series{step: step, ring: make([]Point, points), times: make([]int64, points)}
}

// Add keeps a point, whose step ended at a time in unix seconds.
func (s *Series) Add(at int64, p *Point) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ring[s.next], s.times[s.next] = *p, at
	s.next = (s.next + 1) % len(s.ring)
	s.n = min(s.n+1, len(s.ring))
}

// Last is the newest point; zero where there is none.
func (s *Series) Last() (p Point) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.n > 0 {
		p = s.ring[(s.next+len(s.ring)-1)%len(s.ring)]
	}
	return p
}

// MeanSince returns the mean of the points that are newer than a time in Unix seconds.
func (s *Series) MeanSince(since int64) (mean Point) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var n float32
	for i, at := range s.times[:s.n] {
		if at <= since {
			continue
		}
		n++
		for f, v := range s.ring[i] {
			mean[f] += v
		}
	}
	for f := range mean {
		mean[f] /= max(n, 1)
	}
	return mean
}

// Columns are the points of a series in JSON: a list a figure, the oldest first, as long as
// the list of times. Steps are missing where the process did not run.
type Columns struct {
	Step    int                  `json:"step_seconds"`
	Time    []int64              `json:"time"` // unix seconds
	Figures map[string][]float32 `json:"figures"`
}

// Columns copies what is held.
func (s *Series) Columns() Columns {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := Columns{Step: s.step, Time: make([]int64, s.n), Figures: make(map[string][]float32, figures)}
	first := s.next - s.n + len(s.ring)
	for i := range c.Time {
		c.Time[i] = s.times[(first+i)%len(s.ring)]
	}
	for f, name := range names {
		column := make([]float32, s.n)
		for i := range column {
			column[i] = s.ring[(first+i)%len(s.ring)][f]
		}
		c.Figures[name] = column
	}
	return c
}
