package server

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/script"
)

// scripting is the node's scripts: those it knows and those that run.
//
// A script that ends soon runs where its client is served. Any other may take long while
// it holds stripes, so it runs on a worker, and until it ends no loop takes one of those
// stripes: commands that may need one are put off, with their sessions suspended, and
// answered BUSY once it has run for busy-reply-threshold. Others are served all the time.
type scripting struct {
	*script.Interpreter
	workers   *engine.Workers
	ordered   *engine.Workers // of a cluster: see batchWorkers
	clustered bool            // others run scripts, too
	hosts     sync.Pool       // of *scriptHost
	clock     func() time.Duration

	active atomic.Int32     // scripts on workers, from before they take a stripe
	locks  scriptLockCounts // what they may hold
	queued atomic.Int32     // sessions that are suspended until all scripts have ended
	late   atomic.Bool      // one of them has run for too long
	opened atomic.Bool      // by DEBUG SET-DISABLE-DENY-SCRIPTS, to more commands

	mu        sync.Mutex
	runs      map[*running]struct{} // guarded by mu; what active counts, and has begun
	closed    bool                  // guarded by mu; what begins yet, for another node, ends at once
	patient   bool                  // guarded by mu; see endRuns
	grace     time.Duration         // see closeScripting
	torn      atomic.Bool           // a script was ended that had written, and nothing takes that back
	suspended map[*session]bool     // guarded by mu; true: until all scripts have ended
}

// running is a script on a worker.
type running struct {
	run      *script.Run
	function bool
	within   bool        // a transaction, which may have written before
	here     atomic.Bool // it has begun; until then it waits, or another node of the cluster runs it
	name     string      // of the function
	args     [][]byte    // the call
	began    time.Time
	alarm    *time.Timer
}

const (
	// scriptWorkers bounds the scripts that run, or wait for each other's stripes.
	scriptWorkers = 64
	// orderedWorkers bounds the scripts and transactions that wait for their partitions' logs.
	orderedWorkers = 1024
	// patience is how long a loop waits for a script before it suspends the session
	// that needs it to end: most are over by then.
	patience = 50 * time.Microsecond
	// idleStates is how many Lua states are kept.
	idleStates = 8
	// scriptGrace is how long a script that has written may go on when the node closes.
	scriptGrace = 5 * time.Second
)

func (srv *Server) openScripting() {
	srv.scripts.Interpreter = script.New(srv.table, Version, idleStates)
	srv.scripts.workers = engine.NewWorkers(scriptWorkers)
	srv.scripts.ordered = engine.NewWorkers(orderedWorkers)
	srv.scripts.hosts.New = newHost
	srv.scripts.clock = func() time.Duration { return time.Since(srv.started) }
	srv.scripts.runs = map[*running]struct{}{}
	srv.scripts.clustered = srv.clustered()
	srv.scripts.grace = scriptGrace
	srv.scripts.locks.stripes = make([]atomic.Int32, srv.ks.Stripes())
}

// closeScripting ends what runs. In a cluster it may at any time, since what a script has
// written counts for nothing then. On a node that is alone nothing takes it back: a script
// that has written gets some time to end. If it does not, its writes are kept out of the
// log, and the last snapshot stays as it is.
func (srv *Server) closeScripting() {
	sc := &srv.scripts
	alone := srv.shards == nil
	sc.endRuns(alone)
	if alone {
		over := time.AfterFunc(sc.grace, func() { sc.endRuns(false) })
		defer over.Stop()
	}
	sc.workers.Wait()
	sc.ordered.Wait()
}

// endRuns ends the scripts that run and those that begin yet; patiently: but for those
// that may have written.
func (sc *scripting) endRuns(patiently bool) {
	sc.mu.Lock()
	defer sc.mu.Unlock()
	sc.closed, sc.patient = true, patiently
	for r := range sc.runs {
		sc.stop(r)
	}
}

// stop ends a script as endRuns has said. Called with mu held.
func (sc *scripting) stop(r *running) {
	switch {
	case !sc.patient:
		r.run.Abort()
	case !r.within:
		r.run.Kill() // it goes on if it has written
	}
}

// needsStripe tells whether a command may look at the keyspace.
func needsStripe(cmd *command.Command) bool {
	if cmd.Is(command.AllowBusy) {
		return cmd.Group == "transactions" && cmd.HasKeys() // WATCH
	}
	return cmd.Group != "connection" && cmd.Group != "pubsub"
}

// checkScripts has a command wait while a script on a worker may hold a stripe that the command
// may need, and answers BUSY when that takes too long.
func (s *session) checkScripts(cmd *command.Command, args [][]byte) error {
	if !needsStripe(cmd) {
		return nil
	}
	sc := &s.srv.scripts
	for end := time.Now().Add(patience); time.Now().Before(end); runtime.Gosched() {
		if s.avoidsScripts(cmd, args) {
			return nil
		}
		if sc.late.Load() {
			return sc.busy()
		}
	}
	s.conn.Park()
	sc.mu.Lock()
	defer sc.mu.Unlock()
	if s.avoidsScripts(cmd, args) || sc.late.Load() {
		s.conn.Wake() // it changed while the session was on its way here
		return errWait
	}
	if sc.suspended == nil {
		sc.suspended = map[*session]bool{}
	}
	if sc.suspended[s] = s.needsAll(cmd, args); sc.suspended[s] {
		sc.queued.Add(1)
	}
	return errWait
}

// busy is the answer while a script runs for too long.
func (sc *scripting) busy() error {
	sc.mu.Lock()
	defer sc.mu.Unlock()
	for r := range sc.runs {
		if r.function {
			return errBusyFunction
		}
	}
	return protocol.ErrBusy
}

// unpark forgets a session that has closed.
func (sc *scripting) unpark(s *session) {
	sc.mu.Lock()
	defer sc.mu.Unlock()
	if sc.suspended[s] {
		sc.queued.Add(-1)
	}
	delete(sc.suspended, s)
}

// wake has those who were put off try again. Called with mu held.
func (sc *scripting) wake() {
	for s := range sc.suspended {
		s.conn.Wake()
	}
	sc.suspended = nil
	sc.queued.Store(0)
}

// enter is called on the loop that hands a script to a worker, so that it sees
// at once which stripes are taken.
func (sc *scripting) enter(held scriptLocks) {
	sc.locks.add(held, 1)
	sc.active.Add(1)
}

// leave wakes those who wait for what a script has let go of.
func (sc *scripting) leave(held scriptLocks) {
	sc.locks.add(held, -1)
	sc.active.Add(-1)
	sc.mu.Lock()
	sc.wake()
	sc.mu.Unlock()
}

// begin notes that a script runs, and has the others told when it takes too long.
func (sc *scripting) begin(r *running, threshold time.Duration) {
	r.began = time.Now()
	if threshold > 0 {
		r.alarm = time.AfterFunc(threshold, sc.tooLate)
	}
	sc.mu.Lock()
	sc.runs[r] = struct{}{}
	if sc.closed {
		sc.stop(r)
	}
	sc.mu.Unlock()
}

func (sc *scripting) tooLate() {
	sc.mu.Lock()
	defer sc.mu.Unlock()
	if len(sc.runs) > 0 {
		sc.late.Store(true)
		sc.wake()
	}
}

func (sc *scripting) end(r *running) {
	if r.alarm != nil {
		r.alarm.Stop()
	}
	sc.mu.Lock()
	delete(sc.runs, r)
	if len(sc.runs) == 0 {
		sc.late.Store(false)
	}
	sc.mu.Unlock()
}

// soonEnough is how long a loop waits for a script that it has handed to a worker:
// most are over by then, and their session need not be suspended and woken.
const soonEnough = 300 * time.Microsecond

// scriptCall is what a command on a worker needs to run scripts.
type scriptCall struct {
	from  *execContext  // of the loop that handed it over
	locks scriptLocks   // what it may hold
	soon  chan struct{} // tells the loop that it is over, if it still waits
}

// runScripts has a worker run a command that runs scripts. The session is suspended only
// if that takes long.
func (s *session) runScripts(w *workerCall, l *execContext) {
	w.script = &scriptCall{from: l, locks: s.scriptLocksOf(w.exec.call.Cmd, w.exec.call.Args), soon: make(chan struct{}, 1)}
	s.srv.scripts.enter(w.script.locks)
	s.srv.scripts.workers.Go(w.run)
	if w.overSoon(l) {
		w.finish(s.conn)
		l.call.DB.Select(int(s.db.Load())) // an EXEC with scripts may have changed it
		return
	}
	s.conn.Park()
}

// overSoon waits for the command a little. The loop takes no stripe meanwhile, so its
// iteration counts as over.
func (w *workerCall) overSoon(l *execContext) bool {
	l.iteration.Add(1)
	defer l.iteration.Add(1)
	if l.alarm == nil {
		l.alarm = time.NewTimer(soonEnough)
	} else {
		l.alarm.Reset(soonEnough)
	}
	defer l.alarm.Stop()
	select {
	case <-w.script.soon:
		return true
	case <-l.alarm.C:
	}
	if w.end.CompareAndSwap(0, left) {
		return false
	}
	<-w.script.soon
	return true
}

// lockOutLoops returns when no loop takes a stripe any more that the scripts of a command may hold;
// unlock ends that.
func (w *workerCall) lockOutLoops() (unlock func()) {
	srv, x := w.session.srv, w.script
	w.narrowLocks()
	srv.settleLoops(x.from)
	if x.locks.all || !srv.engine.Waiting() {
		return func() { srv.scripts.leave(x.locks) }
	}
	all := scriptLocks{all: true} // somebody began to wait since it was looked for: see scriptLocksOf
	srv.scripts.locks.add(all, 1)
	srv.settleLoops(x.from)
	return func() {
		srv.scripts.locks.add(all, -1)
		srv.scripts.leave(x.locks)
	}
}

// settleLoops waits until no other loop is in an iteration that began before the script was
// counted: it may be about to take a stripe, and would wait for the script.
func (srv *Server) settleLoops(own *execContext) {
	for _, l := range srv.loops {
		n := l.iteration.Load()
		for l != own && n&1 == 1 && l.iteration.Load() == n {
			runtime.Gosched()
		}
	}
}

// kill is SCRIPT KILL and FUNCTION KILL.
func (sc *scripting) kill(function bool) error {
	sc.mu.Lock()
	defer sc.mu.Unlock()
	err := error(errNotBusy)
	for r := range sc.runs {
		switch {
		case !r.here.Load() && sc.clustered:
		case r.function != function && r.function:
			err = errBusyFunction
		case r.function != function:
			err = protocol.ErrBusy
		case !r.run.Kill():
			return errUnkillable
		default:
			err = nil
		}
	}
	return err
}
