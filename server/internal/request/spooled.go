package request

import (
	"bytes"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
)

// Spooled is a request of many short arguments that may turn out to exceed the request limit.
//
// RESP does not announce a request's size. Buffering the request would evict keys before it is refused, and
// refusing it on an estimate would refuse valid requests. It therefore waits in a spool until its size is known.
type Spooled struct {
	*Spool
	limit     int64
	size      int64  // bytes so far, including long arguments that came earlier
	payload   int64  // bytes of the spooled arguments, without their framing
	missing   int    // bytes until the next argument's header
	following int    // arguments whose header has not been read
	header    []byte // scratch space of scan
	overhead  int64
}

// NewSpooled returns an empty spool in dir for the request that begins with text. The request is too large from limit
// bytes on. omitted counts its bytes outside text. If dir is "", the spool stays in memory.
func NewSpooled(dir string, text []byte, omitted, limit int64) *Spooled {
	r := &Spooled{Spool: newSpool(dir), limit: limit, size: omitted}
	r.following, r.missing = ArgumentCount(text)
	r.overhead = Overhead(text)
	return r
}

// Size returns the size of the request so far.
func (r *Spooled) Size() int64 { return r.size }

// Payload returns the size of the spooled arguments, without their framing.
func (r *Spooled) Payload() int64 { return r.payload }

// Overhead returns the bytes that count in addition to Size if the request is loaded.
func (r *Spooled) Overhead() int64 { return r.overhead }

// Limit returns the size from which the request is too large.
func (r *Spooled) Limit() int64 { return r.limit }

// AtLastArgument reports whether the headers of all arguments have been read.
func (r *Spooled) AtLastArgument() bool { return r.following == 0 }

// TooLarge reports whether the request has reached its limit.
func (r *Spooled) TooLarge() bool { return r.size >= r.limit }

// Take spools the request's bytes at the start of in, or discards them once the request is too large.
func (r *Spooled) Take(in []byte, limits *protocol.Limits) (used int, err error) {
	used, err = r.scan(in, limits)
	if r.size += int64(used); r.TooLarge() {
		r.Close()
	} else {
		r.write(in[:used])
	}
	return used, err
}

// scan advances through in. It stops before an incomplete header, and before the request's last byte, which
// stays in the connection's input until the request can be answered.
func (r *Spooled) scan(in []byte, limits *protocol.Limits) (used int, err error) {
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

// ArgumentCount returns the number of arguments and the length of the first line of a valid request.
func ArgumentCount(text []byte) (count, line int) {
	end := bytes.IndexByte(text, '\r')
	n, _ := protocol.ParseInt(text[1:end])
	return int(n), end + len("\r\n")
}

// argumentCost is the size of a slice header.
const argumentCost = 24

// Overhead returns the bytes that count towards the size of the request that begins with text if it is loaded. The
// slice of a short argument is larger than its encoding, so the slices after the first 1,048,576 are counted.
func Overhead(text []byte) int64 {
	count, _ := ArgumentCount(text)
	return argumentCost * int64(max(count-1<<20, 0))
}

// ProjectedSize returns the size that the incomplete request in text would have if its remaining arguments
// were like the earlier ones. p has parsed text.
func ProjectedSize(p *protocol.Parser, text []byte) int64 {
	start, length, following := p.Pending()
	if start == 0 {
		return int64(len(text))
	}
	count, _ := ArgumentCount(text)
	return int64(start+length) / int64(count-following) * int64(count)
}

// CommandOf returns the command of the incomplete request in text, or nil.
func CommandOf(table *command.Table, text []byte) *command.Command {
	const nameLine, longestStart = 2, 64 // the name follows the argument count and its own length
	lines := bytes.Split(text[:min(len(text), longestStart)], []byte("\r\n"))
	if len(lines) <= nameLine {
		return nil
	}
	cmd, _ := table.Resolve(lines[nameLine:][:1]) // the arguments are checked at the end
	return cmd
}
