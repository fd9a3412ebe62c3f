// Package cpuwatch detects that a node is short of CPU, and finds the source.
//
// High CPU usage alone is not overload, and neither is high latency. An interval counts only if a
// CPU-bound resource was saturated and work waited for it (load.go). The node reports overload after
// several such intervals (verdict.go). The result is for operators, and no decision of the node depends on it.
package cpuwatch

import (
	"log/slog"
	"runtime"
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster/alarm"
	"github.com/cachedserver/cached/cluster/overload"
	"github.com/cachedserver/cached/internal/handshake"
	"github.com/cachedserver/cached/server/internal/process"
	"github.com/cachedserver/cached/server/internal/scripting"
	"github.com/cachedserver/cached/server/network"
)

const (
	interval = time.Second
	// timerPeriod coincides with the node's other timers, so it causes no wakeups.
	timerPeriod = 2 * alarm.Tick
	// quotaLifetime is how long the CPU quota is cached. It can change while the process runs.
	quotaLifetime = 30 * time.Second
)

// Work is the node's account of its own work.
type Work struct {
	Network network.Stats
	Loops   int
	Scripts scripting.Load

	QueuedForTurns int   // sessions that the throttle holds back
	Turns          int64 // total granted to such sessions

	// These fields cover the last second.
	Commands float64
	P50      time.Duration
}

// Watcher observes a node on its own goroutine, because the node's other periodic work waits for key locks.
// The zero value reports no overload. Its methods are safe for concurrent use.
type Watcher struct {
	quit    chan struct{}
	running sync.WaitGroup

	mu      sync.Mutex
	verdict verdict // guarded by mu
}

// Start begins to observe the node. The function work must not block.
func (w *Watcher) Start(work func() Work, log *slog.Logger) {
	w.quit = make(chan struct{})
	w.running.Go(func() {
		last := read(work)
		last.quota, last.quotaAt = process.Quota(), last.at
		for {
			delay, ok := w.sleep()
			if !ok {
				return
			}
			now := read(work)
			w.record(now.since(last, delay), log)
			last = now
		}
	})
}

// Stop ends the goroutine that Start began, and waits for it.
func (w *Watcher) Stop() {
	close(w.quit)
	w.running.Wait()
}

// Overload returns the source of a sustained overload, or None.
func (w *Watcher) Overload() overload.Source {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.verdict.reported
}

// Shortage returns the source of a current lack of CPU, however brief, or None.
func (w *Watcher) Shortage() overload.Source {
	w.mu.Lock()
	defer w.mu.Unlock()
	if n := len(w.verdict.recent); n > 0 {
		return w.verdict.recent[n-1]
	}
	return overload.None
}

// sleep waits for one interval, and returns the mean delay of its timers. It returns false after Stop.
func (w *Watcher) sleep() (delay time.Duration, ok bool) {
	timers := 0
	for start := time.Now(); timers == 0 || time.Since(start) < interval-timerPeriod/2; timers++ {
		began, wait := time.Now(), alarm.UntilNext(timerPeriod)
		select {
		case <-w.quit:
			return 0, false
		case <-time.After(wait):
			delay += time.Since(began) - wait
		}
	}
	return delay / time.Duration(timers), true
}

func (w *Watcher) record(l *load, log *slog.Logger) {
	w.mu.Lock()
	was := w.verdict.reported
	w.verdict.add(l.source())
	is := w.verdict.reported
	w.mu.Unlock()
	switch is {
	case was:
	case overload.None:
		log.Info("this node is no longer overloaded")
	default:
		log.Warn(is.Describe("this node"), "cpu_percent", int(100*l.used), "cores", l.cores, "remedy", is.Remedy())
	}
}

// reading holds the totals at the end of an interval.
type reading struct {
	Work
	at           time.Time
	handshakes   handshake.Stats
	used, denied time.Duration // denied is 0 if it was not read
	quota        float64
	quotaAt      time.Time
}

func read(work func() Work) *reading {
	u := process.Read()
	return &reading{Work: work(), at: time.Now(), handshakes: handshake.ReadStats(), used: u.User + u.System}
}

// since returns the load between two readings. It adds the statistics from /proc to r only when it needs them.
func (r *reading) since(old *reading, timerDelay time.Duration) *load {
	seconds, h, oldH := r.at.Sub(old.at).Seconds(), r.handshakes, old.handshakes
	share := func(d time.Duration) float64 { return max(d, 0).Seconds() / seconds }
	l := &load{
		cores: float64(runtime.GOMAXPROCS(0)), used: share(r.used - old.used), timerDelay: timerDelay,
		inLoops: share(time.Duration(r.Network.BusyNs - old.Network.BusyNs)), inScripts: share(r.Scripts.Time - old.Scripts.Time), inHandshakes: share(h.Busy - oldH.Busy),
		loops: float64(r.Loops), clients: float64(r.Network.Connected), reads: float64(r.Network.Reads-old.Network.Reads) / seconds,
		commands: r.Commands, median: r.P50,
		turns: float64(r.Turns-old.Turns) / seconds, queuedForTurns: float64(r.QueuedForTurns+old.QueuedForTurns) / 2,
		scripts: float64(r.Scripts.Runs-old.Scripts.Runs) / seconds, queuedForScripts: float64(r.Scripts.Waiting),
		handshakes:       float64(h.Completed+h.Failed-oldH.Completed-oldH.Failed) / seconds,
		queuedHandshakes: max(float64(min(h.Waiting, oldH.Waiting)), share(h.Waited-oldH.Waited)),
	}
	if l.mayWait() {
		if r.denied = process.RunQueueWait(); old.denied > 0 {
			l.denied = share(r.denied - old.denied)
		}
	}
	if r.quota, r.quotaAt = old.quota, old.quotaAt; r.at.Sub(r.quotaAt) >= quotaLifetime {
		r.quota, r.quotaAt = process.Quota(), r.at
	}
	if l.quota = r.quota; l.quota > 0 {
		l.cores = min(l.cores, l.quota)
	}
	return l
}
