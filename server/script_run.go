package server

import (
	"bytes"
	"context"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/internal/scripting"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/script"
	"github.com/cachedserver/cached/server/stats"
)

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
		return s.pubsubMayRunLong(cmd, args)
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

// flagsOfCall are a command's flags; those of a call of a script follow from what the script
// says of itself. One that says nothing may write, and its commands are refused singly.
func (s *session) flagsOfCall(cmd *command.Command, args [][]byte) command.Flags {
	if cmd.Group != "scripting" || !cmd.Is(command.NoMandatoryKeys) {
		return cmd.Flags
	}
	byBody := cmd.Name == "EVAL" || cmd.Name == "EVAL_RO"
	says, known := s.srv.scripts.FlagsOf(cmd.Name[0] == 'F', byBody, args[1])
	switch {
	case known && says&script.Plain == 0:
		return cmd.Flags&^command.Stale | needsOf(says)
	case cmd.Is(command.Read):
		return cmd.Flags
	}
	return cmd.Flags | command.MayReplicate
}

// needsOf are the flags of a command that does what a script says of itself.
func needsOf(says script.Flags) (flags command.Flags) {
	if says&script.AllowStale != 0 {
		flags |= command.Stale
	}
	if says&script.NoWrites == 0 {
		flags |= command.Write | command.MayReplicate
		if says&script.AllowOOM == 0 {
			flags |= command.DenyOOM
		}
	}
	return flags
}

func (s *session) eval(c *engine.Call) {
	sc := s.srv.scripts.FindBody(c.Args[1])
	if sc == nil {
		var err error
		if sc, err = s.srv.scripts.Eval(c.Args[1]); err != nil {
			s.runNoScript(c, err)
			return
		}
	}
	s.runScript(c, sc)
}

func (s *session) evalSHA(c *engine.Call) {
	sc := s.findScript(c.Args[1])
	if sc == nil {
		s.runNoScript(c, errNoScript)
		return
	}
	s.runScript(c, sc)
}

// runNoScript answers a call that has no script to run, and shows it to monitors as any other.
func (s *session) runNoScript(c *engine.Call, err error) {
	if s.srv.monitors.Active() {
		monitorConn{s}.showScript(c.Cmd, c.Args)
	}
	c.Out.Error(err)
}

// split takes the keys and arguments of a call apart.
func split(c *engine.Call) (keys, argv [][]byte, err error) {
	n, ok := protocol.ParseInt(c.Args[2])
	switch {
	case !ok:
		return nil, nil, protocol.ErrNotInteger
	case n > int64(len(c.Args)-3):
		return nil, nil, errKeysMany
	case n < 0:
		return nil, nil, errKeysNegative
	}
	return c.Args[3 : 3+n], c.Args[3+n:], nil
}

func (s *session) runScript(c *engine.Call, sc *script.Script) {
	keys, argv, err := split(c)
	if err != nil {
		s.runNoScript(c, err)
		return
	}
	h := s.host(c)
	defer h.release()
	h.keys, h.argv, h.script, h.declared = keys, argv, sc, sc.Shape.Declared
	h.runLocked(sc.Flags)
}

// runLocked runs a script or function under the stripes of its keys.
func (h *scriptHost) runLocked(flags script.Flags) {
	s, c := h.session, h.call
	h.anySlot, h.slot = flags&(script.Plain|script.AllowCrossSlot) != 0, -1
	if s.onClusterPort && len(h.keys) > 0 {
		h.slot = int(protocol.Slot(h.keys[0]))
	}
	if s.srv.monitors.Active() {
		monitorConn{s}.showScript(c.Cmd, c.Args)
	}
	h.flags = flags
	if err := s.check(atScriptStart, checkState{script: h}, c.Cmd, c.Args); err != nil {
		c.Out.Error(err)
		return
	}
	h.run = script.Run{Host: h, Seed: c.Rand.Uint64(), ReadOnly: c.Cmd.Is(command.Read), Opened: s.srv.scripts.Unrestricted(), Clock: s.srv.scripts.Clock(), Collect: runtime.GC, Limits: s.srv.scriptLimits(&c.Budget)}
	if !s.onWorker() {
		h.run.Limits.Steps = inlineSteps
	} else {
		x := &scripting.Execution{Run: &h.run, Function: h.function != nil, InTransaction: s.execTx != nil, Name: h.name(), Args: c.Args}
		h.running = x
		s.srv.scripts.Begin(x)
		defer s.srv.scripts.End(x)
	}
	db := s.db.Load()
	h.db = db
	if s.execTx != nil {
		before := s.execTx.Undeclared()
		if h.body(s.execTx); !before && s.execTx.Undeclared() {
			h.undeclared().Store(true)
		}
	} else {
		h.batch = engine.Batch{DB: c.DB, Now: c.Now, Keys: h.keys, All: !h.declared, Body: h.enter, Out: c.Out, OneSlot: s.oneSlot(), Routed: s.routed}
		s.srv.mode.prepareScript(h)
		h.batch.MayRunLong, h.batch.WasBrief = !h.brief(), h.wasBrief().Load()
		s.identify(&h.batch)
		h.batch.Attempt = s.newAttempt(c)
		if flags&script.NoWrites == 0 && !c.Cmd.Is(command.Read) {
			h.batch.Want(c.Args)
		}
		h.batch.OutOfMemory = h.outOfMemory
		undeclared := h.undeclared()
		h.batch.Undeclared = undeclared.Load()
		reads, mark := s.noteQueued([]request.Call{{Cmd: c.Cmd, Args: c.Args}}), c.Out.Mark()
		h.transact()
		s.noteExecution(h.took)
		s.detachKeptArgs(&h.batch, request.Call{Cmd: c.Cmd, Args: c.Args})
		s.srv.notifier.Check(reads)
		s.settleUndeclared(&h.batch, mark)
		if h.batch.Undeclared {
			undeclared.Store(true)
		}
		if h.batch.Err == protocol.ErrCrossSlot {
			h.batch.Err = s.severalSlots(h.batch.Err)
		}
		if h.batch.Err != nil {
			c.Out.Error(h.batch.Err)
			s.failRemoteCall(h.batch.Err)
		} else if h.batch.Elsewhere {
			countFailure(c.Out, mark)
			h.wasBrief().Store(true) // the leader knows better, and judges by its own record
		}
	}
	s.restoreDB(c, db) // a script's SELECT ends with it
	if h.changes != 0 {
		s.srv.borrowed.Add(h.changes)
	}
}

// transact runs the script's batch. A standalone node cannot evict while a script locks all stripes. If such a
// script has only read so far and lacks the memory for a reply, it unwinds and runs again.
func (h *scriptHost) transact() {
	s, out, a := h.session, h.call.Out, &h.batch.Attempt
	repeatable := !h.declared && !s.srv.mode.hasCluster() && s.onWorker() && (h.function == nil || !h.function.Stateful())
	for mark, failures := out.Mark(), out.Errors(); ; {
		h.repeatable = repeatable
		if s.srv.log.Transact(&h.batch); !repeatable || !a.Unwound() {
			return
		}
		out.Truncate(mark)
		out.Excuse(failures)
		bytes, _ := a.Needed()
		a.Acquire(reserve.Deadline(bytes))
		h.call.Now = max(h.call.Now, s.srv.clock.Millis())
		h.batch.Now = h.call.Now
	}
}

// maxScriptMemory limits Lua values however much working memory there is.
const maxScriptMemory = 256 << 20

// inlineSteps bounds a script on a loop. It has no loop and ends long before, unless
// it found a way to do much in one step that nobody has thought of.
const inlineSteps = 20_000_000

// scriptLimits returns the limits of a script that runs within the given budget.
func (srv *Server) scriptLimits(b *command.Budget) script.Limits {
	return script.Limits{Memory: min(b.TransactionLimit(1), maxScriptMemory), Text: int(srv.settings.Load().MaxString)}
}

// body is the run itself, with stripes held.
func (h *scriptHost) body(tx *engine.Tx) {
	if h.postponed() {
		return
	}
	h.tx = tx
	h.restart()
	if h.running != nil {
		h.running.MarkStarted()
		defer h.running.MarkFinished()
	}
	defer h.recordRun(tx, stats.Nanotime(), tx.LockWait())
	if h.session.execTx == nil {
		h.call.Now = h.batch.Now // the log's time
		h.call.Budget.BeginTransaction(tx.Attempt())
	}
	budget, mark := &h.call.Budget, h.call.Out.Mark()
	h.run.Limits.Reply, h.run.Limits.Held = budget.ReplyLimit(), budget.Held
	h.run.Budget, h.run.StableArgs = budget, tx.Speculative() // a cluster has its own copy of them
	sc, out := h.session.srv.scripts, h.call.Out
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
		if tx.Speculative() && h.changes != 0 && h.ranOutOfMemory(out) {
			tx.Refuse(protocol.Error(out.LastError()))
		}
	}
	if h.run.Aborted() {
		tx.Cut()
		h.session.srv.mode.scriptAborted()
	}
}

// recordRun records the duration of the run that has just ended. lockWait is tx.LockWait from its start.
func (h *scriptHost) recordRun(tx *engine.Tx, began, lockWait int64) {
	elapsed := stats.Nanotime() - began
	h.took = elapsed - (tx.LockWait() - lockWait)
	h.session.srv.scripts.RecordRun(time.Duration(elapsed))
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
	h.session.restoreDB(h.call, h.db)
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
	return !h.session.mayRunLong(h.call.Cmd, h.call.Args)
}

// evictForScript makes room before a script, which may write what nobody can
// foresee. On a loop one step must do.
func (srv *Server) evictForScript(now int64, wait bool) bool {
	if srv.mode.fullForScripts() {
		return false
	}
	if wait {
		return srv.evictToLimit(now)
	}
	return srv.evictsOnWorker() || srv.log.PerformEvictions(now) != engine.EvictFailed
}

// scriptHost is the node as a script of one session sees it.
type scriptHost struct {
	session    *session
	call       *engine.Call // the EVAL
	script     *script.Script
	function   *script.Function // instead of script
	keys, argv [][]byte
	flags      script.Flags
	declared   bool // only the stripes of keys are held
	anySlot    bool // the script's commands may be about one slot each
	slot       int  // else the one that all of them are about; -1: there was none yet
	noRoom     bool // no memory can be had for commands that need some
	repeatable bool // see transact
	changes    int64
	took       int64  // ns of the latest run
	db         int32  // that was selected before
	counted    string // the last error that a command gave the script

	tx          *engine.Tx
	run         script.Run
	running     *scripting.Execution // on a worker
	batch       engine.Batch
	enter       func(*engine.Tx) // body, made once
	outOfMemory func() error     // short, likewise
	sub         engine.Call      // the call of the script

	// clusterMode.prepareScript sets these once per host.
	encode     func() []byte
	prefetcher engine.Prefetcher
}

// newHost makes a host; they are used again, for one is larger than most scripts'
// garbage.
func newHost() any {
	h := new(scriptHost)
	h.enter, h.outOfMemory = h.body, h.refuseForMemory
	return h
}

func (s *session) host(c *engine.Call) *scriptHost {
	h := s.srv.scriptHosts.Get().(*scriptHost)
	h.session, h.call = s, c
	return h
}

func (h *scriptHost) release() {
	pool, keys := &h.session.srv.scriptHosts, h.sub.Keys[:0]
	*h = scriptHost{enter: h.enter, encode: h.encode, prefetcher: h.prefetcher, outOfMemory: h.outOfMemory}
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
		h.session.srv.stats.Shared().Record(request.FigureOf(cmd), 0, stats.Rejected)
	}
}

// Refuse returns an error if the script may not call a command.
func (h *scriptHost) Refuse(cmd *command.Command, args [][]byte) error {
	return h.session.check(inScript, checkState{script: h}, cmd, args)
}

// blocks tells whether a command would wait for the stripes that the script holds.
func (h *scriptHost) blocks(cmd *command.Command, args [][]byte) bool {
	own := &h.session.srv.locals[cmd.ID()]
	return own.run != nil && request.MayWait(cmd) && cmd.Flags&(command.Fast|command.NoScript) == 0 &&
		(own.unlocked == nil || !own.unlocked(h.session, args))
}

// allowedInTests tells whether a command flagged noscript may run in scripts that were opened to such.
func (h *scriptHost) allowedInTests(cmd *command.Command) bool {
	return h.session.srv.locals[cmd.ID()].tested && (!cmd.Is(command.Protected) || h.session.mayDebug())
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
	s, c, outer := h.session, &h.sub, h.call
	if c.DB == nil {
		c.DB, c.Now, c.Rand, c.Settings = outer.DB, outer.Now, outer.Rand, outer.Settings
		c.NoTouch, c.Origin, c.Node = outer.NoTouch, outer.Origin, outer.Node
		c.Budget = outer.Budget
	}
	c.Budget.Held, c.Budget.Copied, c.Budget.ToScript = 0, true, true
	if h.repeatable && !cmd.Is(command.Read) {
		h.repeatable, h.tx.Attempt().OnShortage = false, command.Overdraw
	}
	c.Cmd, c.Args, c.Out, c.Scripted = cmd, args, out, true
	failures := out.Errors()
	var began int64
	timed := !sharesClock(cmd) || s.srv.stats.Exact()
	if timed {
		began = executionClock(h.tx)
	}
	if own := s.srv.locals[cmd.ID()].run; own != nil && request.Publishes(cmd) && h.tx.Attempt().Speculative() {
		s.publishAfterCommit(h.tx, c)
	} else if own != nil {
		own(s, c)
	} else {
		c.Tracked, c.ReplyUnused = s.tracks(cmd), h.run.ReplyUnused()
		if s.undeclared != nil && request.Cacheable(cmd) {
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
	}
	if timed {
		s.noteSlowCall(cmd, args, c.Now, executionClock(h.tx)-began)
	}
	failed := out.Errors() != failures
	if failed {
		h.count(out.LastError(), out.LastErrorCode())
	} else if cmd.Is(command.Empties) {
		h.noteFlush(cmd, args)
	}
	s.srv.stats.Shared().Record(request.FigureOf(cmd), 0, request.OutcomeOf(failed))
	if s.srv.monitors.Active() {
		monitorConn{s}.showCalled(cmd, args)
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
	if h.tx.Run(c); c.Out.Len() < reserve.Slack {
		a.OnShortage = command.Overdraw
	}
}

// count enters an error that the script gets in the figures.
func (h *scriptHost) count(text, code string) {
	h.session.srv.stats.Errors.Add(code)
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
	return !h.session.limited() || h.session.may(cmd, args)
}

// Log is redis.log.
func (h *scriptHost) Log(level int, text string) {
	levels := [...]slog.Level{slog.LevelDebug, slog.LevelDebug, slog.LevelInfo, slog.LevelWarn}
	h.session.srv.logger.Log(context.Background(), levels[level], text)
}
