package server

import (
	"strings"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/symptom"
	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/internal/cpuwatch"
	"github.com/cachedserver/cached/server/internal/process"
)

// samples are figures that need a look now and then, not only when INFO asks.
type samples struct {
	peakBytes    atomic.Int64 // the largest use of memory seen
	startupBytes int64        // memory in use before the first client

	process  atomic.Pointer[processSample]
	symptoms symptom.Tracker

	warnedOfQueues atomic.Bool
}

type processSample struct {
	usage process.Usage
	taken time.Time
}

// processUsage returns process.Read. Calls within a millisecond share its four system calls.
func (s *samples) processUsage(now time.Time) process.Usage {
	last := s.process.Load()
	if last == nil || now.Sub(last.taken) >= time.Millisecond {
		last = &processSample{process.Read(), now}
		s.process.Store(last)
	}
	return last.usage
}

// The counters whose growth INFO shows per second.
const (
	rateOps    = "ops"
	rateInput  = "input"
	rateOutput = "output"
	rateCycles = "cycles"
	rateBusy   = "busy"
)

// sample is cron's part, ten times a second: nowMs only ever grows.
func (srv *Server) sample(nowMs int64) {
	n, r := srv.net.Stats(), &srv.stats.Rates
	r.Sample(rateOps, nowMs, srv.stats.Calls())
	r.Sample(rateInput, nowMs, n.BytesIn)
	r.Sample(rateOutput, nowMs, n.BytesOut)
	r.Sample(rateCycles, nowMs, n.Cycles)
	r.Sample(rateBusy, nowMs, n.BusyNs)
	mem := srv.ks.Memory()
	srv.samples.peak(mem.Used)
	srv.heap.LimitBinaryPages(srv.o.ReleaseBinaryPages)
	srv.heap.ReleaseAfterLoad(mem.Dataset, nowMs, srv.o.ReleaseBinaryPages)
	srv.heap.Update(mem, nowMs)
	srv.warnOfQueues()
}

// peak remembers the largest use of memory.
func (s *samples) peak(used int64) {
	for {
		old := s.peakBytes.Load()
		if used <= old || s.peakBytes.CompareAndSwap(old, used) {
			return
		}
	}
}

// warnOfQueues says once that lists and streams are stored under a policy that
// may evict any key: who uses them as queues loses work that nobody has seen.
func (srv *Server) warnOfQueues() {
	policy := srv.ks.Policy()
	if !srv.ks.Queues() || srv.ks.MaxMemory() == 0 || !strings.HasPrefix(policy, "allkeys-") || srv.config.Evict() == config.EvictAll {
		return
	}
	if srv.samples.warnedOfQueues.Swap(true) {
		return
	}
	srv.logger.Warn("the eviction policy can evict lists and streams when memory is full. If you use them as queues, limit eviction to the prefixes of cached data "+
		"with the evict setting, or protect the queues with PREFIX SET name POLICY noeviction. If all keys are cached data, set evict to all. See docs/develop/job-queues.md",
		"maxmemory-policy", policy)
}

// countSymptom returns how often a symptom has occurred on this node.
func (srv *Server) countSymptom(name string) (n uint64) {
	switch name {
	case symptom.MaxClients:
		return uint64(srv.net.Stats().Rejected)
	case symptom.EvictedQueues:
		return srv.evictedQueues()
	case symptom.Quota:
		if srv.ks.Bounded() {
			for _, u := range srv.ks.PrefixUses() {
				n += uint64(u.Refused)
			}
		}
		return n
	}
	return srv.stats.Errors.Of(name)
}

// evictedQueues returns the number of evicted keys that may have been queues.
func (srv *Server) evictedQueues() uint64 {
	if srv.config.Evict() == config.EvictAll {
		return 0
	}
	return srv.ks.EvictedQueues()
}

// cpuWork returns the counters from which package cpuwatch detects overload. It takes no stripes.
func (srv *Server) cpuWork() cpuwatch.Work {
	last, turns := srv.recorder.Last(), srv.sessions.Turns()
	return cpuwatch.Work{
		Network: srv.net.Stats(), Loops: srv.net.Loops(), Scripts: srv.scripts.SampleLoad(),
		QueuedForTurns: turns.Waiting, Turns: turns.Granted,
		Commands: float64(last[activity.Commands]),
		P50:      time.Duration(last[activity.P50]) * time.Microsecond,
	}
}
