package network

import (
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/protocol"
)

// stream serves one connection without a loop, on systems that
// have no loops. One goroutine blocks in Read; whoever holds mu is the
// connection's thread, the reader when bytes came, else a goroutine that lives
// while there are messages. Writes block, which slows a pipeline down; stream_backlog.go
// reads meanwhile if one stalls.
type stream struct {
	srv    *Server
	c      *Conn
	sock   net.Conn
	mail   mailbox
	reader streamReader

	mu       sync.Mutex // the connection's thread
	room     sync.Cond  // the reader waits here while a parked connection has input enough
	writer   protocol.Writer
	chunks   [][]byte // scratch of flush
	draining bool     // close when there is nothing to do
	nowMs    int64

	lingering *time.Timer // see finish
	lingerEnd time.Time

	endOnce  sync.Once
	ended    error         // why; set before sock is closed
	hasEnded chan struct{} // closed once ended is set
}

const (
	// idleRead is what a stream's goroutine holds to read into while nothing
	// comes; busyRead, of TLS's record size, while there is more.
	idleRead, busyRead = 1 << 10, 16 << 10
	// parkedInput is how much a parked stream reads ahead, so as to notice
	// that its peer hung up.
	parkedInput = 64 << 10
)

// startStream serves sock until it closes.
func (s *Server) startStream(d *endpoint, sock net.Conn) {
	st := s.newStream(s.newConn(d, nil, peerOf(sock), -1), sock)
	if !s.admit(st.c) {
		refuse(sock, maxClientsReply)
		return
	}
	st.run()
}

// newStream creates the thread of c.
func (s *Server) newStream(c *Conn, sock net.Conn) *stream {
	st := &stream{srv: s, c: c, sock: sock, hasEnded: make(chan struct{})}
	st.room.L, st.reader.changed.L = &st.mu, &st.reader.mu
	st.writer.SetPooled(true)
	c.thread = st
	return st
}

func peerOf(sock net.Conn) netip.AddrPort {
	if a, ok := sock.RemoteAddr().(*net.TCPAddr); ok {
		p := a.AddrPort()
		return netip.AddrPortFrom(p.Addr().Unmap(), p.Port())
	}
	return netip.AddrPort{}
}

// refuse sends a reply if it can, and closes the socket.
func refuse(sock net.Conn, reply []byte) {
	_ = sock.SetDeadline(time.Now().Add(time.Second))
	_, _ = sock.Write(reply)
	_ = sock.Close()
}

var maxClientsReply = func() []byte {
	var w protocol.Writer
	w.Error(protocol.ErrMaxClients)
	b, _ := w.Bytes()
	return b
}()

// run is the reading goroutine.
func (st *stream) run() {
	if st.open() {
		st.read()
	}
	st.endBacklog()

	// Kill marks the connection before it records its reason, so the reader can arrive here in between.
	st.c.gone.end(endedByClose)
	if st.c.Killed() {
		<-st.hasEnded
	}

	st.mu.Lock()
	defer st.mu.Unlock()
	st.mail.close()
	st.c.release()
	st.c.reportClosed(st.ended)
	st.c.srv.forget(st.c)
}

// open greets. false: the handler refused, or the connection has ended.
func (st *stream) open() bool {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.beginIteration()
	refusal, ok := st.c.open()
	switch {
	case !ok:
		st.end(ErrPanic)
	case refusal != nil:
		st.sock.Write(refusal)
		st.end(ErrDone)
	case !st.mail.sleep():
		go st.deliver() // what came meanwhile
	}
	return !st.c.gone.Load()
}

// read takes bytes until the connection ends.
func (st *stream) read() {
	idle := make([]byte, idleRead)
	for {
		n, err := st.receive(idle)
		if !st.received(idle[:n], err) || n == len(idle) && !st.readBusy() {
			return
		}
	}
}

// readBusy reads into a large buffer until a read is small. It returns false if the connection has ended.
func (st *stream) readBusy() bool {
	buf := bufpool.Get(busyRead)[:busyRead]
	defer bufpool.Release(buf)
	if st.c.tls != nil {
		st.srv.counts.tlsMemory.Add(busyRead)
		defer st.srv.counts.tlsMemory.Add(-busyRead)
	}
	for {
		n, err := st.receive(buf)
		if more := st.received(buf[:n], err); !more || n <= idleRead {
			return more
		}
	}
}

// received serves what was read. false: the connection has ended.
func (st *stream) received(b []byte, err error) bool {
	st.mu.Lock()
	defer st.mu.Unlock()
	if len(b) > 0 && !st.discardsInput() {
		st.srv.counts.received(len(b))
		st.beginIteration()
		st.c.active.Store(st.nowMs)
		st.input(b)
		st.closeIfDone()
	}
	if err != nil && !st.lingers() {
		st.end(err)
	}
	for st.c.state&(parked|closing) == parked && len(st.c.in) >= parkedInput && !st.c.gone.Load() {
		st.room.Wait()
	}
	return !st.c.gone.Load()
}

// lingers waits, if the handler wishes so, until a parked connection whose
// peer hung up has been answered.
func (st *stream) lingers() bool {
	c := st.c
	if c.state&parked == 0 || c.Killed() || !c.keepHungUp() { // after Kill, the peer has not hung up
		return false
	}
	for c.state&parked != 0 && !c.gone.Load() {
		st.room.Wait()
	}
	return false
}

// beginIteration begins an iteration of the thread.
func (st *stream) beginIteration() { st.nowMs = st.srv.nowMs() }

// input serves b behind what waits already.
func (st *stream) input(b []byte) {
	c := st.c
	if len(c.in) == 0 && c.state&(parked|closing) == 0 {
		n := st.serve(b)
		c.setInput(b[n:])
		return
	}
	for len(b) > 0 {
		c.grow()
		n := min(len(b), cap(c.in)-len(c.in))
		c.in = append(c.in, b[:n]...)
		b = b[n:]
	}
	c.publishInput()
	c.wait(requestInput).wake() // its command may be complete now
	st.resume()
}

// resume serves what waits.
func (st *stream) resume() {
	if st.c.state&(parked|closing) == 0 {
		st.c.consume(st.serve(st.c.in))
	}
}

// serve calls the handler until it has used what it can, and sends replies.
func (st *stream) serve(in []byte) (used int) {
	c := st.c
	for {
		st.takeWriter()
		c.begin()
		c.budget = commandsPerIteration
		n, ok := c.call(in[used:])
		if !ok {
			st.end(ErrPanic)
			return used
		}
		used += n
		st.returnWriter()
		if c.stop == goOn || c.stop == stopParked || c.gone.Load() {
			break
		}
	}
	if c.state&(parked|closing) == 0 && c.overInputLimit() {
		st.end(ErrInputLimit)
	}
	return used
}

func (st *stream) takeWriter() {
	st.c.out = &st.writer
}

// returnWriter sends what was written and, if asked to, closes.
func (st *stream) returnWriter() {
	c := st.c
	c.publishOutput()
	c.noteSent(0, st.writer.Len())
	if !st.writer.Empty() {
		st.srv.commit()
	}
	for !st.writer.Empty() {
		st.chunks = st.writer.Buffers(st.chunks[:0])
		bufs := net.Buffers(st.chunks)
		c.blockedSince.Store(st.srv.nowMs())
		n, err := bufs.WriteTo(st.sock)
		c.blockedSince.Store(0)
		c.wait(backlogInput).cancel()
		st.srv.counts.sent(int(n))
		st.writer.Advance(int(n))
		c.noteSent(int(n), st.writer.Len())
		if err != nil && c.state&parked != 0 && !c.Killed() && c.keepHungUp() {
			st.writer.Advance(st.writer.Len()) // the commands that were received still run
		} else if err != nil {
			st.end(err)
			break
		}
		c.publishOutput()
	}
	clear(st.chunks[:cap(st.chunks)])
	st.writer.Recycle(0)
	c.publishOutput()
	if c.state&closing != 0 {
		st.finish()
	}
}

// closeIfDone closes a connection that has nothing to do any more, if it shall: what
// is left of its input is no whole command.
func (st *stream) closeIfDone() {
	if st.draining && st.c.state&parked == 0 {
		st.finish()
	}
}

// end closes the socket, so that the reader comes back and finishes. Any
// goroutine may call it.
func (st *stream) end(reason error) {
	st.endOnce.Do(func() {
		st.ended = reason
		close(st.hasEnded)
		st.c.gone.end(endedByClose)
		st.sock.Close()
		go st.nudge()
	})
}

// nudge wakes a reader that waits for room.
func (st *stream) nudge() {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.room.Broadcast()
}

// post is thread's.
func (st *stream) post(m message) {
	if st.mail.put(m) {
		go st.deliver()
	}
}

func (st *stream) postSend(c *Conn, head, body []byte) {
	if st.mail.putSend(c, head, body) {
		go st.deliver()
	}
}

// deliver handles messages while there are any.
func (st *stream) deliver() {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.beginIteration()
	for !st.mail.sleep() {
		for _, m := range st.mail.take(nil) {
			if !st.c.gone.Load() {
				st.handle(m)
			}
			m.delivery.discard(st.c)
		}
		if !st.c.gone.Load() {
			st.returnWriter()
			st.closeIfDone()
		}
	}
	st.room.Broadcast()
}

func (st *stream) handle(m message) {
	st.takeWriter()
	switch m.kind {
	case wake:
		st.c.waking.Store(false)
		st.c.state &^= parked
		st.resume()
	case call:
		was := st.c.state & parked
		if !st.c.run(m.fn) {
			st.end(ErrPanic)
		} else if was > st.c.state&parked {
			st.resume()
		}
	case granted:
		st.srv.granters[m.input].served(st.c)
	case send:
		m.delivery.write(st.c)
	}
}

// sweep looks after a connection that is idle or does not read.
func (st *stream) sweep() {
	now := st.srv.nowMs()
	if st.c.overOutputLimit(now) {
		st.end(ErrOutputLimit)
		return
	}
	if st.c.stalled(now) {
		st.beginBacklog()
	}
	if !st.mu.TryLock() {
		return // busy, so not idle
	}
	defer st.mu.Unlock()
	if st.c.overIdleTimeout(now) {
		st.end(ErrIdle)
	} else if st.c.abandonedRequest(now) {
		st.end(ErrInputTotal)
	}
}

func (st *stream) index() int                { return len(st.srv.loops) + int(st.c.id%sharedShards) }
func (st *stream) now() int64                { return st.nowMs }
func (st *stream) cut(_ *Conn, reason error) { st.end(reason) }
func (st *stream) local(*Conn) string        { return st.sock.LocalAddr().String() }
