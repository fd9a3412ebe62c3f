package batch

import (
	"runtime"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/internal/scripting"
	"github.com/cachedserver/cached/server/script"
	"github.com/cachedserver/cached/server/stats"
)

// runLocked runs a script or function under the stripes of its keys.
func (h *scriptHost) runLocked(flags script.Flags) {
	r, c := h.runner, h.call
	h.anySlot, h.slot = flags&(script.Plain|script.AllowCrossSlot) != 0, -1
	if r.caller.onClusterPort && len(h.keys) > 0 {
		h.slot = int(protocol.Slot(h.keys[0]))
	}
	if r.srv.o.Monitors.Active() {
		r.session.Show(StartsScript, c.Cmd, c.Args)
	}
	h.flags, h.onWorker = flags, r.session.OnWorker()
	if err := h.checkStart(); err != nil {
		c.Out.Error(err)
		return
	}
	h.run = script.Run{Host: h, Seed: c.Rand.Uint64(), ReadOnly: c.Cmd.Is(command.Read), Opened: r.srv.o.Scripts.Unrestricted(), Clock: r.srv.o.Scripts.Clock(), Collect: runtime.GC, Limits: scriptLimits(c)}
	if !h.onWorker {
		h.run.Limits.Steps = inlineSteps
	} else {
		x := &scripting.Execution{Run: &h.run, Function: h.function != nil, InTransaction: r.execTx != nil, Name: h.name(), Args: c.Args}
		h.running = x
		r.srv.o.Scripts.Begin(x)
		defer r.srv.o.Scripts.End(x)
	}
	h.db = r.caller.db.Load()
	if r.execTx != nil {
		before := r.execTx.Undeclared()
		if h.body(r.execTx); !before && r.execTx.Undeclared() {
			h.undeclared().Store(true)
		}
	} else {
		h.runAlone()
	}
	r.restoreDB(c, h.db) // a script's SELECT ends with it
	if h.changes != 0 {
		r.srv.o.Changes.Add(h.changes)
	}
}

// checkStart returns the reason why the script may not start, or nil. It makes room for the script's writes.
func (h *scriptHost) checkStart() error {
	r, c := h.runner, h.call
	at := Site{Stage: AtScriptStart, Call: c, Flags: h.startFlags(), NoCluster: h.flags&script.NoCluster != 0}
	if err := r.session.Check(at, c.Cmd, c.Args); err != nil {
		return err
	}
	if r.execTx == nil && !r.srv.o.Node.EvictForScript(c.Now, h.onWorker) {
		return h.refuseForMemory()
	}
	return nil
}

// runAlone runs a script outside a transaction, as a batch of its own.
func (h *scriptHost) runAlone() {
	r, c, b, mark := h.runner, h.call, &h.batch, h.call.Out.Mark()
	r.submit(c, b, work{calls: []request.Call{{Cmd: c.Cmd, Args: c.Args}}, describe: h.describe, transact: h.transact})
	if h.onWorker {
		r.session.NoteExecution(h.took)
	}
	if b.Undeclared {
		h.undeclared().Store(true)
	}
	if b.Err != nil {
		c.Out.Error(b.Err)
	} else if b.Elsewhere {
		countFailure(c.Out, mark)
		h.wasBrief().Store(true) // the leader knows better, and judges by its own record
	}
}

func (h *scriptHost) describe(b *engine.Batch) {
	c := h.call
	b.Keys, b.All, b.Body, b.OutOfMemory = h.keys, !h.declared, h.enter, h.outOfMemory
	b.MayRunLong, b.WasBrief, b.Undeclared = !h.brief(), h.wasBrief().Load(), h.undeclared().Load()
	if h.flags&script.NoWrites == 0 && !c.Cmd.Is(command.Read) {
		b.Want(c.Args)
	}
	if h.runner.srv.clustered() {
		b.Encode, b.Prefetcher = h.encoder, scriptPrefetcher{h}
		if b.Command, b.Script = c.Cmd, h.name(); h.function == nil {
			b.Script = h.script.SHA
		}
	}
}

// transact runs the script's batch. A standalone node cannot evict while a script locks all stripes. If such a
// script has only read so far and lacks the memory for a reply, it unwinds and runs again.
func (h *scriptHost) transact(b *engine.Batch) {
	r, out, a := h.runner, h.call.Out, &b.Attempt
	repeatable := !h.declared && !r.srv.clustered() && h.onWorker && (h.function == nil || !h.function.Stateful())
	for mark, failures := out.Mark(), out.Errors(); ; {
		h.repeatable = repeatable
		if r.srv.o.Log.Transact(b); !repeatable || !a.Unwound() {
			return
		}
		out.Truncate(mark)
		out.Excuse(failures)
		a.Regrow(false)
		h.call.Now = max(h.call.Now, r.srv.o.Clock.Millis())
		b.Now = h.call.Now
	}
}

// maxScriptMemory limits Lua values however much working memory there is.
const maxScriptMemory = 256 << 20

// inlineSteps bounds a script on a loop. It has no loop and ends long before, unless
// it found a way to do much in one step that nobody has thought of.
const inlineSteps = 20_000_000

// scriptLimits returns the limits of the script that a call runs.
func scriptLimits(c *engine.Call) script.Limits {
	return script.Limits{Memory: min(c.Budget.TransactionLimit(1), maxScriptMemory), Text: int(c.Settings.MaxString)}
}

// body is the run itself, with stripes held.
func (h *scriptHost) body(tx *engine.Tx) {
	if h.onWorker && h.runner.execTx == nil && h.runner.session.Postpone(h.call, h.keys, h.declared) {
		return
	}
	h.tx = tx
	h.restart()
	if h.running != nil {
		h.running.MarkStarted()
		defer h.running.MarkFinished()
		h.run.Limits.Until = h.deadline()
	}
	defer h.recordRun(tx, stats.Nanotime(), tx.LockWait())
	if h.runner.execTx == nil {
		h.call.Now = h.batch.Now // the log's time
		h.call.Budget.BeginTransaction(tx.Attempt())
	}
	budget, mark := &h.call.Budget, h.call.Out.Mark()
	h.run.Limits.Reply, h.run.Limits.Held = budget.ReplyLimit(), budget.Held
	h.run.Budget, h.run.StableArgs = budget, tx.Speculative() // a cluster has its own copy of them
	sc, out := h.runner.srv.o.Scripts, h.call.Out
	failures := out.Errors()
	if h.function != nil {
		sc.Invoke(h.function, h.keys, h.argv, &h.run, out)
	} else {
		sc.Exec(h.script, h.keys, h.argv, &h.run, out)
	}
	if size := int64(out.Mark() - mark); out.Errors() != failures || !budget.DeferReply(size) {
		budget.Held += size
	}
	if out.Errors() != failures && !tx.Attempt().Unwound() {
		h.settle(out)
		if tx.Speculative() && h.changes != 0 && (h.ranOutOfMemory(out) || h.run.Interrupted()) {
			tx.Refuse(protocol.Error(out.LastError()))
		}
	}
	if h.run.Aborted() {
		tx.Cut()
		if srv := h.runner.srv; !srv.clustered() { // a partition rolls the script back
			srv.o.Scripts.MarkTorn() // prevents the final snapshot
		}
	}
}

// deadline returns when the script must end, or 0. Only the scripts of users who are confined to some databases have
// one, because they cannot run SCRIPT KILL. The scripts of a transaction share it.
func (h *scriptHost) deadline() time.Duration {
	r := h.runner
	if r.caller.Identity().User.Rules().MayUseAll() {
		return 0
	}

	if r.execTx == nil || r.scriptsEnd == 0 {
		r.scriptsEnd = r.srv.o.Scripts.Deadline()
	}
	return r.scriptsEnd
}

// recordRun records the duration of the run that has just ended. lockWait is tx.LockWait from its start.
func (h *scriptHost) recordRun(tx *engine.Tx, began, lockWait int64) {
	elapsed := stats.Nanotime() - began
	h.took = elapsed - (tx.LockWait() - lockWait)
	h.runner.srv.o.Scripts.RecordRun(time.Duration(elapsed))
	if tx.Speculative() {
		h.wasBrief().Store(elapsed < int64(briefRun))
	}
}

// ranOutOfMemory reports whether the error with which the script has ended comes from a memory limit.
func (h *scriptHost) ranOutOfMemory(out *protocol.Writer) bool {
	return h.run.OutOfMemory() || protocol.Error(h.counted).Code() == protocol.ErrOOM.Code() && strings.Contains(out.LastError(), h.counted)
}

// restart forgets an earlier run, of which nothing counts.
func (h *scriptHost) restart() {
	h.changes, h.counted, h.sub.DB = 0, "", nil
	h.runner.restoreDB(h.call, h.db)
}

// undeclared is where it is remembered that the script touches keys which it does not name.
func (h *scriptHost) undeclared() *atomic.Bool {
	if h.function != nil {
		return &h.function.Undeclared
	}
	return &h.script.Undeclared
}

// briefRun is the longest run after which a script with loops may still join a group of transactions.
const briefRun = 5 * time.Millisecond

// wasBrief returns the record of whether the script's last run in a cluster was shorter than briefRun.
func (h *scriptHost) wasBrief() *atomic.Bool {
	if h.function != nil {
		return &h.function.WasBrief
	}
	return &h.script.WasBrief
}

// startFlags returns the command flags by which the script is checked before it starts. A script
// that declares no flags does not count as a write, because its writes are refused one by one.
func (h *scriptHost) startFlags() command.Flags {
	if h.flags&script.Plain != 0 {
		return needsOf(h.flags | script.NoWrites)
	}
	return needsOf(h.flags)
}

// refuseForMemory takes note that there is no memory to be had; an error: so the script must not
// run.
func (h *scriptHost) refuseForMemory() error {
	h.noRoom = true
	if h.flags&(script.Plain|script.NoWrites|script.AllowOOM) == 0 {
		return errScriptOOM
	}
	if h.flags&script.AllowOOM != 0 && h.flags&script.Plain == 0 {
		h.noRoom = false
	}
	return nil
}

// brief tells whether the script is sure to end soon.
func (h *scriptHost) brief() bool {
	if h.script != nil {
		return h.script.Shape.Brief(len(h.call.Args))
	}
	return !h.runner.session.MayRunLong(h.call.Cmd, h.call.Args)
}
