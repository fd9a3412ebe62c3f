package virtual

import (
	"bytes"
	"net"
	"sync"
	"time"
)

// Ports is a set of in-memory listeners, numbered from 6379. The zero value is an empty set.
type Ports struct {
	mu        sync.Mutex
	listeners []*Listener
}

// Listen opens the next port. It is a value for server.Options.Listen.
func (p *Ports) Listen() net.Listener {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := &Listener{conns: make(chan net.Conn), closed: make(chan struct{}), port: 6379 + len(p.listeners)}
	p.listeners = append(p.listeners, l)
	return l
}

// Find returns the listener with the address, or nil.
func (p *Ports) Find(addr string) *Listener {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.listeners {
		if l.Addr().String() == addr {
			return l
		}
	}
	return nil
}

// Listener is a net.Listener whose connections are net.Pipes.
type Listener struct {
	conns  chan net.Conn
	closed chan struct{}
	port   int
}

// Dial returns a connection without buffers or latency. If the listener is closed, so is the connection.
func (l *Listener) Dial() net.Conn {
	near, far := net.Pipe()
	select {
	case l.conns <- far:
	case <-l.closed:
		far.Close()
	}
	return near
}

// DialBuffered returns a connection that buffers and delays data in both directions, as TCP does.
// The buffers let a client send a pipeline before it reads. The latency lets virtual time pass
// while a client sends commands in a loop. The caller must close the connection.
func (l *Listener) DialBuffered(latency time.Duration) net.Conn {
	server := l.Dial()
	near, far := net.Pipe()
	go relay(server, far, latency)
	go relay(far, server, latency)
	return near
}

// relay copies src to dst with a delay, and closes dst after src has ended.
func relay(dst, src net.Conn, latency time.Duration) {
	type segment struct {
		data    []byte
		arrival time.Time
	}
	inFlight := make(chan segment, 1024)
	go func() {
		defer dst.Close()
		for s := range inFlight {
			time.Sleep(time.Until(s.arrival))
			_, _ = dst.Write(s.data) // data for a closed connection is dropped
		}
	}()
	defer close(inFlight)
	buf := make([]byte, 16<<10)
	for {
		n, err := src.Read(buf)
		if err != nil {
			return
		}
		inFlight <- segment{bytes.Clone(buf[:n]), time.Now().Add(latency)}
	}
}

// Accept implements net.Listener.
func (l *Listener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l *Listener) Close() error {
	close(l.closed)
	return nil
}

// Addr implements net.Listener.
func (l *Listener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: l.port} }
