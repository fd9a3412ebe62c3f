package session

import (
	"errors"
	"slices"
	"sync/atomic"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/claim"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/store"
)

// longCommand is a command with arguments of store.LongString bytes or more. These are read from the socket
// into buffers of the store, where a string stays when it is stored, and a write runs on a worker. So a
// loop copies nothing long.
//
// A buffer is reserved only for a client that may run the command, and while there is memory. Otherwise the
// bytes are discarded as they arrive, and the command is refused when it is complete.
//
// The session's thread fills it. A worker or a transaction that keeps the arguments retains it.
type longCommand struct {
	text    []byte // the command as it came, with an empty argument for each of args
	args    []longArgument
	missing int // bytes of the last of args that are still to come
	omitted int // bytes of all of args

	cmd     *command.Command // as far as the first arguments tell; nil: there is none of that name
	refusal error            // why its arguments are discarded; nil: they are kept
	refs    atomic.Int32

	session  *session
	upload   claim.Upload
	buffered int64 // bytes in the buffers of args; see countBuffers

	spooled  *request.Spooled // holds the text while the request may be too large; usually nil
	deletion *request.Spool   // holds the keys of a large deletion; usually nil
}

// longArgument is an argument that does not lie in the text of its command.
type longArgument struct {
	following int           // arguments behind it
	buffer    *store.Buffer // nil: it is discarded
	head      []byte        // of one that is discarded, what an error may quote
}

// quotedBytes is how much of an argument an error quotes at most.
const quotedBytes = 128

// errForbidden is the refusal of a command that the user's rights do not allow; session.forbid words it.
var errForbidden = errors.New("the user has no ACL permission to run the command")

// awaitsLong tells whether the parser waits for a long argument of which at most so much has come in text, the
// command so far, that it can still be moved.
func (s *session) awaitsLong(text []byte) bool {
	start, length, _ := s.parser.Pending()
	return length >= store.LongString && len(text)-start <= store.LongString
}

// beginLong begins to receive the command whose start is in.
func (s *session) beginLong(in []byte) {
	long := &longCommand{session: s}
	long.refs.Store(1)
	if head := s.parser.Head(in); len(head) > 0 {
		long.cmd, _ = s.srv.enabled.Resolve(head) // the number of arguments is checked at the end
		long.upload = s.srv.claims.NewUpload(s.caller.DB(), head, long.cmd != nil && s.scripted(long.cmd))
		if long.cmd != nil && s.limited() && !s.user().Rules().MayBegin(long.cmd, head) {
			long.refusal = errForbidden
		}
	}
	if long.cmd == nil {
		long.refusal = protocol.ErrSyntax // never replied: the command is unknown then, too
	}
	s.long.Store(long)
}

// serveLong takes what in has of the session's long command, and runs that when it is complete.
func (s *session) serveLong(l *execContext, long *longCommand, in []byte) (used int) {
	used = long.write(in)
	long.checkMemory(l)
	if long.spooled != nil {
		used = s.serveSpooled(l, long, in)
	} else if long.missing == 0 && used < len(in) {
		used += s.parseLong(l, long, in[used:])
	}
	if s.long.Load() == long {
		long.reserve() // before ReadInto, because it may release the buffers
		s.conn.ReadInto(long.next())
		s.conn.SetHeld(long.held())
		long.countBuffers()
	}
	return used
}

// checkMemory evicts for what has come of a write, and discards it if nothing more may be evicted.
func (long *longCommand) checkMemory(l *execContext) {
	srv := long.session.srv
	if long.refusal == nil && long.cmd.Is(command.DenyOOM) && !srv.loads() && !srv.isReplica() && !l.evictForWrite(srv) {
		long.refuse(srv.ks.FullError())
	}
}

// checkSize refuses a command as soon as its next argument is announced, if that makes it too large.
// The argument is then discarded as it arrives, so nothing is evicted for it.
func (long *longCommand) checkSize() {
	if s := long.session; long.refusal == nil {
		start, length, _ := s.parser.Pending()
		long.refuse(s.srv.claims.CheckSize(s.incoming(long.cmd, int64(long.omitted+length)), int64(start)))
	}
}

// reserve parks the session until there is memory for the copies of the argument that is arriving.
func (long *longCommand) reserve() {
	if s := long.session; long.refusal == nil && long.missing > 0 && !s.srv.loads() && !s.srv.isReplica() {
		wait, err := s.claim.ReceiveLong(s.incoming(long.cmd, int64(long.omitted)), &long.upload, long.buffered)
		_ = s.awaitClaim(wait)
		long.refuse(err)
	}
}

// refuse discards the command's arguments, unless err is nil. The client gets err when the command is complete.
func (long *longCommand) refuse(err error) {
	if err != nil {
		long.refusal = err
		long.releaseBuffers()
		long.session.claim.Finish()
	}
}

// parseLong goes on with what follows a long argument, or comes before the first.
func (s *session) parseLong(l *execContext, long *longCommand, in []byte) (used int) {
	before := len(long.text)
	if before == 0 && s.awaitsLong(in) {
		long.text = bufpool.Get(len(in))
		defer long.releaseFirstText(long.text)
	}
	long.append(in, s.parser.Need())
	n, args, err := s.parser.Next(long.text, nil, s.limits())
	switch {
	case err != nil:
		s.endLong(long)
		return s.abort(l, len(in), err)
	case n == 0:
		if s.awaitsLong(long.text) {
			long.checkSize()
			long.divert(&s.parser, s.srv.ks)
		} else if start, _, _ := s.parser.Pending(); start > 0 && s.needsSpool(long.text, long.omitted) {
			s.beginSpool(long, long.text) // it takes all of a text that ends inside an argument
		}
		return len(in)
	case !s.conn.More() || !s.dispatchLong(l, long, args, n+long.omitted):
		long.text = long.text[:before] // these bytes are given again
		return 0
	}
	s.endLong(long)
	s.dispatched(l)
	return n - before
}

// releaseFirstText gives up the pooled buffer in which the text began. Only divert moves the text out of it.
func (long *longCommand) releaseFirstText(text []byte) {
	if len(long.args) > 0 {
		bufpool.Release(text)
	} else {
		bufpool.Detach(text)
	}
}

// dispatchLong is dispatch for a long command of so many bytes. args are those of its text.
func (s *session) dispatchLong(l *execContext, long *longCommand, args [][]byte, size int) (taken bool) {
	for _, a := range long.args {
		args[len(args)-1-a.following] = a.bytes()
	}
	if long.refusal != nil {
		s.rejectLong(l, long, args)
	} else if !s.dispatch(l, args) {
		return false
	}
	if size > l.largeRequest {
		s.noteLargeRequest(l, request.Parsed{Args: args, Size: size})
	}
	s.endRun(l) // the slow log may want the arguments
	return true
}

// rejectLong answers a command whose arguments were discarded, whatever has changed since.
func (s *session) rejectLong(l *execContext, long *longCommand, args [][]byte) {
	cmd, err := s.srv.enabled.Resolve(args)
	switch {
	case err != nil:
	case errors.Is(long.refusal, errForbidden):
		err = s.forbid(cmd, args, l.call.Now)
	default:
		err = long.refusal
	}
	s.reject(l, cmd, args, err)
}

// endLong has the session read ordinary commands again. The client stays charged for a command on a worker.
func (s *session) endLong(long *longCommand) {
	s.long.Store(nil)
	long.closeSpool()
	held := 0
	if s.onWorker() && long.refs.Load() > 1 {
		held = long.held()
	}
	s.conn.SetHeld(held)
	long.Release()
}

// retainLong returns the long command that the arguments of the command at hand are of, which the caller must release.
// If it returns nil, arguments that are used after the command's turn must be copied.
func (s *session) retainLong(cmd *command.Command) *longCommand {
	long := s.long.Load()
	if long == nil || cmd.Is(command.Blocking) { // nobody knows when that one's wait is over
		return nil
	}
	long.refs.Add(1)
	return long
}

// append adds to the text, which is known to need so many bytes.
func (long *longCommand) append(in []byte, need int) {
	if have := len(long.text) + len(in); have > cap(long.text) {
		long.text = slices.Grow(long.text, max(have, min(need, 4*have))-len(long.text))
	}
	long.text = append(long.text, in...)
}

// divert takes the parser's pending argument out of the text. It stays there if the store has no buffer for it.
func (long *longCommand) divert(p *protocol.Parser, ks *store.Keyspace) {
	start, length, following := p.Pending()
	a := longArgument{following: following}
	if long.refusal == nil {
		if a.buffer = ks.Reserve(length); a.buffer == nil {
			return
		}
	}
	long.args, long.missing = append(long.args, a), length
	long.omitted += length
	rest := long.text[start:]
	rest = rest[long.write(rest):]
	long.text = slices.Concat(p.Omit(long.text), rest)
}

// write takes the bytes of in that the last argument misses.
func (long *longCommand) write(in []byte) (used int) {
	in = in[:min(len(in), long.missing)]
	if len(in) == 0 {
		return 0
	}
	long.missing -= len(in)
	if a := &long.args[len(long.args)-1]; a.buffer != nil {
		a.buffer.Write(in)
	} else {
		a.head = append(a.head, in[:min(len(in), quotedBytes-len(a.head))]...)
	}
	return len(in)
}

// next is where the next bytes belong; nil: there is no such place.
func (long *longCommand) next() []byte {
	if long.missing == 0 || long.refusal != nil {
		return nil
	}
	return long.args[len(long.args)-1].buffer.Next()
}

// held is the memory that the command takes.
func (long *longCommand) held() int {
	n := cap(long.text) + long.bufferBytes()
	if long.spooled != nil {
		n += long.spooled.InMemory()
	}
	return n
}

func (long *longCommand) bufferBytes() (n int) {
	for _, a := range long.args {
		if a.buffer != nil {
			n += a.buffer.Held()
		}
	}
	return n
}

// countBuffers updates the count of bytes in the command's buffers, which are outside the Go heap.
func (long *longCommand) countBuffers() {
	bytes := int64(long.bufferBytes())
	long.session.srv.heap.AddOffHeap(bytes - long.buffered)
	long.buffered = bytes
}

// Release gives up one reference; long may be nil.
func (long *longCommand) Release() {
	if long != nil && long.refs.Add(-1) == 0 {
		if long.releaseBuffers(); long.deletion != nil {
			long.deletion.Close()
		}
	}
}

func (long *longCommand) releaseBuffers() {
	for i := range long.args {
		if a := &long.args[i]; a.buffer != nil {
			a.buffer.Release()
			a.buffer = nil
		}
	}
	long.countBuffers()
}

func (a *longArgument) bytes() []byte {
	if a.buffer == nil {
		return a.head
	}
	return a.buffer.Bytes()
}
