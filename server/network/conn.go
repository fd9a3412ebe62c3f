package network

import (
	"crypto/tls"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/protocol"
)

// Conn is one client's connection. Its methods are for its own thread (within
// a Handler's calls and functions given to Post) unless they say otherwise.
//
// Ten thousand idle ones must be cheap: it owns no goroutine on a loop, and a
// buffer only while a command is incomplete or replies are unsent.
type Conn struct {
	// Session is what Handler.Opened returned. It does not change, so any
	// goroutine may read it.
	Session any

	srv      *Server
	endpoint *endpoint
	thread   thread
	tls      *tlsSocket // nil for a plain connection
	id       uint64
	opened   int64 // ms since the epoch

	// out gets the replies. nil outside of the thread's calls, except that
	// what a client has not read yet stays here.
	out *protocol.Writer
	// in holds bytes received and not yet used: of an incomplete command, or
	// of commands that wait because this one is parked or does not read.
	in   []byte
	need int    // length of in at which Serve can make progress; 0: unknown
	into []byte // where the handler wants the next bytes; see ReadInto
	held int    // bytes of input that the handler holds; see SetHeld

	stopAt int // c.out.Len() at which More says no
	peer   netip.AddrPort
	fd     int32  // -1 on a goroutine
	slot   slot   // on a loop
	readUs uint32 // when its loop was last told of input; see coalescing
	budget int16  // commands that More still grants in this iteration
	state  state
	stop   stopReason
	resp3  bool // what Out was last set to

	stalledCall bool // its handler runs outside the loop; only the loop uses this field
	sharesShard bool // a stalled call may be using the loop's shard

	delivery *delivery // takes further Sends; guarded by the mailbox's lock

	// Atomics: read or set by any goroutine.
	waking  atomic.Bool // a Wake is in the mailbox
	gone    ending      // closed, or about to be
	greeted atomic.Bool // Session is set
	pushes  atomic.Bool // see SetReceivesPushes
	class   atomic.Uint32
	sends   atomic.Int32 // Sends in the mailbox
	active  atomic.Int64 // ms of the last bytes received

	blockedSince atomic.Int64                  // ms since when unsent output keeps commands from being served; 0: it does not
	deferred     atomic.Pointer[deferredInput] // nil until it is needed
	delayed      atomic.Pointer[delayedOutput] // nil until it is needed
	bufferSizes
}

// deferredInput is the state of input that could not be served immediately. Most connections never need it.
type deferredInput struct {
	backlog atomic.Pointer[backlog]
	waits   [inputKinds]inputWait
}

// deferInput returns c.deferred, and creates it if necessary. Any goroutine may call it.
func (c *Conn) deferInput() *deferredInput {
	if c.deferred.Load() == nil {
		c.deferred.CompareAndSwap(nil, new(deferredInput))
	}
	return c.deferred.Load()
}

// bufferSizes are the bytes that a connection holds. Any goroutine may read them.
type bufferSizes struct {
	inSize  atomic.Int64 // len(in) + held
	inHeld  atomic.Int64 // cap(in) + held, as charged
	outSize atomic.Int64 // unsent bytes
	outHeld atomic.Int64 // memory of out, as charged
	queued  atomic.Int64 // bytes of Sends in the mailbox, and of Withhold
	pinned  atomic.Int64 // bytes of shared messages in out
}

// state holds what a connection's own thread knows of it.
type state uint16

const (
	parked         state = 1 << iota // no Serve until Wake
	closing                          // no Serve ever; closes when out is empty
	readable                         // the socket may hold bytes that were not read
	hungUp                           // the peer sends no more
	yielded                          // in the loop's list of those to serve again
	awaitsWritable                   // for the socket to take more output
	outputLimited                    // too much output unread; no Serve until it drains
	backlogging                      // it has stalled while outputLimited: its input goes to the backlog
	replyPending                     // the loop's shared writer has replies for it
	awaitsTurn                       // its input stays in the socket; see useGrant
	awaitsCommit                     // its output is held; see holdOutput
	needsCommit                      // its next output must wait for Options.Commit
	skipsCommit                      // see SkipCommit
	lingers                          // see Linger
	closed
)

// stopReason is why More said no.
type stopReason uint8

const (
	goOn stopReason = iota
	stopParked
	stopFlush // enough output for one write
	stopYield // others' turn
)

// thread runs a connection: a loop, or a goroutine of its own.
type thread interface {
	post(m message)
	postSend(c *Conn, head, body []byte)
	index() int
	now() int64
	cut(c *Conn, reason error) // closes c soon, even in a blocked write
	local(c *Conn) string
}

// ID is unique in the life of the server. Any goroutine may ask.
func (c *Conn) ID() uint64 { return c.id }

// Out is where replies go. They are sent when Serve returns, or earlier.
func (c *Conn) Out() *protocol.Writer { return c.out }

// More tells a handler whether to execute another command now: not when the
// connection is parked, closing or killed, has replies enough for a write, or has had
// its share of the iteration. Serve is called again when that changes.
func (c *Conn) More() bool {
	if c.state&(parked|closing) != 0 || c.gone.Load() {
		c.stop = stopParked
		return false
	}
	if c.out.Len() >= c.stopAt {
		c.stop = stopFlush
		return false
	}
	if c.budget--; c.budget < 0 {
		c.stop = stopYield
		return false
	}
	return true
}

// SkipCommit declares that the current call of Serve has neither changed nor revealed data, so its replies need not
// wait for Options.Commit. They still follow the connection's earlier replies.
func (c *Conn) SkipCommit() { c.state |= skipsCommit }

// Expect says how many bytes the command at the front of what Serve left will
// have at least, so that the input buffer grows once. It holds until the next
// Serve.
func (c *Conn) Expect(n int) { c.need = n }

// ReadInto asks for the next bytes to be read straight into b, so that Serve is given a prefix of it and need
// not copy them. It holds until the next Serve, and is a hint: only loops follow it, and only if Serve has used
// all its input.
func (c *Conn) ReadInto(b []byte) { c.into = b }

// SetHeld tells how much memory the handler holds of input that it has used, for a command that is not over.
// It is charged and bounded with the input that waits.
func (c *Conn) SetHeld(n int) {
	c.held = n
	c.publishInput()
}

// Unread tells whether more input may wait than Serve was given.
func (c *Conn) Unread() bool {
	backlog, _ := c.backlogSize()
	return c.state&readable != 0 || c.fd < 0 && len(c.in) >= parkedInput || backlog > 0
}

// ProbeUnread is like Unread, but also asks the kernel. A loop may handle a Wake before it sees the event
// for input that arrived earlier.
func (c *Conn) ProbeUnread() bool { return c.Unread() || c.fd >= 0 && hasInput(c.fd) }

// Ending reports whether the connection was killed, or its loop has seen the peer close its sending side.
func (c *Conn) Ending() bool { return c.state&hungUp != 0 || c.gone.Load() }

// Killed reports whether Kill has ended the connection, and not its peer. Any goroutine may call it.
func (c *Conn) Killed() bool { return c.gone.killed() }

// Park stops Serve until Wake; input waits in the socket. A Wake that comes
// before Park, but within the same Serve, ends the parking just the same.
func (c *Conn) Park() { c.state |= parked }

// Wake ends a parking: Serve will be called on the connection's thread. Any
// goroutine may call it, at any time, holding any lock; what waited must
// look again whether its wait is over, for a Wake meant for an earlier parking
// may come late.
func (c *Conn) Wake() {
	if c.waking.CompareAndSwap(false, true) {
		c.thread.post(message{conn: c, kind: wake})
	}
}

// Unpark ends a parking from within a function given to Post: what waits is served when
// that has returned.
func (c *Conn) Unpark() { c.state &^= parked }

// Post runs fn on the connection's thread, between two calls of Serve. Any
// goroutine may ask. fn does not run if the connection closes first.
func (c *Conn) Post(fn func(*Conn)) {
	c.thread.post(message{conn: c, kind: call, fn: fn})
}

// Send writes b, encoded already, between two replies. Any goroutine may call
// it. b is not copied and must not change any more; many connections may be
// sent the same bytes, and then share their memory.
func (c *Conn) Send(b []byte) { c.SendParts(nil, b) }

// SendParts is Send for a message in two parts, so that different messages can share a body.
func (c *Conn) SendParts(head, body []byte) {
	if c.gone.Load() {
		return
	}
	queued := c.queued.Add(int64(len(head) + len(body)))
	if hard := c.srv.limits.Load().Output[c.class.Load()].Hard; hard > 0 && queued > int64(hard) {
		c.Kill(ErrOutputLimit)
		return
	}
	c.sends.Add(1)
	c.thread.postSend(c, head, body)
	if c.srv.overBudget(2 * c.srv.output.Load()) {
		c.srv.limitMessages()
	}
}

// CloseAfterFlush ends the connection when the replies written so far are
// sent. Nothing more of its input is served.
func (c *Conn) CloseAfterFlush() { c.state |= closing }

// Linger makes a later close keep the socket open until the client has received its replies, as a shutdown does.
func (c *Conn) Linger() { c.state |= lingers }

func (c *Conn) mustLinger() bool { return c.state&lingers != 0 || c.srv.stopsListening.Load() }

// Kill closes the connection immediately, dropping unsent replies and commands that have not
// started. Any goroutine may call it; Closed gets the reason, on the connection's thread.
// The reasons ErrInputLimit and ErrInputTotal are counted in Stats.InputLimit.
func (c *Conn) Kill(reason error) {
	if reason == nil {
		reason = ErrKilled
	}
	if c.gone.end(endedByKill) {
		if reason == ErrInputLimit || reason == ErrInputTotal {
			c.srv.counts.inputCuts.Add(1)
		}
		c.thread.cut(c, reason)
	}
}

// Loop is the index of the thread's shard in [0, Server.Shards). Indexes below
// Server.Loops belong to one thread each; those from there on are shared by
// goroutines that run at the same time. The index can change between two calls of the handler.
func (c *Conn) Loop() int {
	if c.sharesShard {
		return len(c.srv.loops)
	}
	return c.thread.index()
}

// Now is the clock as read when the thread's present iteration began, in ms since
// the epoch.
func (c *Conn) Now() int64 { return c.thread.now() }

// SetClass chooses the output limit. Replicas and pub/sub connections have no
// idle timeout.
func (c *Conn) SetClass(class Class) {
	c.class.Store(uint32(class))
}

// SetReceivesPushes says that other clients' commands cause output on this connection. It is then closed like a
// subscriber if it stops reading while memory is short.
func (c *Conn) SetReceivesPushes(on bool) { c.pushes.Store(on) }

// RemoteAddr is the peer's "host:port", or "PATH:0" on a Unix socket as in
// Redis. Any goroutine may ask.
func (c *Conn) RemoteAddr() string {
	if !c.peer.IsValid() {
		return c.endpoint.path + ":0"
	}
	return c.peer.String()
}

// LocalAddr is the address that the client connected to. Any goroutine may ask
// while the connection lives.
func (c *Conn) LocalAddr() string {
	if c.endpoint.path != "" {
		return c.endpoint.path + ":0"
	}
	return c.thread.local(c)
}

// Unix tells whether the client came by a Unix socket.
func (c *Conn) Unix() bool { return c.endpoint.path != "" }

// TLS returns the state of an encrypted connection, nil for a plain one.
func (c *Conn) TLS() *tls.ConnectionState {
	if c.tls == nil {
		return nil
	}
	state := c.tls.session.ConnectionState()
	return &state
}

// Encrypted reports whether the client uses TLS. Any goroutine may ask.
func (c *Conn) Encrypted() bool { return c.tls != nil }

// FD is the socket's descriptor, -1 where there is none to name.
func (c *Conn) FD() int { return int(c.fd) }

// Opened is when the connection was accepted. Any goroutine may ask.
func (c *Conn) Opened() time.Time { return time.UnixMilli(c.opened) }

// LastActive is when bytes last arrived, in ms since the epoch. Any goroutine
// may ask, as for the sizes below.
func (c *Conn) LastActive() int64 { return c.active.Load() }

// InputSize is how many bytes wait to be used.
func (c *Conn) InputSize() int {
	backlog, _ := c.backlogSize()
	return int(c.inSize.Load() + backlog)
}

// inputHeld is the memory of the input that waits.
func (c *Conn) inputHeld() int64 {
	_, backlog := c.backlogSize()
	return c.inHeld.Load() + backlog
}

// InputFree is how much room its input buffer has left.
func (c *Conn) InputFree() int { return int(max(c.inHeld.Load()-c.inSize.Load(), 0)) }

// OutputHeld is the memory of its buffer of unsent replies.
func (c *Conn) OutputHeld() int { return int(c.outHeld.Load()) }

// Queued is how many Sends wait in the mailbox.
func (c *Conn) Queued() int { return int(c.sends.Load()) }

// OutputSize is how many bytes wait to be sent.
func (c *Conn) OutputSize() int { return int(c.outSize.Load() + c.queued.Load()) }

// MemoryUse is what the connection's buffers hold.
func (c *Conn) MemoryUse() int {
	return int(connSize + c.inputHeld() + c.outHeld.Load() + c.messageShare() + c.queued.Load())
}

// String names the connection in logs.
func (c *Conn) String() string { return c.RemoteAddr() }
