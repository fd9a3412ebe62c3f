package server

import (
	"runtime"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/alarm"
	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/server/internal/giveway"
	"github.com/cachedserver/cached/server/store"
)

// cron is the node's background work: one goroutine that wakes hz times a
// second. What may take long goes in slices of a millisecond with three of rest
// between them, each made of steps that hold no stripe for long: so that a loop
// finds a free processor and free stripes soon, whatever there is to do.
type cron struct {
	srv    *Server
	paused atomic.Bool   // DEBUG PAUSE-CRON
	spent  atomic.Int64  // ns in steps
	frozen atomic.Bool   // DEBUG SET-ACTIVE-EXPIRE 0: expired entries stay until touched
	wake   chan struct{} // something cannot wait for the next period
	quit   chan struct{}
	done   chan struct{}

	sampled, recorded time.Time // the periods in which that was last done

	compression compressionPacer
	guard       *giveway.Guard

	heapStale atomic.Bool // the Go heap must be measured before the next sample
}

const (
	samplePeriod = 100 * time.Millisecond // of the rates that INFO shows
	slice        = time.Millisecond       // of background steps
	rest         = 3 * time.Millisecond   // until the next, if there is more to do
)

func startCron(srv *Server) *cron {
	c := &cron{srv: srv, wake: make(chan struct{}, 1), quit: make(chan struct{}), done: make(chan struct{})}
	c.guard = giveway.New(guardedNode{srv, srv.cluster.shards}, srv.ks, srv.logger)
	srv.ks.TrackUncollected(c.measureHeapSoon)
	go c.run()
	return c
}

// stop ends the goroutine and waits for it.
func (c *cron) stop() {
	close(c.quit)
	<-c.done
}

// wakeNow has the goroutine look now. Never blocks; any goroutine may call it.
func (c *cron) wakeNow() {
	select {
	case c.wake <- struct{}{}:
	default: // it will look anyway
	}
}

// measureHeapSoon has the Go heap measured before the next sample. Any goroutine may call it.
func (c *cron) measureHeapSoon() {
	if !c.heapStale.Swap(true) {
		c.wakeNow()
	}
}

// period is the time between two looks; hz has Redis's bounds.
func (c *cron) period() time.Duration {
	return time.Second / time.Duration(min(max(c.srv.config.Int("hz"), 1), 500))
}

func (c *cron) run() {
	defer close(c.done)
	defer c.srv.heap.StopPacing()
	c.srv.cpu.Start(c.srv.cpuWork, c.srv.logger)
	defer c.srv.cpu.Stop()
	wait := alarm.UntilNext(c.period())
	for {
		select {
		case <-c.quit:
			return
		case <-c.wake:
		case <-time.After(wait):
		}
		more := !c.paused.Load() && c.work(time.Now())
		short := !c.paused.Load() && c.guard.Run(time.Now())
		if wait = alarm.UntilNext(c.period()); more {
			wait = min(c.period(), rest)
		} else if short {
			wait = min(wait, giveway.Interval)
		}
	}
}

// work does what is due. True: more waits in the keyspace.
func (c *cron) work(now time.Time) (more bool) {
	if c.heapStale.Swap(false) {
		c.srv.heap.Update(c.srv.ks.Memory(), now.Sub(c.srv.started).Milliseconds())
	}
	more = c.steps(now)
	c.srv.ks.Reservations().Wake()
	more = c.compression.run(c.srv) || more || c.srv.ks.Reservations().Pending() > 0
	c.srv.sessions.EvictClients()
	c.srv.outages.Tick()
	c.srv.sessions.CheckIsolation(now)
	c.srv.replicas.Tick(now)
	c.srv.disk.Tick(now)
	c.srv.certs.Tick(now)
	c.srv.encryption.Tick(now)
	if period := now.Truncate(samplePeriod); !period.Equal(c.sampled) {
		c.srv.sample(now.Sub(c.srv.started).Milliseconds())
		c.sampled = period
	}
	if second := now.Truncate(time.Second); !second.Equal(c.recorded) {
		c.srv.mode.tick()
		bufpool.Trim()
		c.srv.samples.symptoms.Observe(c.srv.countSymptom)
		c.srv.followMachine()
		c.srv.ks.ReleaseIdleRuns()
		c.srv.recorder.Record()
		c.recorded = second
	}
	return more
}

// steps does a slice of what waits to be done in the keyspace. True: there is more.
func (c *cron) steps(now time.Time) (more bool) {
	if c.srv.loads() {
		return false // what a log brings back may make expired keys live on
	}
	defer func() { c.spent.Add(int64(time.Since(now))) }()
	follows := c.srv.isReplica()                                    // then the master says what goes
	still := follows || c.frozen.Load() || c.srv.pauses.Active(now) // as in Redis, nothing expires while writes are put off
	tidy := c.srv.log.Maintain
	if follows && c.srv.config.Bool("replica-ignore-maxmemory") {
		tidy = c.srv.engine.Compact
	}
	for end := now.Add(slice); ; runtime.Gosched() { // a loop that has work goes first
		due := !still && c.timed("expire-cycle", c.srv.log.Expire)
		more = c.timed("maintenance", tidy) || due
		if !more || time.Now().After(end) {
			return more
		}
	}
}

// timed does a step, and tells the latency monitor when it took long.
func (c *cron) timed(event string, step func(now int64) bool) (more bool) {
	began := time.Now()
	more = step(c.srv.Now().UnixMilli())
	c.srv.sessions.NoteEvent(event, began)
	return more
}

// expireCycleMs is the time that the background steps took since the start.
func (srv *Server) expireCycleMs() int64 {
	return time.Duration(srv.cron.spent.Load()).Milliseconds()
}

// Background compression rests for a multiple of the time that it has worked. It takes at most a quarter of
// one core while it saves memory, and about 1% while it does not. On incompressible data, a slice is a single step.
const (
	productiveRest   = 3
	unproductiveRest = 90 * slice
	// longestSlice covers the longest value. A slice that seems longer was waiting for a CPU or a lock.
	longestSlice = 4 * slice
)

func (srv *Server) adoptCompression() error {
	mode := store.CompressionOff
	if srv.config.Bool("value-compression") {
		if mode = store.CompressionOn; srv.config.Bool("value-compression-forced") {
			mode = store.CompressionForced
		}
	}
	srv.ks.SetCompression(mode, srv.Now().UnixMilli())
	return nil
}

// compressionPacer keeps background compression within its CPU budget.
type compressionPacer struct {
	restUntil time.Time
	status    store.CompressStatus
}

// run compresses for one slice, unless it is resting. It reports whether it should be called again soon.
func (p *compressionPacer) run(srv *Server) (more bool) {
	if srv.ks.Compression() == store.CompressionOff || srv.loads() {
		return false
	}
	if began := time.Now(); !began.Before(p.restUntil) {
		pause := productiveRest * min(p.work(srv), longestSlice)
		if p.status == store.CompressUnproductive || p.status == store.CompressWasted {
			pause = unproductiveRest
		}
		// A late wake-up shortens the next rest, so that the cron's granularity does not reduce the budget.
		p.restUntil = time.Now().Add(pause - min(began.Sub(p.restUntil), rest))
	}
	return p.status == store.CompressProductive
}

// work runs the steps of one slice and returns their duration. Other goroutines may run between the steps.
func (p *compressionPacer) work(srv *Server) (worked time.Duration) {
	for now := srv.Now().UnixMilli(); ; runtime.Gosched() {
		began := time.Now()
		p.status = srv.ks.CompressStep(now)
		if worked += time.Since(began); p.status == store.CompressIdle || p.status == store.CompressWasted || worked >= slice {
			return worked
		}
	}
}
