package server

import (
	"errors"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/script"
)

// What a check returns besides nil, which passes the command on, and the error that its client
// reads.
var (
	errWait   = errors.New("the command cannot run yet and will be retried automatically")
	errQueued = errors.New("the command was queued and will run at EXEC")
	errWorker = errors.New("the command may be slow and will run in the background")
)

// checkContext is the point at which a command is checked.
type checkContext uint8

const (
	fromClient    checkContext = iota // a client has sent the command
	inExec                            // EXEC runs a command that passed fromClient when it was queued
	atScriptStart                     // EVAL or FCALL starts a script, which is checked by the flags that it declares
	inScript                          // a script calls the command
)

// checkState is the state of a checkContext. Exactly one field is set.
type checkState struct {
	loop   *execContext // fromClient
	exec   *execution   // inExec
	script *scriptHost  // atScriptStart and inScript
}

// check runs the pre-command checks of a context in Redis's order, and returns the first error.
//
// Each row has a cheap condition, its contexts, and then the check. The condition comes first if it is rarely
// true and safe to read in every context, so GET and SET leave most rows after one test.
// A check runs at most once, because its result may change and some have side effects.
// The rows are plain if statements because a switch with an error-storing helper costs about 100 more instructions.
func (s *session) check(at checkContext, state checkState, cmd *command.Command, args [][]byte) error {
	srv, l, x, h := s.srv, state.loop, state.exec, state.script
	flags, inMulti := cmd.Flags, at == fromClient && s.inMulti()
	if inMulti {
		flags = s.flagsInMulti(cmd, args)
		l.flags = flags
	} else if at == atScriptStart {
		flags = h.startFlags()
	}
	writes, grows := flags&command.Write != 0, flags&command.DenyOOM != 0

	if at == fromClient && l.pipeline != nil {
		if err := l.pipeline.check(l, cmd, args); err != nil {
			return err
		}
	}

	// Admission and permissions.
	if srv.joining.Closed() && at == fromClient {
		if err := s.checkMember(cmd); err != nil {
			s.noteForbidden(cmd, args)
			return err
		}
	}
	if cmd.Is(command.NoAuth) && at == fromClient {
		if err := s.checkLoginDelay(cmd, args); err != nil {
			return err
		}
	}
	if srv.scripts.Active() && at == fromClient {
		if err := s.checkScripts(cmd, args); err != nil {
			s.noteForbidden(cmd, args)
			return err
		}
	}
	if cmd.Is(command.Protected) && at == fromClient {
		if err := s.checkDebug(); err != nil {
			return err
		}
	}
	if at == fromClient && !s.is(authenticated) {
		if err := s.checkLogin(cmd); err != nil {
			return err
		}
	}
	if at == inScript && cmd.Is(command.NoScript) && !h.allowedInTests(cmd) {
		return errScriptForbid
	}
	if at == fromClient && s.limited() {
		if err := s.checkACL(l, cmd, args); err != nil {
			return err
		}
	}
	if at == inExec {
		if err := s.forbidQueued(cmd, args, x.call.Now); err != nil {
			return err
		}
	}
	if at == inScript {
		if err := s.forbidScript(h.call, cmd, args); err != nil {
			return err
		}
	}

	// The cluster.
	if srv.splitPause.Closed() && at == fromClient {
		if err := s.checkSplit(cmd); err != nil {
			return err
		}
	}
	if srv.throttle.Full() && at == fromClient {
		if err := s.checkTurn(l, cmd); err != nil {
			return err
		}
	}
	if at == atScriptStart && h.flags&script.NoCluster != 0 && srv.mode.sharded(s) {
		return errScriptNoCluster
	}
	if at == inExec || at == inScript {
		if err := s.checkOneSlot(cmd, args); err != nil {
			return err
		}
	}
	if cmd.Recent != nil && (at == fromClient || at == inScript) {
		if err := srv.checkUpgraded(cmd, args); err != nil {
			return err
		}
	}
	if s.onClusterPort && at == fromClient {
		if err := srv.mode.checkClusterPort(s, cmd, args, flags); err != nil {
			return err
		}
	}

	// Persistence and replication. A script that has already written may continue to write.
	if srv.loads() && at == fromClient {
		if err := checkLoading(flags); err != nil {
			return err
		}
	}
	if writes && (at == fromClient || at == atScriptStart || at == inScript && !h.run.Wrote()) {
		if err := srv.checkWritable(); err != nil {
			return err
		}
	}
	if at == inScript && srv.isReplica() && flags&command.Stale == 0 && srv.master.MasterDown() {
		return errScriptStale
	}
	if writes && srv.isReplica() && at != inExec && srv.master.ReadOnly() {
		return errReadOnly
	}
	if at == atScriptStart && writes && cmd.Is(command.Read) {
		return errWriteInRO
	}
	if srv.isReplica() && (at == fromClient || at == atScriptStart) && flags&command.Stale == 0 && srv.master.MasterDown() {
		return errMasterDown
	}

	// Commands that MULTI cannot queue.
	if inMulti {
		if err := s.checkMulti(cmd); err != nil {
			return err
		}
	}

	// Stripes that may stay locked for long.
	if at == fromClient && l.probesStripes {
		if err := s.checkStripes(l, cmd, args); err != nil {
			return err
		}
	}

	// Memory.
	if grows && at == fromClient {
		if err := s.checkMemory(l, cmd); err != nil {
			return err
		}
	}
	if at == atScriptStart && s.execTx == nil && !srv.evictForScript(h.call.Now, s.onWorker()) {
		if err := h.refuseForMemory(); err != nil {
			return err
		}
	}
	if at == inScript && grows && h.noRoom && h.changes == 0 {
		return errScriptCommand
	}

	// The locks that the transaction or script holds.
	if at == inScript {
		if err := h.checkLocks(cmd, args); err != nil {
			return err
		}
	}
	if at == inExec && leavesBatch(x.tx, cmd, args) {
		return errExecForeign
	}

	// Prefix quotas.
	if (cmd.Is(command.Write) || grows) && srv.ks.Bounded() && at == fromClient {
		if err := s.enforceQuotas(l, cmd, args); err != nil {
			return err
		}
	}
	if at == inScript && h.tx != nil && h.changes == 0 && srv.ks.Bounded() {
		if err := h.tx.AdmitQuotas(cmd, args); err != nil {
			return err
		}
	}

	// The connection's state, and when and where the command runs.
	if len(args) > fewBlockingArgs && at == fromClient && cmd.Is(command.Blocking) && !inMulti {
		if err := srv.checkBlockingKeys(args); err != nil {
			return err
		}
	}
	if s.subs.Load() != nil && at == fromClient {
		if err := s.checkSubscriber(cmd); err != nil {
			return err
		}
	}
	if srv.pauses.On() && at == fromClient {
		if err := s.checkPause(l, cmd, args); err != nil {
			return err
		}
	}
	if at == fromClient && l.begun != nil {
		if err := s.checkInflight(l, cmd, args); err != nil {
			return err
		}
	}
	if inMulti {
		if err := s.checkQueueMemory(l, cmd, args); err != nil {
			return err
		}
	}
	if inMulti {
		if err := s.checkQueued(cmd); err != nil {
			return err
		}
	}
	if at == fromClient && (inMulti || cmd.Is(command.NoMandatoryKeys) && srv.runsInline || writes && cmd.ReturnsData(args)) {
		if err := s.checkReplyTurn(l, cmd, args); err != nil {
			return err
		}
	}
	if (inMulti || cmd.Is(command.NoMandatoryKeys)) && at == fromClient && !srv.log.MayBlock() {
		if err := s.checkBatchMemory(l, cmd, args); err != nil {
			return err
		}
	}
	if flags&command.PubSub != 0 && at == fromClient {
		if err := s.checkCongestion(l, cmd); err != nil {
			return err
		}
	}
	if at == fromClient {
		if err := s.checkWorker(l, cmd, args); err != nil {
			return err
		}
	}
	return nil
}

// checkLocks refuses a command that would block, or that needs keys which the script has not locked.
func (h *scriptHost) checkLocks(cmd *command.Command, args [][]byte) error {
	s := h.session
	switch {
	case h.blocks(cmd, args):
		return errScriptForbid
	case h.declared && !h.declaresKeys(cmd, args):
		return errUndeclared
	case s.onClusterPort && !h.declared && h.leavesSlot(cmd, args):
		return errScriptSlots
	case h.tx != nil && leavesBatch(h.tx, cmd, args):
		return s.severalSlots(errScriptForeign)
	}
	return nil
}
