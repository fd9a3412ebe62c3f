package server

import (
	"sync/atomic"

	"github.com/cachedserver/cached/server/command"
)

// scriptLocks is what a script on a worker may hold: the stripes of its keys, or all.
type scriptLocks struct {
	stripes []int
	all     bool
}

// scriptLockCounts counts the scripts on workers that may hold each stripe.
type scriptLockCounts struct {
	stripes []atomic.Int32
	all     atomic.Int32 // scripts that may hold any
}

func (g *scriptLockCounts) add(of scriptLocks, n int32) {
	if of.all {
		g.all.Add(n)
		return
	}
	for _, i := range of.stripes {
		g.stripes[i].Add(n)
	}
}

// scriptLocksOf tells what a command that runs scripts may hold. Clients that wait for a key may
// need others when it is written, so there must be none.
func (s *session) scriptLocksOf(cmd *command.Command, args [][]byte) scriptLocks {
	if s.srv.engine.Waiting() || !s.declares(cmd, args) {
		return scriptLocks{all: true}
	}
	g := scriptLocks{}
	for _, key := range cmd.KeysOf(args, nil) {
		g.stripes = append(g.stripes, s.srv.ks.StripeOf(key))
	}
	return g
}

// narrowLocks has a script that was not known before hold no more than its text asks for.
func (w *workerCall) narrowLocks() {
	s, c, x := w.session, &w.exec.call, w.script
	if !x.locks.all || !c.Cmd.Is(command.NoMandatoryKeys) {
		return
	}
	if c.Cmd.Name == "EVAL" || c.Cmd.Name == "EVAL_RO" {
		if _, err := s.srv.scripts.Eval(c.Args[1]); err != nil {
			return // it will be told when it is to run
		}
	}
	if keys := s.scriptLocksOf(c.Cmd, c.Args); !keys.all {
		sc := &s.srv.scripts
		sc.locks.add(keys, 1)
		sc.locks.add(x.locks, -1)
		x.locks = keys
		sc.mu.Lock()
		sc.wake()
		sc.mu.Unlock()
	}
}

// declares tells whether a command is a script that touches no keys but those it names.
func (s *session) declares(cmd *command.Command, args [][]byte) bool {
	if cmd.Group != "scripting" || !cmd.Is(command.NoMandatoryKeys) {
		return false
	}
	byText := cmd.Name == "EVAL" || cmd.Name == "EVAL_RO"
	sc := s.srv.scripts.Known(cmd.Name[0] == 'F', byText, args[1])
	if sc == nil && byText && len(args[1]) <= shortScript && s.mayRunNow(cmd, args) {
		if script, err := s.srv.scripts.Eval(args[1]); err == nil {
			return script.Shape.Declared
		}
	}
	return sc != nil && sc.Declared
}

// shortScript is how long a text may be that a loop compiles, at about 20 ns a byte.
const shortScript = 4 << 10

// mayRunNow tells whether a session that has not passed all checks yet may run a command.
func (s *session) mayRunNow(cmd *command.Command, args [][]byte) bool {
	return (s.is(authenticated) || !s.srv.auth.NeedsPassword()) && (!s.limited() || s.may(cmd, args))
}

// avoidsScripts tells whether a command gets by without the stripes that scripts on workers
// may hold.
func (s *session) avoidsScripts(cmd *command.Command, args [][]byte) bool {
	sc := &s.srv.scripts
	if sc.active.Load() == 0 {
		return true
	}
	if sc.locks.all.Load() != 0 || s.needsAll(cmd, args) {
		return false
	}
	if cmd.Group == "scripting" && sc.queued.Load() != 0 {
		return false // else those who wait for all scripts to end could wait for ever
	}
	for _, key := range cmd.KeysOf(args, nil) {
		if sc.locks.stripes[s.srv.ks.StripeOf(key)].Load() != 0 {
			return false
		}
	}
	return true
}

// needsAll tells whether a command may need other stripes than those of its keys, or it
// cannot be told at once that it does not.
func (s *session) needsAll(cmd *command.Command, args [][]byte) bool {
	switch {
	case s.srv.engine.Waiting(), s.srv.ks.Bounded():
		return true
	case cmd.Group == "scripting":
		return !s.declares(cmd, args)
	}
	return s.srv.locals[cmd.ID()].run != nil || !cmd.HasKeys() || cmd.Flags&(command.AllKeys|command.AtOnce) != 0
}

// evictsOnWorker tells whether a loop must not evict: a victim may live in a stripe that a script
// holds. A worker does it then.
func (srv *Server) evictsOnWorker() bool { return srv.scripts.active.Load() != 0 && srv.ks.Over() > 0 }
