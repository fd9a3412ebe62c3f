package httpport

import (
	"net"
	"net/netip"
	"sync"
)

// limited is a listener that accepts only while fewer than cap(slots)
// connections are open; the kernel's backlog holds the others. Whom admits does not let in is
// hung up on.
type limited struct {
	net.Listener
	admits func(netip.Addr) bool // nil: everybody
	slots  chan struct{}
	closed chan struct{}
	once   sync.Once
}

func limit(l net.Listener, n int, admits func(netip.Addr) bool) net.Listener {
	return &limited{Listener: l, admits: admits, slots: make(chan struct{}, n), closed: make(chan struct{})}
}

func (l *limited) Accept() (net.Conn, error) {
	select {
	case l.slots <- struct{}{}:
	case <-l.closed:
		return nil, net.ErrClosed
	}
	c, err := l.next()
	if err != nil {
		<-l.slots
		return nil, err
	}
	return &slotConn{Conn: c, slots: l.slots}, nil
}

// next is the next connection of those who may connect.
func (l *limited) next() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil || l.admits == nil {
			return c, err
		}
		if a, ok := c.RemoteAddr().(*net.TCPAddr); ok && l.admits(a.AddrPort().Addr()) {
			return c, nil
		}
		c.Close()
	}
}

func (l *limited) Close() error {
	l.once.Do(func() { close(l.closed) })
	return l.Listener.Close()
}

// slotConn gives its slot back when closed.
type slotConn struct {
	net.Conn
	slots chan struct{}
	once  sync.Once
}

// NetConn returns the underlying socket.
func (c *slotConn) NetConn() net.Conn { return c.Conn }

func (c *slotConn) Close() error {
	err := c.Conn.Close()
	c.once.Do(func() { <-c.slots })
	return err
}
