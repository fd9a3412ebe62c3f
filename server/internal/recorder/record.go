package recorder

import (
	"time"

	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/info"
	"github.com/cachedserver/cached/server/stats"
)

// The two series cover two minutes in steps of a second, and an hour in steps of ten seconds.
const (
	secondsKept = 120
	hourStep    = 10 // seconds
	hourPoints  = 3600 / hourStep
)

// tickTolerance is how much earlier than its step a call of Record may arrive and still add a point.
const tickTolerance = 100 * time.Millisecond

// counters is one reading of the node's counters.
type counters struct {
	at    time.Time
	usage *info.Usage
	errs  uint64
	sent  uint64 // commands forwarded to other nodes
	calls *stats.Reading

	clusterHits, clusterMisses uint64
	led                        ledRemovals
}

// Record adds a point to the series and detects events. One goroutine must call it once per second.
func (r *Recorder) Record() {
	now := &counters{usage: r.o.Node.Usage(), errs: r.o.Stats.Errors.Total(), calls: r.Replies()}
	now.at = now.usage.Time
	if r.o.Shards != nil {
		sent, _ := r.o.Shards.Forwarded()
		now.sent = uint64(sent)
	}
	r.countRemovals(&r.second, now)
	r.shareLookups(r.second.usage, now.usage)
	if r.second.usage == nil {
		r.events.Add(r.o.Started, "this node started, version %s", r.o.Version)
	} else {
		now.clusterHits, now.clusterMisses = r.lookups.hits.Load(), r.lookups.misses.Load()
		point := r.pointSince(&r.second, now)
		r.seconds.Add(now.at.Unix(), &point)
	}
	r.noteEvents(&r.second, now)
	r.second = *now
	if r.o.OnStep != nil && now.at.Sub(r.ten.at) > hourStep*time.Second-tickTolerance {
		r.o.OnStep()
	}
	if r.ten.usage == nil {
		r.ten = *now
	} else if now.at.Sub(r.ten.at) > hourStep*time.Second-tickTolerance {
		point := r.pointSince(&r.ten, now)
		r.hour.Add(now.at.Unix(), &point)
		r.ten = *now
		r.commands.turn(r)
	}
	r.shareEvents()
	r.file.saveIfDue(&r.events, now.at)
}

// Replies returns the total statistics of all commands except the blocking ones.
func (r *Recorder) Replies() *stats.Reading {
	sum := new(stats.Reading)
	for i, c := range r.o.Table.All() {
		if !c.Is(command.Blocking) {
			r.o.Stats.Read(i, sum)
		}
	}
	return sum
}

// pointSince returns the rates between two readings.
func (r *Recorder) pointSince(was, now *counters) (p activity.Point) {
	seconds := max(now.at.Sub(was.at).Seconds(), 1e-3)
	v, w := now.usage, was.usage
	rate := func(f activity.Figure, now, was uint64) { p[f] = float32(float64(growth(now, was)) / seconds) }
	calls := *now.calls
	calls.Sub(was.calls)
	p[activity.Commands] = float32(float64(calls.Calls) / seconds)
	rate(activity.Errors, now.errs, was.errs)
	rate(activity.Forwarded, now.sent, was.sent)
	rate(activity.Hits, uint64(v.Keyspace.EvictableHits), uint64(w.Keyspace.EvictableHits))
	rate(activity.Misses, uint64(v.Keyspace.EvictableMisses), uint64(w.Keyspace.EvictableMisses))
	rate(activity.ClusterHits, now.clusterHits, was.clusterHits)
	rate(activity.ClusterMisses, now.clusterMisses, was.clusterMisses)
	rate(activity.Evicted, uint64(v.Keyspace.Evicted), uint64(w.Keyspace.Evicted))
	rate(activity.Expired, uint64(v.Keyspace.Expired), uint64(w.Keyspace.Expired))
	rate(activity.LeaderEvicted, now.led.evicted, was.led.evicted)
	rate(activity.LeaderExpired, now.led.expired, was.led.expired)
	rate(activity.BytesIn, v.Network.BytesIn, w.Network.BytesIn)
	rate(activity.BytesOut, v.Network.BytesOut, w.Network.BytesOut)
	p[activity.Processors] = float32((v.Process.User + v.Process.System - w.Process.User - w.Process.System).Seconds() / seconds)
	p[activity.Clients], p[activity.Blocked] = float32(v.Network.Connected), float32(r.o.Node.BlockedClients())
	p[activity.MemoryUsed], p[activity.MemoryResident] = float32(v.Store.Used), float32(v.Process.RSS)
	p[activity.P50] = usecOf(&calls.Times, 50)
	p[activity.P99] = usecOf(&calls.Times, 99)
	p[activity.P999] = usecOf(&calls.Times, 99.9)
	if r.o.Member.Node() != nil {
		f := r.o.Member.Node().Figures()
		_, unserved := r.o.Outages.Total(now.at)
		p[activity.Leaderless], p[activity.Lag] = float32(unserved), float32(f.Lag)
	}
	return p
}

func usecOf(h *stats.Histogram, percent float64) float32 {
	return float32(h.Percentile(percent)) / 1000
}

// growth returns the increase of a counter, which CONFIG RESETSTAT may have reset in between.
func growth(now, was uint64) uint64 {
	if now < was {
		return now
	}
	return now - was
}
