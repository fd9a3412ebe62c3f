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

// A client above MaxClients needs a handshake to learn why it is refused. If maxRefusals of those are in progress,
// it is closed without a reply.
const maxRefusals = 64

// acceptTLS starts the handshake of a socket, which counts towards MaxClients from now on.
func (s *Server) acceptTLS(d *endpoint, sock net.Conn) {
	limits := s.limits.Load()
	h := &handshake.Conn{Conn: sock, PerCycle: limits.HandshakesPerCycle}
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
		h.Queue = handshake.Refused
		s.refusals++
	}
	s.running.Go(func() {
		t, err := s.negotiate(d, h, limits.Handshake)
		if err == nil && admitted && s.establish(d, h, t) {
			return
		}
		if err == nil && !admitted {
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

// establish serves a socket after negotiate, on a loop if there is one. It returns false if the server is closing.
func (s *Server) establish(d *endpoint, h *handshake.Conn, t *tlsSocket) bool {
	c := s.newConn(d, nil, peerOf(h), -1)
	c.tls = t
	s.mu.Lock() // nobody may find and kill the connection before its thread has it
	defer s.mu.Unlock()
	if s.closing {
		return false
	}
	delete(s.handshaking, h.Conn)
	s.register(c)
	if !s.moveToLoop(c, h) {
		s.running.Go(s.newStream(c, t.over(h)).run)
	}
	return true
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
