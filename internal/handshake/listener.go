package handshake

import (
	"context"
	"crypto/tls"
	"net"
	"time"
)

// NewListener is like tls.NewListener, but its handshakes take turns, and are over when Accept returns. Accept also
// returns connections whose handshake has failed, and their Handshake method repeats the error.
func NewListener(inner net.Listener, config *tls.Config, q Queue, timeout time.Duration) net.Listener {
	ctx, cancel := context.WithCancel(context.Background())
	l := &listener{Listener: inner, results: make(chan accepted), closed: ctx.Done(), cancel: cancel}
	go func() {
		for ctx.Err() == nil {
			sock, err := inner.Accept()
			if err != nil {
				l.deliver(accepted{err: err})
				continue
			}
			go l.handshake(ctx, &Conn{Conn: sock, Queue: q}, config, timeout)
		}
	}()
	return l
}

type listener struct {
	net.Listener
	results chan accepted
	closed  <-chan struct{}
	cancel  func()
}

type accepted struct {
	conn net.Conn
	err  error
}

func (l *listener) handshake(ctx context.Context, c *Conn, config *tls.Config, timeout time.Duration) {
	keep := context.AfterFunc(ctx, func() { _ = c.Close() })
	t := tls.Server(c, config)
	if c.Run(t, timeout) == nil {
		_ = c.SetDeadline(time.Time{})
	}
	if l.deliver(accepted{conn: t}) {
		keep()
	}
}

func (l *listener) deliver(a accepted) bool {
	select {
	case l.results <- a:
		return true
	case <-l.closed:
		return false
	}
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case a := <-l.results:
		return a.conn, a.err
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l *listener) Close() error {
	l.cancel()
	return l.Listener.Close() //nolint:wrapcheck // it is the listener's error
}
