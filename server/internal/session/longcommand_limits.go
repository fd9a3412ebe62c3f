package session

import (
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/claim"
	"github.com/cachedserver/cached/server/reserve"
)

const (
	// deletionLag delays a refusal, because a follower applies deletions after they were acknowledged.
	deletionLag = 200 * time.Millisecond
)

// checkLongSize refuses a command as soon as its next argument is announced, if that makes it too large.
// The argument is then discarded as it arrives, so nothing is evicted for it.
func (s *session) checkLongSize(long *longCommand) {
	if long.refusal != nil {
		return
	}
	start, length, _ := s.parser.Pending()
	values := int64(long.omitted + length)
	if limit := s.requestLimit(); limit > 0 && values+int64(start) > limit {
		long.refuse(claim.ErrTooLarge(values+int64(start), limit, s.srv.ks.MaxMemory()))
	} else if long.cmd.Is(command.Write) {
		if err := s.srv.mode.checkWriteSize(values); err != nil {
			long.refuse(err)
		}
	}
}

// requestLimit returns the size of the largest request that maxmemory allows; 0 is no limit.
func (s *session) requestLimit() int64 {
	srv := s.srv
	bounded := srv.config.Int("maxmemory-clients") == 0 && !s.settings.NoEvict() // if set, it closes the client as in Redis
	return claim.RequestLimit(srv.ks.MaxMemory(), srv.clientMemory.bound.Load(), bounded)
}

// admitLong reports whether keys may be evicted for a long command. It refuses a write that cannot fit, before
// they are evicted in vain.
func (s *session) admitLong(long *longCommand) bool {
	srv, size := s.srv, int64(long.omitted)
	if !srv.ks.Evicts() || srv.loads() || srv.isReplica() {
		return false
	}
	if !long.cmd.Is(command.DenyOOM) {
		return s.scripted(long.cmd) // it may not write at all, so it is not refused
	}
	if long.fitting >= size {
		return true
	}
	free := long.buffered + srv.ks.ChargedTo(reserve.Requests) - srv.ks.Over()
	switch most := claim.LargestWrite(free, srv.ks.Evictable(), srv.ks.MaxMemory(), srv.clustered); {
	case size <= most:
		long.fitting = size
	case long.delayed:
		long.refuse(claim.ErrCannotFit(size, most))
	default:
		long.delayed = true
		s.parkFor(forMemory, deletionLag)
	}
	return long.fitting == size
}

// foreseeRefusal returns an error if a replicated write whose arguments have the given size is bound to be refused.
func (s *session) foreseeRefusal(cmd *command.Command, size int64) error {
	srv := s.srv
	if cmd == nil || !cmd.Is(command.Write) || !srv.clustered {
		return nil
	}
	if err := srv.mode.checkWriteSize(size); err != nil && !s.batch.InMulti() {
		return err
	}
	if !cmd.Is(command.DenyOOM) || !srv.ks.Evicts() || cmd.OneKey() == 0 && !srv.ks.Layout().Single() { // its parts may fit
		return nil
	}
	most := claim.LargestWrite(srv.ks.ChargedTo(reserve.Requests)-srv.ks.Over(), srv.ks.Evictable(), srv.ks.MaxMemory(), srv.clustered)
	if size > max(most, reserve.Eviction.Of(srv.ks.MaxMemory())) { // a smaller write may fit after pending deletions
		return claim.ErrCannotFit(size, most)
	}
	return nil
}

// beginsForbidden reports whether the start of the incomplete request in text suffices to deny it to the user.
func (s *session) beginsForbidden(cmd *command.Command, text []byte) bool {
	if cmd == nil || !s.limited() {
		return false
	}
	const examined = 1 << 10
	var p protocol.Parser
	text = text[:min(len(text), examined)]
	if _, _, err := p.Next(text, nil, s.limits()); err != nil {
		return false
	}
	return !s.user().Rules().MayBegin(cmd, p.Head(text))
}

// refuse discards the command's arguments. The client gets err when the command is complete.
func (long *longCommand) refuse(err error) {
	long.refusal = err
	long.releaseBuffers()
	long.session.caller.Reservation().Release()
}
