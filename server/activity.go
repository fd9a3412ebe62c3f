package server

import (
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/info"
	"github.com/cachedserver/cached/server/stats"
)

// Steps of the two series: two minutes of seconds, an hour of ten seconds.
const (
	secondsKept = 120
	hourStep    = 10 // seconds
	hourPoints  = 3600 / hourStep
)

// recorder keeps what the node does over time. Cron's alone, but for what has a lock.
type recorder struct {
	seconds, hour *activity.Series
	events        activity.Events
	second, ten   counters // where the counters stood at the last point of each series

	commands commandWindow
	prefixes prefixSample
	lookups  clusterLookups

	topology *cluster.Topology // of the last second
	ready    bool
	unserved int // partitions without a leader in the last second
	evicting episode
	full     episode // of writes refused for lack of memory
	refusing episode // of connections refused by maxclients
}

func (r *recorder) open() {
	r.seconds, r.hour = activity.NewSeries(1, secondsKept), activity.NewSeries(hourStep, hourPoints)
}

// counters are the node's counters at a time.
type counters struct {
	at    time.Time
	view  *info.Usage
	errs  uint64
	sent  uint64 // commands that other nodes ran
	calls *stats.Reading

	clusterHits, clusterMisses uint64
}

// record is cron's part, once a second.
func (srv *Server) record() {
	r, now := &srv.activity, &counters{view: srv.usage(), errs: srv.stats.Errors.Total(), calls: srv.Replies()}
	now.at = now.view.Time
	if srv.shards != nil {
		sent, _ := srv.shards.Forwarded()
		now.sent = uint64(sent)
	}
	srv.shareLookups(r.second.view, now.view)
	if r.second.view == nil {
		r.events.Add(srv.started, "this node started, version %s", Version)
	} else {
		now.clusterHits, now.clusterMisses = r.lookups.hits.Load(), r.lookups.misses.Load()
		point := srv.pointSince(&r.second, now)
		r.seconds.Add(now.at.Unix(), &point)
	}
	r.second = *now
	if r.ten.view == nil {
		r.ten = *now
	} else if now.at.Sub(r.ten.at) > hourStep*time.Second-samplePeriod {
		point := srv.pointSince(&r.ten, now)
		r.hour.Add(now.at.Unix(), &point)
		r.ten = *now
		r.commands.turn(srv)
	}
	srv.noteEvents(now)
}

// Replies is what all commands have come to since the start, but for those whose clients ask to
// wait.
func (srv *Server) Replies() *stats.Reading {
	sum := new(stats.Reading)
	for i, c := range srv.table.All() {
		if !c.Is(command.Blocking) {
			srv.stats.Read(i, sum)
		}
	}
	return sum
}

// pointSince is what the node did between two looks.
func (srv *Server) pointSince(was, now *counters) (p activity.Point) {
	seconds := max(now.at.Sub(was.at).Seconds(), 1e-3)
	v, w := now.view, was.view
	rate := func(f activity.Figure, now, was uint64) { p[f] = float32(float64(growth(now, was)) / seconds) }
	calls := *now.calls
	calls.Sub(was.calls)
	p[activity.Commands] = float32(float64(calls.Calls) / seconds)
	rate(activity.Errors, now.errs, was.errs)
	rate(activity.Forwarded, now.sent, was.sent)
	rate(activity.Hits, uint64(v.Keyspace.Hits), uint64(w.Keyspace.Hits))
	rate(activity.Misses, uint64(v.Keyspace.Misses), uint64(w.Keyspace.Misses))
	rate(activity.ClusterHits, now.clusterHits, was.clusterHits)
	rate(activity.ClusterMisses, now.clusterMisses, was.clusterMisses)
	rate(activity.Evicted, uint64(v.Keyspace.Evicted), uint64(w.Keyspace.Evicted))
	rate(activity.Expired, uint64(v.Keyspace.Expired), uint64(w.Keyspace.Expired))
	rate(activity.BytesIn, v.Network.BytesIn, w.Network.BytesIn)
	rate(activity.BytesOut, v.Network.BytesOut, w.Network.BytesOut)
	p[activity.Processors] = float32((v.Process.User + v.Process.System - w.Process.User - w.Process.System).Seconds() / seconds)
	p[activity.Clients], p[activity.Blocked] = float32(v.Network.Connected), float32(srv.blockedClients())
	p[activity.MemoryUsed], p[activity.MemoryResident] = float32(v.Store.Used), float32(v.Process.RSS)
	p[activity.P50] = usecOf(&calls.Times, 50)
	p[activity.P99] = usecOf(&calls.Times, 99)
	p[activity.P999] = usecOf(&calls.Times, 99.9)
	if srv.Node() != nil {
		f := srv.Node().Figures()
		_, unserved := srv.outages.Total(now.at)
		p[activity.Leaderless], p[activity.Lag] = float32(unserved), float32(f.Lag)
	}
	return p
}

func usecOf(h *stats.Histogram, percent float64) float32 {
	return float32(h.Percentile(percent)) / 1000
}

// growth of a counter, which CONFIG RESETSTAT may have set to 0 in between.
func growth(now, was uint64) uint64 {
	if now < was {
		return now
	}
	return now - was
}

// commandWindow is what each command had come to at the last two turns, ten seconds apart:
// a command's figures are those since the older one, so of ten to twenty seconds.
type commandWindow struct {
	mu          sync.Mutex
	older, last commandReadings // guarded by mu
}

type commandReadings struct {
	at time.Time
	of map[int]*stats.Reading // by the command's index; none: never called
}

// turn begins a new step.
func (w *commandWindow) turn(srv *Server) {
	now := srv.readCommands()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.older, w.last = w.last, now
}

// since is the time of the older turn, and what the commands had come to; the start, where
// there was none.
func (w *commandWindow) since(start time.Time) commandReadings {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.older.of == nil {
		return commandReadings{at: start}
	}
	return w.older
}

func (srv *Server) readCommands() commandReadings {
	r := commandReadings{at: time.Now(), of: map[int]*stats.Reading{}}
	for i := range srv.table.All() {
		if srv.stats.Called(i) { // a reading is 4 KB, and most commands are never called
			r.of[i] = new(stats.Reading)
			srv.stats.Read(i, r.of[i])
		}
	}
	return r
}
