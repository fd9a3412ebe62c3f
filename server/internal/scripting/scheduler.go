// Package scripting schedules Lua scripts, and serves the SCRIPT and FUNCTION commands.
//
// A short script runs on its client's event loop and needs no scheduling. Any other script may hold
// stripes for a long time, so it runs on a worker, and no loop may lock those stripes until it ends.
// The loop therefore reserves the stripes before it hands the script over. [Scheduler.Admit] suspends
// the clients whose commands may need a reserved stripe, and answers BUSY once a script has run for
// busy-reply-threshold. Other commands continue.
//
// Package script is the interpreter. Package server dispatches EVAL, FCALL and the commands that
// a script calls.
package scripting

import (
	"bytes"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admit"
	"github.com/cachedserver/cached/server/internal/membership"
	"github.com/cachedserver/cached/server/script"
	"github.com/cachedserver/cached/server/store"
)

const (
	// maxWorkers limits the scripts that are running or waiting for each other's stripes.
	maxWorkers = 64
	// maxOrderedWorkers limits the scripts and transactions that are waiting for a partition's log.
	maxOrderedWorkers = 1024
	// defaultGrace is the initial value of Scheduler.Grace.
	defaultGrace = 5 * time.Second
)

// Options are the dependencies of a Scheduler.
type Options struct {
	Interpreter *script.Interpreter
	Config      *config.Config
	Engine      *engine.Engine
	Member      *membership.Membership
	Clustered   bool      // scripts may run on other nodes, and an aborted script is rolled back
	Started     time.Time // the zero point of Clock
}

// Scheduler tracks the scripts that run on workers, and the clients that wait for them.
type Scheduler struct {
	*script.Interpreter

	// Grace is how long Close lets a script that has written continue on a standalone node.
	Grace time.Duration

	o       Options
	ks      *store.Keyspace
	workers *engine.Workers
	ordered *engine.Workers
	clock   func() time.Duration

	active       atomic.Int32 // reservations; counted before a script locks any stripe
	reserved     stripeCounts
	queued       atomic.Int32 // clients that are suspended until all scripts have ended
	busy         atomic.Bool  // a script has exceeded busy-reply-threshold
	unrestricted atomic.Bool
	torn         atomic.Bool

	mu           sync.Mutex // guards the fields below
	running      map[*Execution]struct{}
	barrier      admit.Barrier // opens whenever a waiting client may be able to continue
	mostWoken    int           // the peak length of barrier since the last SampleLoad
	closed       bool          // scripts that still begin, for other nodes, are stopped immediately
	spareWriters bool          // after Close, scripts that may have written continue

	totals runTotals
}

// Execution is one run of a script on a worker.
type Execution struct {
	Run           *script.Run
	Function      bool
	InTransaction bool     // earlier commands of the transaction may have written
	Name          string   // of the function
	Args          [][]byte // of the calling command

	started atomic.Bool
	began   time.Time
	alarm   *time.Timer
}

// MarkStarted records that the script is executing on this node. Until then it is waiting, or
// another node of the cluster is running it.
func (r *Execution) MarkStarted() { r.started.Store(true) }

// MarkFinished records that the script only waits for its commit, so that SCRIPT KILL ignores it.
func (r *Execution) MarkFinished() { r.started.Store(false) }

// New returns a Scheduler with no running scripts.
func New(o Options) *Scheduler {
	s := &Scheduler{
		Interpreter: o.Interpreter, Grace: defaultGrace, o: o, ks: o.Engine.Keyspace(),
		workers: engine.NewWorkers(maxWorkers), ordered: engine.NewWorkers(maxOrderedWorkers),
		clock:   func() time.Duration { return time.Since(o.Started) },
		running: map[*Execution]struct{}{},
	}
	s.reserved.stripes = make([]atomic.Int32, s.ks.Stripes())
	return s
}

// Active reports whether any script has a reservation. Every command calls it, so it must stay inlinable.
func (s *Scheduler) Active() bool { return s.active.Load() != 0 }

// Reservations returns the number of commands that have reserved stripes.
func (s *Scheduler) Reservations() int { return int(s.active.Load()) }

// Workers returns the pool that runs scripts.
func (s *Scheduler) Workers() *engine.Workers { return s.workers }

// OrderedWorkers returns the pool for scripts and transactions that wait for a partition's log.
func (s *Scheduler) OrderedWorkers() *engine.Workers { return s.ordered }

// Clock returns the clock that scripts read.
func (s *Scheduler) Clock() func() time.Duration { return s.clock }

// Unrestricted reports whether scripts may call the extra commands that tests need.
func (s *Scheduler) Unrestricted() bool { return s.unrestricted.Load() }

// SetUnrestricted implements DEBUG SET-DISABLE-DENY-SCRIPTS.
func (s *Scheduler) SetUnrestricted(on bool) { s.unrestricted.Store(on) }

// Torn reports whether an aborted script left partial writes in the keyspace.
func (s *Scheduler) Torn() bool { return s.torn.Load() }

// MarkTorn records that a script was aborted and its writes cannot be rolled back.
func (s *Scheduler) MarkTorn() { s.torn.Store(true) }

// BusyThreshold returns how long a script may run before other clients receive BUSY. Zero means no limit.
func BusyThreshold(cfg *config.Config) time.Duration {
	return cfg.Duration("busy-reply-threshold", time.Millisecond)
}

// Deadline returns the value of script.Limits.Until for an application's request that starts now. It leaves a tenth
// of busy-reply-threshold for the rollback, so that the waiting clients get no BUSY.
func (s *Scheduler) Deadline() time.Duration {
	threshold := BusyThreshold(s.o.Config)
	if threshold == 0 {
		return 0
	}
	return s.clock() + threshold - threshold/10
}

// Begin registers a script that is about to run on a worker. The caller must call End.
func (s *Scheduler) Begin(r *Execution) {
	threshold := BusyThreshold(s.o.Config)
	r.began = time.Now()
	if threshold > 0 {
		r.alarm = time.AfterFunc(threshold, s.markBusy)
	}
	s.mu.Lock()
	s.running[r] = struct{}{}
	if s.closed {
		s.stop(r)
	}
	s.mu.Unlock()
}

// End unregisters a script.
func (s *Scheduler) End(r *Execution) {
	if r.alarm != nil {
		r.alarm.Stop()
	}
	s.mu.Lock()
	delete(s.running, r)
	if len(s.running) == 0 {
		s.busy.Store(false)
	}
	s.mu.Unlock()
}

func (s *Scheduler) markBusy() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.running) > 0 {
		s.busy.Store(true)
		s.wakeLocked()
	}
}

// busyError returns the reply for commands that a long script holds up.
func (s *Scheduler) busyError() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for r := range s.running {
		if r.Function {
			return ErrBusyFunction
		}
	}
	return protocol.ErrBusy
}

// runningFunction describes a function that is running, or returns nil. It copies the arguments, because their
// buffers are reused after End.
func (s *Scheduler) runningFunction() *Execution {
	s.mu.Lock()
	defer s.mu.Unlock()
	for r := range s.running {
		if r.Function {
			args := make([][]byte, len(r.Args))
			for i, arg := range r.Args {
				args[i] = bytes.Clone(arg)
			}
			return &Execution{Function: true, Name: r.Name, Args: args, began: r.began}
		}
	}
	return nil
}

// Wrote reports whether a running script has written.
func (s *Scheduler) Wrote() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for r := range s.running {
		if r.Run.Wrote() {
			return true
		}
	}
	return false
}

// Close stops all scripts and waits for the workers. A cluster node aborts them immediately, because
// it rolls their writes back. A standalone node cannot, so a script that has written gets Grace to finish.
func (s *Scheduler) Close() {
	s.stopAll(!s.o.Clustered)
	if !s.o.Clustered {
		timeout := time.AfterFunc(s.Grace, func() { s.stopAll(false) })
		defer timeout.Stop()
	}
	s.workers.Wait()
	s.ordered.Wait()
}

// stopAll stops the running scripts and any that begin later, optionally except those that may have written.
func (s *Scheduler) stopAll(spareWriters bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed, s.spareWriters = true, spareWriters
	for r := range s.running {
		s.stop(r)
	}
}

// stop stops one script as stopAll requested. The caller holds mu.
func (s *Scheduler) stop(r *Execution) {
	switch {
	case !s.spareWriters:
		r.Run.Abort()
	case !r.InTransaction:
		r.Run.Kill() // has no effect if the script has written
	}
}
