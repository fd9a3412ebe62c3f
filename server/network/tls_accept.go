package network

import (
	"crypto/tls"
	"errors"
	"net"
	"os"
	"time"

	"github.com/cachedserver/cached/internal/handshake"
)

// crypto/tls cannot resume a handshake, so each one runs on a goroutine. The socket becomes a Conn afterwards.

const (
	// A client above MaxClients needs a handshake to learn why it is refused. If maxRefusals of those are in progress,
	// it is closed without a reply.
	maxRefusals    = 64
	refusalTimeout = time.Second
)

// acceptTLS starts the handshake of a socket, which counts towards MaxClients from now on.
func (s *Server) acceptTLS(d *endpoint, sock net.Conn) {
	limits := s.limits.Load()
	h, timeout := &handshake.Conn{Conn: sock, PerCycle: limits.HandshakesPerCycle}, limits.Handshake
	s.mu.Lock()
	defer s.mu.Unlock()
	admitted := s.countArrival()
	switch {
	case admitted:
		s.handshaking[sock] = true
	case s.closing || s.refusals == maxRefusals:
		_ = sock.Close()
		return
	default:
		h.Queue, timeout = handshake.Refused, refusalTimeout
		s.refusals++
	}
	s.running.Go(func() {
		t, err := s.negotiate(d, h, timeout)
		if err == nil && admitted {
			s.establish(d, h, t)
			return
		}
		if err == nil {
			refuse(t.over(h), maxClientsReply)
		}
		s.dropHandshake(sock, t)
	})
}

// negotiate runs the handshake. It returns no tlsSocket for a plain client of an endpoint that allows them.
func (s *Server) negotiate(d *endpoint, h *handshake.Conn, timeout time.Duration) (*tlsSocket, error) {
	defer h.SetDeadline(time.Time{}) //nolint:errcheck // the next read reports a closed socket
	if d.allowPlain {
		_ = h.SetDeadline(time.Now().Add(timeout))
		if encrypted, err := h.IsTLS(); !encrypted {
			if errors.Is(err, os.ErrDeadlineExceeded) { // only a plain client may stay idle before its first request
				err = nil
			}
			return nil, err
		}
	}
	t := &tlsSocket{Conn: h, srv: s}
	t.session = tls.Server(t, d.tls)
	err := h.Run(t.session, timeout)
	if err != nil && !handshake.IsHangUp(err) {
		s.handshakeFailed(peerOf(h).Addr(), err)
	}
	return t, err
}

// establish serves a socket after negotiate, on a loop if there is one.
func (s *Server) establish(d *endpoint, h *handshake.Conn, t *tlsSocket) {
	c := s.newConn(d, nil, peerOf(h), -1)
	c.tls = t
	register := func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		if !s.closing {
			delete(s.handshaking, h.Conn)
			s.register(c)
		}
		return !s.closing
	}
	if s.moveToLoop(c, h, register) {
		return
	}
	if st := s.newStream(c, t.over(h)); register() {
		st.run()
	} else {
		s.dropHandshake(h.Conn, t)
	}
}

// dropHandshake closes a socket of acceptTLS that has not become a Conn.
func (s *Server) dropHandshake(sock net.Conn, t *tlsSocket) {
	t.release()
	s.mu.Lock()
	if !s.handshaking[sock] {
		s.refusals--
	}
	delete(s.handshaking, sock)
	s.mu.Unlock()
	_ = sock.Close()
}
