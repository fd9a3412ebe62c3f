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

// checkContext is the point at which a command is checked. The contexts are array types of different
// lengths, so the compiler builds one copy of check for each and drops the rows of the others.
type checkContext interface {
	fromClient | inExec | atScriptStart | inScript
}

type (
	fromClient    [0]struct{} // a client has sent the command
	inExec        [1]struct{} // EXEC runs a command that passed fromClient when it was queued
	atScriptStart [2]struct{} // EVAL or FCALL starts a script, which is checked by the flags that it declares
	inScript      [3]struct{} // a script calls the command
)

// checkState is the state of a checkContext. Exactly one field is set.
type checkState struct {
	loop   *execContext // fromClient
	exec   *execution   // inExec
	script *scriptHost  // atScriptStart and inScript
}

// check runs the pre-command checks of context C in Redis's order, and returns the first error.
//
// Each row names its contexts, then a cheap condition, then the check, so GET and SET test little more
// than a few flags. A check runs at most once, because its result may change and some have side effects.
func check[C checkContext](s *session, state checkState, cmd *command.Command, args [][]byte) (err error) {
	var c C
	client, exec := len(c) == len(fromClient{}), len(c) == len(inExec{})
	start, scripted := len(c) == len(atScriptStart{}), len(c) == len(inScript{})

	srv, l, x, h := s.srv, state.loop, state.exec, state.script
	flags, inMulti := cmd.Flags, client && s.inMulti()
	if inMulti {
		flags = s.flagsInMulti(cmd, args)
		l.flags = flags
	} else if start {
		flags = h.startFlags()
	}
	writes, grows := flags&command.Write != 0, flags&command.DenyOOM != 0

	switch {
	case client && l.pipeline != nil && stops(&err, l.pipeline.check(l, cmd, args)):

	// Admission and permissions.
	case client && srv.admission.joining.Load() && stops(&err, s.checkMember(cmd)):
	case client && cmd.Is(command.NoAuth) && stops(&err, s.checkLoginDelay(cmd, args)):
	case client && srv.scripts.Active() && stops(&err, s.checkScripts(cmd, args)):
	case client && cmd.Is(command.Protected) && stops(&err, s.checkDebug()):
	case client && !s.is(authenticated) && stops(&err, s.checkLogin(cmd)):
	case scripted && cmd.Is(command.NoScript) && !h.allowedInTests(cmd):
		return errScriptForbid
	case client && s.limited() && stops(&err, s.checkACL(l, cmd, args)):
	case exec && stops(&err, s.forbidQueued(cmd, args, x.call.Now)):
	case scripted && stops(&err, s.forbidScript(h.call, cmd, args)):

	// The cluster.
	case client && srv.throttle.Full() && stops(&err, s.checkTurn(l, cmd)):
	case start && h.flags&script.NoCluster != 0 && srv.mode.sharded(s):
		return errScriptNoCluster
	case (exec || scripted) && stops(&err, s.checkOneSlot(cmd, args)):
	case (client || scripted) && cmd.Recent != nil && stops(&err, srv.checkUpgraded(cmd, args)):
	case client && s.onClusterPort && stops(&err, srv.mode.checkClusterPort(s, cmd, args, flags)):

	// Persistence and replication. A script that has already written may continue to write.
	case client && srv.loads() && stops(&err, checkLoading(flags)):
	case (client || start || scripted && !h.run.Wrote()) && writes && stops(&err, srv.checkWritable()):
	case scripted && srv.isReplica() && flags&command.Stale == 0 && srv.master.MasterDown():
		return errScriptStale
	case (client || start || scripted) && writes && srv.isReplica() && srv.master.ReadOnly():
		return errReadOnly
	case start && writes && cmd.Is(command.Read):
		return errWriteInRO
	case (client || start) && srv.isReplica() && flags&command.Stale == 0 && srv.master.MasterDown():
		return errMasterDown

	// Commands that MULTI cannot queue.
	case client && inMulti && stops(&err, s.checkMulti(cmd)):

	// Stripes that may stay locked for long.
	case client && l.probesStripes && stops(&err, s.checkStripes(l, cmd, args)):

	// Memory.
	case client && grows && stops(&err, s.checkMemory(l, cmd)):
	case start && s.execTx == nil && !srv.evictForScript(h.call.Now, s.onWorker()) && stops(&err, h.refuseForMemory()):
	case scripted && grows && h.noRoom && h.changes == 0:
		return errScriptCommand

	// The locks that the transaction or script holds.
	case scripted && h.blocks(cmd, args):
		return errScriptForbid
	case scripted && h.declared && !h.declaresKeys(cmd, args):
		return errUndeclared
	case scripted && s.onClusterPort && !h.declared && h.leavesSlot(cmd, args):
		return errScriptSlots
	case scripted && h.tx != nil && leavesBatch(h.tx, cmd, args):
		return s.severalSlots(errScriptForeign)
	case exec && leavesBatch(x.tx, cmd, args):
		return errExecForeign

	// Prefix quotas.
	case client && (cmd.Is(command.Write) || grows) && srv.ks.Bounded() && stops(&err, s.enforceQuotas(l, cmd, args)):
	case scripted && h.tx != nil && h.changes == 0 && srv.ks.Bounded() && stops(&err, h.tx.AdmitQuotas(cmd, args)):

	// The connection's state, and when and where the command runs.
	case client && len(args) > fewBlockingArgs && cmd.Is(command.Blocking) && !inMulti && stops(&err, srv.checkBlockingKeys(args)):
	case client && s.subs.Load() != nil && stops(&err, s.checkSubscriber(cmd)):
	case client && srv.pauses.On() && stops(&err, s.checkPause(l, cmd, args)):
	case client && l.begun != nil && stops(&err, s.checkInflight(l, cmd, args)):
	case client && inMulti && stops(&err, s.checkQueueMemory(l, cmd, args)):
	case client && inMulti && stops(&err, s.checkQueued(cmd)):
	case client && (inMulti || cmd.Is(command.NoMandatoryKeys) && srv.runsInline || writes && cmd.ReturnsData(args)) &&
		stops(&err, s.checkReplyTurn(l, cmd, args)):
	case client && (inMulti || cmd.Is(command.NoMandatoryKeys)) && !srv.log.MayBlock() && stops(&err, s.checkBatchMemory(l, cmd, args)):
	case client && flags&command.PubSub != 0 && stops(&err, s.checkCongestion(l, cmd)):
	case client && stops(&err, s.checkWorker(l, cmd, args)):
	}
	return err
}

// stops stores the result of a check in err, and reports whether it ends the list.
func stops(err *error, result error) bool {
	*err = result
	return result != nil
}
