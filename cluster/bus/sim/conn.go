package sim

import (
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// pipeRoom is what a direction takes before its writer waits.
const pipeRoom = 4 << 20

// conn is one end of a simulated connection.
type conn struct {
	in, out       *pipe
	life          *life
	other         *conn
	local, remote address
	once          sync.Once
	drop          atomic.Bool
}

var _ net.Conn = (*conn)(nil)

func newPair(s *Sim, near, far *life, out, back *link) (a, b *conn) {
	forth, home := newPipe(s, out), newPipe(s, back)
	a = &conn{in: home, out: forth, life: near, local: address(near.node.addr), remote: address(far.node.addr)}
	b = &conn{in: forth, out: home, life: far, local: address(far.node.addr), remote: address(near.node.addr)}
	a.other, b.other = b, a
	forth.conn, home.conn = a, b
	s.mu.Lock()
	defer s.mu.Unlock()
	out.pipes, back.pipes = append(out.pipes, forth), append(back.pipes, home)
	return a, b
}

// Read implements net.Conn.
func (c *conn) Read(b []byte) (int, error) { return c.in.read(b) }

// Write implements net.Conn.
func (c *conn) Write(b []byte) (int, error) { return c.out.write(b) }

// SetLinger is as TCP's: after 0, Close drops what is under way.
func (c *conn) SetLinger(seconds int) error {
	c.drop.Store(seconds == 0)
	return nil
}

// Close implements net.Conn: what was written still arrives, then the end.
func (c *conn) Close() error {
	c.once.Do(func() {
		if c.drop.Load() {
			c.out.discard()
		}
		c.out.finish()
		c.in.abort(net.ErrClosed)
		c.life.remove(c)
		c.in.forget()
	})
	return nil
}

// breakBoth ends the connection for both sides without a goodbye.
func (c *conn) breakBoth(why error) {
	c.in.abort(why)
	c.out.abort(why)
}

// LocalAddr implements net.Conn.
func (c *conn) LocalAddr() net.Addr { return c.local }

// RemoteAddr implements net.Conn.
func (c *conn) RemoteAddr() net.Addr { return c.remote }

// SetDeadline implements net.Conn.
func (c *conn) SetDeadline(t time.Time) error {
	c.in.limit(&c.in.readBy, t)
	c.out.limit(&c.out.writeBy, t)
	return nil
}

// SetReadDeadline implements net.Conn.
func (c *conn) SetReadDeadline(t time.Time) error {
	c.in.limit(&c.in.readBy, t)
	return nil
}

// SetWriteDeadline implements net.Conn.
func (c *conn) SetWriteDeadline(t time.Time) error {
	c.out.limit(&c.out.writeBy, t)
	return nil
}

// pipe is one direction of a connection.
type pipe struct {
	sim  *Sim
	link *link
	conn *conn // that writes

	mu       sync.Mutex
	change   sync.Cond
	queue    []segment
	bytes    int
	last     time.Time // arrival of the newest segment: order is kept
	finished bool      // the writer has closed
	err      error     // the connection is broken
	readBy   time.Time
	writeBy  time.Time
}

type segment struct {
	at time.Time
	b  []byte
}

func newPipe(s *Sim, l *link) *pipe {
	p := &pipe{sim: s, link: l}
	p.change.L = &p.mu
	return p
}

func (p *pipe) signal() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.change.Broadcast()
}

// waiting reports whether something is under way.
func (p *pipe) waiting() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.queue) > 0
}

func past(t time.Time) bool { return !t.IsZero() && !time.Now().Before(t) }

func (p *pipe) write(b []byte) (int, error) {
	o := p.sim.opts.Load()
	d := p.sim.dice(p.link)
	delay := d.between(o.MinDelay, o.MaxDelay) + p.link.retransmissionDelay(&d)
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.bytes > pipeRoom && p.err == nil && !p.finished && !past(p.writeBy) {
		p.change.Wait()
	}
	switch {
	case p.finished:
		return 0, net.ErrClosed
	case p.err != nil:
		return 0, p.err
	case past(p.writeBy):
		return 0, os.ErrDeadlineExceeded
	}
	at := time.Now().Add(delay)
	if at.Before(p.last) {
		at = p.last
	}
	p.last = at
	p.queue = append(p.queue, segment{at: at, b: append([]byte(nil), b...)})
	p.bytes += len(b)
	p.signalAt(at)
	return len(b), nil
}

func (p *pipe) read(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		open := !p.link.closed.Load()
		switch {
		case p.err != nil:
			return 0, p.err
		case past(p.readBy):
			return 0, os.ErrDeadlineExceeded
		case open && len(p.queue) > 0 && past(p.queue[0].at):
			return p.takeFirst(b), nil
		case open && len(p.queue) == 0 && p.finished:
			return 0, io.EOF
		}
		p.change.Wait()
	}
}

func (p *pipe) takeFirst(b []byte) int {
	s := &p.queue[0]
	n := copy(b, s.b)
	if s.b = s.b[n:]; len(s.b) == 0 {
		p.queue[0] = segment{}
		p.queue = p.queue[1:]
	}
	p.bytes -= n
	p.change.Broadcast()
	return n
}

func (p *pipe) discard() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.queue, p.bytes = nil, 0
}

func (p *pipe) finish() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.finished = true
	p.change.Broadcast()
}

func (p *pipe) abort(why error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.err == nil {
		p.err, p.queue, p.bytes = why, nil, 0
	}
	p.change.Broadcast()
}

func (p *pipe) limit(field *time.Time, t time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	*field = t
	if !t.IsZero() {
		p.signalAt(t)
	}
	p.change.Broadcast()
}

// signalAt wakes the pipe's goroutines at time t, or immediately if t has passed.
func (p *pipe) signalAt(t time.Time) {
	if wait := time.Until(t); wait > 0 {
		time.AfterFunc(wait, p.signal)
	} else {
		p.change.Broadcast()
	}
}

// forget takes a direction that nobody reads any more off its link.
func (p *pipe) forget() {
	p.sim.mu.Lock()
	defer p.sim.mu.Unlock()
	p.link.pipes = slices.DeleteFunc(p.link.pipes, func(o *pipe) bool { return o == p })
}
