package session

import (
	"runtime"
	"slices"
	"time"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/scripting"
	"github.com/cachedserver/cached/server/stats"
)

// checkScripts defers a command that may need a stripe which a script on a worker has reserved.
func (s *session) checkScripts(cmd *command.Command, args [][]byte) error {
	ticket, err := s.srv.scripts.Admit(scriptClient{s}, cmd, args)
	if ticket != nil {
		return s.awaitBarrier(forScript, ticket, cmd)
	}
	return err
}

// evictsOnWorker reports whether a worker must evict, because a script may hold the victim's stripe.
func (srv *Service) evictsOnWorker() bool { return srv.scripts.Active() && srv.ks.Over() > 0 }

// soonEnough is how long a loop waits for a script that it has handed to a worker:
// most are over by then, and their session need not be suspended and woken.
const soonEnough = 300 * time.Microsecond

// scriptCall is what a command on a worker needs to run scripts.
type scriptCall struct {
	from  *execContext          // of the loop that handed it over
	locks scripting.Reservation // what it may hold
	soon  chan struct{}         // tells the loop that it is over, if it still waits
}

// runScripts has a worker run a command that runs scripts. The session is suspended only
// if that takes long.
func (s *session) runScripts(w *workerCall, l *execContext) {
	w.script = &scriptCall{from: l, locks: s.srv.scripts.Reserve(scriptClient{s}, w.exec.call.Cmd, w.exec.call.Args), soon: make(chan struct{}, 1)}
	w.start(s.srv.scripts.Workers())
	if w.overSoon(l) {
		w.finish(s.conn)
		l.call.DB.Select(s.caller.DB()) // an EXEC with scripts may have changed it
		return
	}
	s.park(forWorker, nil, stats.Nanotime())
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

// lockOutLoops waits until no loop can lock a stripe that the command has reserved. unlock releases
// the reservation.
func (w *workerCall) lockOutLoops() (unlock func()) {
	srv, c, x := w.session.srv, &w.exec.call, w.script
	srv.scripts.Narrow(&x.locks, scriptClient{w.session}, c.Cmd, c.Args)
	srv.settleLoops(x.from)
	if srv.scripts.Widen(&x.locks) {
		srv.settleLoops(x.from)
	}
	return func() { srv.scripts.Release(x.locks) }
}

// settleLoops waits until no other loop is in an iteration that began before the script was
// counted: it may be about to take a stripe, and would wait for the script. A stall ends the wait, because it may last long.
func (srv *Service) settleLoops(own *execContext) {
	for _, l := range srv.loops {
		n := l.iteration.Load()
		for l != own && n&1 == 1 && l.iteration.Load() == n && !srv.net.Stalled() {
			runtime.Gosched()
		}
	}
}

// scripted tells whether a command on a worker may run scripts.
func (s *session) scripted(cmd *command.Command) bool {
	return cmd.Group == "scripting" || s.srv.locals[cmd.ID()].exec
}

// longText is how long a JSON text is that takes some milliseconds to read.
const longText = 1 << 20

// mayRunLong tells whether a command runs a script that may take long, writes long arguments, reads a long text,
// or matches very many patterns, so that it must run on a worker.
func (s *session) mayRunLong(cmd *command.Command, args [][]byte) bool {
	if cmd.Group == "pubsub" {
		return s.push.MayRunLong(cmd, args)
	}
	long := s.long.Load() != nil
	if long && cmd.Run != nil && cmd.Is(command.Write) && !cmd.Is(command.Blocking) {
		return true
	}
	if cmd.Group == "json" && cmd.Is(command.Write) {
		return slices.ContainsFunc(args, func(a []byte) bool { return len(a) > longText })
	}
	if cmd.Group != "scripting" || !cmd.Is(command.NoMandatoryKeys) {
		return false
	}
	if long || s.srv.scripts.Unrestricted() { // it may call DEBUG SLEEP
		return true
	}
	sc := s.srv.scripts.Known(cmd.Name[0] == 'F', cmd.Name == "EVAL" || cmd.Name == "EVAL_RO", args[1])
	return sc == nil || !sc.Brief(len(args))
}

// evictForScript makes room before a script, which may write what nobody can
// foresee. On a loop one step must do.
func (srv *Service) evictForScript(now int64, wait bool) bool {
	if srv.mode.fullForScripts() {
		return false
	}
	if wait {
		return srv.makeRoom(now, srv.ks.Protects(0, nil)) // its keys are unknown, so the default applies
	}
	return srv.evictsOnWorker() || srv.log.PerformEvictions(now) != engine.EvictFailed
}
