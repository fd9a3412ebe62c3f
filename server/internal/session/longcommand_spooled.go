package session

import (
	"errors"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/claim"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/store"
)

// needsSpool reports whether the incomplete request in text is projected to come close to the request limit, to be
// refused, or to be a large deletion. omitted counts its bytes outside text.
func (s *session) needsSpool(text []byte, omitted int) bool {
	if len(text) < store.LongString || text[0] != '*' {
		return false
	}

	size := request.ProjectedSize(&s.parser, text) + int64(omitted) + request.Overhead(text)
	in := s.incoming(request.CommandOf(s.srv.enabled, text), size)
	doomed := omitted == 0 && (s.srv.claims.ForeseeRefusal(in) != nil || s.beginsForbidden(in.Cmd, text))
	return s.srv.claims.Spools(in, doomed || s.packsDeletion(in.Cmd, in.Size))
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

// beginSpool moves the incomplete request in text to a spool. It returns the number of bytes at the end of text
// that it has not taken.
func (s *session) beginSpool(long *longCommand, text []byte) (left int) {
	dir := s.srv.config.String("dir")
	if s.srv.ks.Layout().KindIn(s.caller.DB()) == layout.Cache { // its keys never reach a file
		dir = ""
	}
	r := request.NewSpooled(dir, text, int64(long.omitted), s.srv.claims.Limit(s.incoming(long.cmd, 0)))
	used, _ := r.Take(text, s.limits()) // serveSpooled meets an error again
	long.spooled, long.text = r, nil
	s.parser.Reset()
	return len(text) - used
}

// serveSpooled takes the request's bytes from in. At the last byte, it refuses or runs the request.
func (s *session) serveSpooled(l *execContext, long *longCommand, in []byte) (used int) {
	r := long.spooled
	used, err := r.Take(in, s.limits())
	if err != nil {
		s.endLong(long)
		return s.abort(l, len(in), err)
	}
	if !r.AtLastArgument() || used == len(in) || !s.conn.More() {
		return used
	}
	if r.TooLarge() {
		err = claim.ErrTooLarge(r.Size()+1, r.Limit(), s.srv.ks.MaxMemory())
	} else if first := long.startOfSpooled(); first != nil {
		if s.dispatchSpooled(l, long, first) {
			used++
		}
		return used
	} else if size := r.Size() + r.Overhead(); size >= r.Limit() {
		err = claim.ErrTooLarge(size+1, r.Limit(), s.srv.ks.MaxMemory())
	} else if refusal := s.srv.claims.ForeseeRefusal(s.incoming(long.cmd, r.Payload())); refusal != nil {
		err = refusal
	} else if s.awaitClaim(s.claim.ReceiveSpooled(s.incoming(long.cmd, size), r.InFile()+r.Overhead())) != nil {
		return used
	} else if long.text, err = r.Load(1); err == nil {
		long.closeSpool()
		return used + s.parseLong(l, long, in[used:used+1])
	}
	var name []byte
	if long.cmd != nil {
		name = []byte(long.cmd.Name)
	}
	s.reject(l, long.cmd, [][]byte{name}, err)
	s.endRun(l)
	s.endLong(long)
	s.dispatched(l)
	return used + 1
}

// startOfSpooled returns the first arguments of a complete request that is forbidden or is a large deletion. It returns
// nil for any other request, which must be loaded.
func (long *longCommand) startOfSpooled() (first [][]byte) {
	if long.omitted > 0 || !errors.Is(long.refusal, errForbidden) && !long.session.packsDeletion(long.cmd, long.spooled.Size()) {
		return nil
	}
	_ = long.spooled.EachPiece(func(args [][]byte) bool { // the caller meets an error again
		first = args
		return false
	})
	return first
}

// dispatchSpooled dispatches a request by its first arguments. It returns false if the session must wait first.
func (s *session) dispatchSpooled(l *execContext, long *longCommand, first [][]byte) (taken bool) {
	long.deletion = long.spooled.Spool
	if !s.dispatchLong(l, long, first, int(long.spooled.Size())) {
		long.deletion = nil
		return false
	}
	s.removals.ExpectAny() // first has only some of the keys
	long.spooled = nil
	s.endLong(long)
	s.dispatched(l)
	return true
}

func (long *longCommand) closeSpool() {
	if long.spooled != nil {
		long.spooled.Close()
		long.spooled = nil
	}
}
