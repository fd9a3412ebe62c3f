package session

import (
	"errors"

	"github.com/cachedserver/cached/server/internal/claim"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/store"
)

// projectedSize returns the size that the incomplete request in text would have if its remaining arguments
// were like the earlier ones.
func (s *session) projectedSize(text []byte) int64 {
	start, length, following := s.parser.Pending()
	if start == 0 {
		return int64(len(text))
	}
	count, _ := request.ArgumentCount(text)
	return int64(start+length) / int64(count-following) * int64(count)
}

// needsSpool reports whether the incomplete request in text is projected to come close to the request limit, to be
// refused, or to be a large deletion. omitted counts its bytes outside text.
func (s *session) needsSpool(text []byte, omitted int) bool {
	if len(text) < store.LongString || text[0] != '*' {
		return false
	}
	// An input buffer grows in steps, so its capacity reaches the limit before its contents do.
	limit := s.requestLimit()
	cmd, size := s.incompleteCommand(text), s.projectedSize(text)+int64(omitted)
	doomed := omitted == 0 && (s.foreseeRefusal(cmd, size) != nil || s.beginsForbidden(cmd, text))
	if limit == 0 || size <= limit*2/3 && !doomed && !s.packsDeletion(cmd, size) {
		return false
	}
	// A lower limit on client buffers closes the client, as in Redis.
	clients := s.srv.clientMemory.bound.Load()
	return s.srv.config.Int("client-query-buffer-limit") >= limit && (clients <= 0 || clients >= limit || s.settings.NoEvict())
}

// beginSpool moves the incomplete request in text to a spool. It returns the number of bytes at the end of text
// that it has not taken.
func (s *session) beginSpool(long *longCommand, text []byte) (left int) {
	r := request.NewSpooled(s.srv.config.String("dir"), text, int64(long.omitted), s.requestLimit())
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
	} else if first := s.startOfSpooled(long); first != nil {
		if s.dispatchSpooled(l, long, first) {
			used++
		}
		return used
	} else if refusal := s.foreseeRefusal(long.cmd, r.Payload()); refusal != nil {
		err = refusal
	} else if !s.reserve(r.InFile(), r.Size()) {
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
func (s *session) startOfSpooled(long *longCommand) (first [][]byte) {
	if long.omitted > 0 || !errors.Is(long.refusal, errForbidden) && !s.packsDeletion(long.cmd, long.spooled.Size()) {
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
