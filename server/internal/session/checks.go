package session

import (
	"time"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admit"
	"github.com/cachedserver/cached/server/internal/persistence"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/stats"
)

// checkDebug refuses DEBUG and the like where enable-debug-command does.
func (s *session) checkDebug() error {
	if s.mayDebug() {
		return nil
	}
	return errDebugOff
}

func (s *session) mayDebug() bool {
	switch s.srv.config.String("enable-debug-command") {
	case "yes":
		return true
	case "local":
		return s.onThisMachine()
	}
	return false
}

// checkLogin refuses a client that has not logged in, unless nobody has to.
func (s *session) checkLogin(cmd *command.Command) error {
	if cmd.Is(command.NoAuth) || !s.srv.auth.NeedsPassword() {
		return nil
	}
	return protocol.ErrNoAuth
}

// checkACL refuses what the user's rules do not allow.
func (s *session) checkACL(l *execContext, cmd *command.Command, args [][]byte) error {
	if s.may(cmd, args) {
		return nil
	}
	s.noteForbidden(cmd, args)
	return s.forbid(cmd, args, l.call.Now)
}

// checkLoading refuses what needs the keyspace while that is read from disk or from a master.
func checkLoading(flags command.Flags) error {
	if flags&command.Loading != 0 {
		return nil
	}
	return protocol.ErrLoading
}

// checkWritable refuses writes while the disk fails or replicas are missing. Neither stops the cache.
func (srv *Service) checkWritable(db int, cmd *command.Command) error {
	onlyCache := srv.ks.Layout().KindIn(db) == layout.Cache && !cmd.Is(command.Swaps) && cmd.Name != "FLUSHALL"
	if err := srv.disk.Fault(); err != nil && !onlyCache {
		return persistence.ErrDisk(err)
	}
	return srv.mode.checkReplicas(onlyCache)
}

// checkMulti refuses a command that cannot be queued.
func (s *session) checkMulti(cmd *command.Command) error {
	if cmd.Is(command.NoMulti) {
		return errNoMulti
	}
	return s.srv.mode.checkQueueable(cmd)
}

// checkMemory evicts for a write, and refuses it if nothing more may be evicted. What a loop
// cannot wait for is left to a worker.
func (s *session) checkMemory(l *execContext, cmd *command.Command) error {
	if l.probesStripes && s.srv.runsInline && !s.batch.InMulti() && s.srv.ks.Over() > 0 {
		l.evictFirst = true // the victim's stripe may stay locked for long
		return nil
	}
	if !l.evictForWrite(s.srv) || s.srv.mode.fullFor(s, cmd) {
		return s.srv.ks.FullError()
	}
	return nil
}

// explainOOM replaces a partition's OOM reply, which starts at mark, with the node's own. The partition cannot name
// the policy, because all replicas must compute the same reply.
func (s *session) explainOOM(out *protocol.Writer, mark int) {
	if reply, _ := out.Since(mark); string(reply) == "-"+string(protocol.ErrOOM)+"\r\n" {
		out.Truncate(mark)
		out.Raw([]byte("-" + s.srv.ks.FullError() + "\r\n"))
	}
}

// evictForWrite evicts as much as a loop can wait for. False: the policy lets nothing more be
// evicted.
func (l *execContext) evictForWrite(srv *Service) bool {
	if srv.evictsOnWorker() {
		l.evictFirst = true
		return true
	}
	status := srv.log.PerformEvictions(l.call.Now)
	l.evictFirst = status == engine.EvictRunning
	return status != engine.EvictFailed
}

// checkSubscriber refuses, in RESP2, commands whose reply nobody could tell from a message.
func (s *session) checkSubscriber(cmd *command.Command) error {
	if s.push.Subscribed() && s.caller.Proto() == 2 && !s.srv.locals[cmd.ID()].listening {
		return errListening(cmd)
	}
	return nil
}

// checkInflight has a command wait for those before it in the pipeline, unless it is queued by
// MULTI or can be submitted with them.
func (s *session) checkInflight(l *execContext, cmd *command.Command, args [][]byte) error {
	own := &s.srv.locals[cmd.ID()]
	if s.batch.InMulti() && !own.atOnce || own.run == nil && l.flags&(command.Unbounded|command.Blocking|command.Agreed) == 0 &&
		!l.evictFirst && !s.claim.Congested(l.begun.reads, l.localReplies()) && !s.spans(cmd, args) && !s.mayRunLong(cmd, args) && !s.srv.mode.waitsForOrder(s, l, cmd, args) {
		return nil
	}
	s.sendsBatches = s.sendsBatches || request.IsBlockingPop(cmd)
	return errWait // submit parks the session
}

// checkQueued has a transaction's commands wait for EXEC.
func (s *session) checkQueued(cmd *command.Command) error {
	if s.srv.locals[cmd.ID()].atOnce {
		return nil
	}
	return errQueued
}

// checkWorker has a worker run what may take long, since other clients wait for the loop.
func (s *session) checkWorker(l *execContext, cmd *command.Command, args [][]byte) error {
	if l.evictFirst || l.flags&command.Unbounded != 0 || s.changesSharedConfig(cmd) || s.mayRunLong(cmd, args) ||
		l.pipeline != nil && cmd.HasKeys() ||
		(s.srv.log.MayBlock() || s.srv.engine.EvictionPaused()) && s.runsBatch(cmd, args) {
		return errWorker
	}
	return nil
}

// blocksScript tells whether a command would wait for the stripes that the calling script holds.
func (s *session) blocksScript(cmd *command.Command, args [][]byte) bool {
	own := &s.srv.locals[cmd.ID()]
	return own.run != nil && request.MayWait(cmd) && cmd.Flags&(command.Fast|command.NoScript) == 0 &&
		(own.unlocked == nil || !own.unlocked(s, args))
}

// allowedInTests tells whether a command flagged noscript may run in scripts that were opened to such.
func (s *session) allowedInTests(cmd *command.Command) bool {
	return s.srv.locals[cmd.ID()].tested && (!cmd.Is(command.Protected) || s.mayDebug())
}

// checkCongestion makes a publisher wait while unsent messages displace keys.
func (s *session) checkCongestion(l *execContext, cmd *command.Command) error {
	if !request.Publishes(cmd) || l.begun != nil || l.pipeline != nil {
		return nil
	}
	for _, barrier := range [...]*admit.Barrier{s.srv.net.Congestion(), s.srv.mode.peerCongestion()} {
		if barrier == nil {
			continue
		}
		if ticket := barrier.Wait(s.wake); ticket.Waiting() {
			s.park(forBuffers, ticket, stats.Nanotime())
			return errWait
		}
	}
	return nil
}

// checkPause suspends the session if CLIENT PAUSE delays its command.
func (s *session) checkPause(l *execContext, cmd *command.Command, args [][]byte) error {
	if !s.srv.pauses.Holds(l.flags|s.srv.batches.FlagsOf(cmd, args), time.Now()) {
		return nil
	}
	return s.awaitBarrier(forPause, s.srv.pauses.Wait(s.wake), cmd)
}
