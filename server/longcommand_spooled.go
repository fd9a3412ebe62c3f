package server

import (
	"bytes"
	"errors"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/store"
)

// spooledRequest is a request of many short arguments that may turn out to exceed the request limit.
//
// RESP does not announce a request's size. Buffering the request would evict keys before it is refused, and
// refusing it on an estimate would refuse valid requests. It therefore waits in a spool until its size is known.
type spooledRequest struct {
	*requestSpool
	name      []byte // of the command
	limit     int64
	size      int64  // bytes so far, including long arguments that came earlier
	payload   int64  // bytes of the spooled arguments, without their framing
	missing   int    // bytes until the next argument's header
	following int    // arguments whose header has not been read
	header    []byte // scratch space of scan
}

// argumentCount returns the number of arguments and the length of the first line of a valid request.
func argumentCount(text []byte) (count, line int) {
	end := bytes.IndexByte(text, '\r')
	n, _ := protocol.ParseInt(text[1:end])
	return int(n), end + len("\r\n")
}

// projectedSize returns the size that the incomplete request in text would have if its remaining arguments
// were like the earlier ones.
func (s *session) projectedSize(text []byte) int64 {
	start, length, following := s.parser.Pending()
	if start == 0 {
		return int64(len(text))
	}
	count, _ := argumentCount(text)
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
	r := &spooledRequest{requestSpool: newSpool(s.srv.config.String("dir")), limit: s.requestLimit(), size: int64(long.omitted)}
	if long.cmd != nil {
		r.name = []byte(long.cmd.Name)
	}
	r.following, r.missing = argumentCount(text)
	used, _ := r.take(text, s.limits()) // serveSpooled meets an error again
	long.spooled, long.text = r, nil
	s.parser.Reset()
	return len(text) - used
}

// serveSpooled takes the request's bytes from in. At the last byte, it refuses or runs the request.
func (s *session) serveSpooled(l *execContext, long *longCommand, in []byte) (used int) {
	r := long.spooled
	used, err := r.take(in, s.limits())
	if err != nil {
		s.endLong(long)
		return s.abort(l, len(in), err)
	}
	if r.following > 0 || used == len(in) || !s.conn.More() {
		return used
	}
	if r.tooLarge() {
		err = errRequestTooLarge(r.size+1, r.limit, s.srv.ks.MaxMemory())
	} else if first := s.startOfSpooled(long); first != nil {
		if s.dispatchSpooled(l, long, first) {
			used++
		}
		return used
	} else if refusal := s.foreseeRefusal(long.cmd, r.payload); refusal != nil {
		err = refusal
	} else if !s.reserve(r.inFile.Size, r.size) {
		return used
	} else if long.text, err = r.read(1); err == nil {
		long.closeSpool()
		return used + s.parseLong(l, long, in[used:used+1])
	}
	s.reject(l, long.cmd, [][]byte{r.name}, err)
	s.endRun(l)
	s.endLong(long)
	s.dispatched(l)
	return used + 1
}

// startOfSpooled returns the first arguments of a complete request that is forbidden or is a large deletion. It returns
// nil for any other request, which must be loaded.
func (s *session) startOfSpooled(long *longCommand) (first [][]byte) {
	if long.omitted > 0 || !errors.Is(long.refusal, errForbidden) && !s.packsDeletion(long.cmd, long.spooled.size) {
		return nil
	}
	_ = eachPiece(long.spooled.requestSpool, func(args [][]byte) bool { // the caller meets an error again
		first = args
		return false
	})
	return first
}

// dispatchSpooled dispatches a request by its first arguments. It returns false if the session must wait first.
func (s *session) dispatchSpooled(l *execContext, long *longCommand, first [][]byte) (taken bool) {
	long.deletion = long.spooled.requestSpool
	if !s.dispatchLong(l, long, first, int(long.spooled.size)) {
		long.deletion = nil
		return false
	}
	long.spooled = nil
	s.endLong(long)
	s.dispatched(l)
	return true
}

func (r *spooledRequest) tooLarge() bool { return r.size >= r.limit }

// take spools the request's bytes at the start of in, or discards them once the request is too large.
func (r *spooledRequest) take(in []byte, limits *protocol.Limits) (used int, err error) {
	used, err = r.scan(in, limits)
	if r.size += int64(used); r.tooLarge() {
		r.close()
	} else {
		r.write(in[:used])
	}
	return used, err
}

// scan advances through in. It stops before an incomplete header, and before the request's last byte, which
// stays in the connection's input until the request can be answered.
func (r *spooledRequest) scan(in []byte, limits *protocol.Limits) (used int, err error) {
	const prefix = "*1\r\n" // lets the parser validate a single header
	for r.following > 0 && used+r.missing < len(in) {
		used, r.missing = used+r.missing, 0
		line := in[used:]
		if end := bytes.IndexByte(line, '\r'); end >= 0 {
			line = line[:min(len(line), end+2)]
		}
		r.header = append(append(r.header[:0], prefix...), line...)
		var p protocol.Parser
		if _, _, err = p.Next(r.header, nil, limits); err != nil || p.Need() == 0 {
			return used, err //nolint:wrapcheck // it is the reply
		}
		_, length, _ := p.Pending()
		r.missing, r.payload = p.Need()-len(prefix), r.payload+int64(length)
		if r.following--; r.following == 0 {
			r.missing--
		}
	}
	n := min(r.missing, len(in)-used)
	r.missing -= n
	return used + n, nil
}

func (long *longCommand) closeSpool() {
	if long.spooled != nil {
		long.spooled.close()
		long.spooled = nil
	}
}
