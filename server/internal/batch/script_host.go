package batch

import (
	"bytes"
	"context"
	"log/slog"
	"strings"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/claim"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/internal/scripting"
	"github.com/cachedserver/cached/server/script"
	"github.com/cachedserver/cached/server/stats"
	"github.com/cachedserver/cached/server/store"
)

// scriptHost is the node as a script of one session sees it.
type scriptHost struct {
	runner     *Runner
	call       *engine.Call // the EVAL
	script     *script.Script
	function   *script.Function // instead of script
	keys, argv [][]byte
	flags      script.Flags
	declared   bool // only the stripes of keys are held
	anySlot    bool // the script's commands may be about one slot each
	slot       int  // else the one that all of them are about; -1: there was none yet
	noRoom     bool // no memory can be had for commands that need some
	onWorker   bool
	repeatable bool // see transact
	changes    int64
	overdraft  store.Overdraft // before its first write
	removals   scriptRemovals
	took       int64  // ns of the latest run
	db         int32  // that was selected before
	counted    string // the last error that a command gave the script

	tx          *engine.Tx
	run         script.Run
	running     *scripting.Execution // on a worker
	batch       engine.Batch
	enter       func(*engine.Tx) // body, made once
	outOfMemory func() error     // short, likewise
	encoder     func() []byte    // encode, likewise
	sub         engine.Call      // the call of the script
}

// newHost makes a host; they are used again, for one is larger than most scripts'
// garbage.
func newHost() any {
	h := new(scriptHost)
	h.enter, h.outOfMemory, h.encoder = h.body, h.refuseForMemory, h.encode
	return h
}

func (r *Runner) host(c *engine.Call) *scriptHost {
	h := r.srv.hosts.Get().(*scriptHost)
	h.runner, h.call = r, c
	return h
}

func (h *scriptHost) release() {
	h.reportRemovals()
	pool, keys := &h.runner.srv.hosts, h.sub.Keys[:0]
	*h = scriptHost{enter: h.enter, encoder: h.encoder, outOfMemory: h.outOfMemory}
	h.sub.Keys = keys
	pool.Put(h)
}

func (h *scriptHost) name() string {
	if h.function == nil {
		return ""
	}
	return h.function.Name
}

// Refused counts a command that may not run, and the error that the script gets for it.
func (h *scriptHost) Refused(cmd *command.Command, text string) {
	h.count(text, protocol.Error(text).Code())
	if cmd != nil {
		h.runner.srv.o.Stats.Shared().Record(request.FigureOf(cmd), 0, stats.Rejected)
	}
}

// Refuse returns an error if the script may not call a command.
func (h *scriptHost) Refuse(cmd *command.Command, args [][]byte) error {
	args = h.withStoredDatabases(cmd, args)
	at := Site{Stage: InScript, Call: h.call, Wrote: h.run.Wrote(), NoRoom: h.noRoom && h.changes == 0}
	if err := h.runner.session.Check(at, cmd, args); err != nil {
		return err
	}
	if err := h.checkLocks(cmd, args); err != nil {
		return err
	}
	if h.tx != nil && h.runner.srv.o.Keyspace.Bounded() {
		return h.checkQuotas(cmd, args)
	}
	return nil
}

// withStoredDatabases returns the arguments that Call will use, as far as permissions depend on them.
func (h *scriptHost) withStoredDatabases(cmd *command.Command, args [][]byte) [][]byte {
	if !cmd.Is(command.NamesDatabase) {
		return args
	}
	return request.Qualify(h.runner.caller.Identity().User.Rules().Scope(), cmd, args)
}

// checkLocks refuses a command that needs keys which the script has not locked.
func (h *scriptHost) checkLocks(cmd *command.Command, args [][]byte) error {
	switch caller := h.runner.caller; {
	case h.declared && !h.declaresKeys(cmd, args):
		return errUndeclared
	case caller.onClusterPort && !h.declared && h.leavesSlot(cmd, args):
		return errScriptSlots
	case h.tx != nil && leavesBatch(h.tx, cmd, args):
		return caller.severalSlots(errScriptForeign)
	}
	return nil
}

// leavesSlot tells whether Redis Cluster refuses a command of the script for its keys' slots:
// they are in several, or in another than the script's, if that is bound to one.
func (h *scriptHost) leavesSlot(cmd *command.Command, args [][]byte) bool {
	if h.anySlot {
		_, err := request.CommonSlot(-1, cmd, args)
		return err != nil
	}
	slot, err := request.CommonSlot(h.slot, cmd, args)
	h.slot = slot
	return err != nil
}

// declaresKeys tells whether all keys of a command are among those that were declared.
// It is so by the look at the script that set declared; here the look is checked.
func (h *scriptHost) declaresKeys(cmd *command.Command, args [][]byte) bool {
	if cmd.Flags&(command.AllKeys|command.AtOnce) != 0 {
		return false
	}
	h.sub.Keys = cmd.KeysOf(args, h.sub.Keys[:0])
	for _, key := range h.sub.Keys {
		if !h.declares(key) {
			return false
		}
	}
	return true
}

func (h *scriptHost) declares(key []byte) bool {
	for _, k := range h.keys {
		if bytes.Equal(k, key) {
			return true
		}
	}
	return false
}

// Call runs a command of the script.
func (h *scriptHost) Call(cmd *command.Command, args [][]byte, out *protocol.Writer) {
	r, c, outer := h.runner, &h.sub, h.call
	if c.DB == nil {
		c.DB, c.Now, c.Rand, c.Settings = outer.DB, outer.Now, outer.Rand, outer.Settings
		c.NoTouch, c.Origin, c.Node = outer.NoTouch, outer.Origin, outer.Node
		c.Budget = outer.Budget
	}
	c.Budget.Held, c.Budget.Copied, c.Budget.ToScript = 0, true, true
	if h.repeatable && !cmd.Is(command.Read) {
		h.repeatable, h.tx.Attempt().OnShortage = false, command.Overdraw
	}
	if request.HasSharedNames(cmd) {
		args = request.Qualify(r.caller.Identity().User.Rules().Scope(), cmd, args)
	}
	c.Cmd, c.Args, c.Out, c.Scripted = cmd, args, out, true
	failures := out.Errors()
	var began int64
	timed := !request.SharesClock(cmd) || r.srv.o.Stats.Exact()
	if timed {
		began = executionClock(h.tx)
	}
	if r.srv.isLocal(cmd) {
		r.session.RunLocal(c, h.tx)
	} else {
		c.Tracked, c.ReplyUnused = r.tracks(cmd), h.run.ReplyUnused()
		if r.undeclared != nil && request.Cacheable(cmd) {
			h.noteUndeclared(cmd, args)
		}
		if h.changes != 0 {
			outer.Budget.CoverWritten()
		}
		if h.runCommand(c); h.tx.Attempt().Unwound() {
			return
		}
		if cmd.Is(command.Write) {
			h.changes += int64(c.Changes)
		}
		h.removals.add(c)
	}
	if timed {
		r.session.NoteSlow(cmd, args, c.Now, executionClock(h.tx)-began)
	}
	failed := out.Errors() != failures
	if failed {
		h.count(out.LastError(), out.LastErrorCode())
	} else if cmd.Is(command.Empties) {
		h.noteFlush(cmd, args)
	}
	r.srv.o.Stats.Shared().Record(request.FigureOf(cmd), 0, request.OutcomeOf(failed))
	if r.srv.o.Monitors.Active() {
		r.session.Show(ByScript, cmd, args)
	}
}

// runCommand runs a data command of the script. After a long reply, a repeatable script may also unwind for its
// Lua values and its result.
func (h *scriptHost) runCommand(c *engine.Call) {
	a := h.tx.Attempt()
	if !h.repeatable || a.OnShortage == command.Unwind {
		h.tx.Run(c)
		return
	}
	a.OnShortage = command.Unwind
	if h.tx.Run(c); !claim.LongReply(c.Out.Len()) {
		a.OnShortage = command.Overdraw
	}
}

// count enters an error that the script gets in the figures.
func (h *scriptHost) count(text, code string) {
	h.runner.srv.o.Stats.Errors.Add(code)
	h.counted = text
}

// settle sees to it that an error which the script passes on is counted once: behind the
// command's text stands where in the script it was.
func (h *scriptHost) settle(out *protocol.Writer) {
	if h.counted != "" && strings.HasPrefix(out.LastError(), h.counted) {
		out.LastErrorCounted()
	}
}

// Allowed is redis.acl_check_cmd.
func (h *scriptHost) Allowed(cmd *command.Command, args [][]byte) bool {
	return h.runner.caller.may(h.call.DB.Index(), cmd, h.withStoredDatabases(cmd, args))
}

// Log is redis.log.
func (h *scriptHost) Log(level int, text string) {
	levels := [...]slog.Level{slog.LevelDebug, slog.LevelDebug, slog.LevelInfo, slog.LevelWarn}
	h.runner.srv.o.Logger.Log(context.Background(), levels[level], text)
}
