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
	h := &handshake.Conn{Conn: sock, PerCycle: s.limits.Load().HandshakesPerCycle}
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
	s.running.Go(func() { s.awaitHello(d, h, admitted) })
}

// awaitHello waits for the client's first bytes before it asks for a place at the gate, so a silent client holds none.
func (s *Server) awaitHello(d *endpoint, h *handshake.Conn, admitted bool) {
	deadline := time.Now().Add(s.limits.Load().Handshake)
	_ = h.SetDeadline(deadline)
	encrypted, err := h.IsTLS()
	remaining := max(time.Until(deadline), time.Nanosecond) // the wait at the gate does not count

	if d.allowPlain && !encrypted {
		if errors.Is(err, os.ErrDeadlineExceeded) { // only a plain client may stay idle before its first request
			err = nil
		}
		s.conclude(d, h, nil, admitted, err)
		return
	}

	run := func() bool {
		defer s.running.Done()
		t, err := s.negotiate(d, h, remaining)
		s.conclude(d, h, t, admitted, err)
		return err == nil
	}
	drop := func() {
		defer s.running.Done()
		s.dropHandshake(h.Conn, nil)
	}
	s.running.Add(1)

	// Refusals have their own limit, and the handshake of a failed socket only reports the failure.
	if !admitted || err != nil {
		run()
		return
	}
	s.gate.Enter(handshake.Arrival{Conn: h, Run: run, Drop: drop})
}

// negotiate runs the handshake.
func (s *Server) negotiate(d *endpoint, h *handshake.Conn, timeout time.Duration) (*tlsSocket, error) {
	s.counts.tlsMemory.Add(handshakeState)
	defer s.counts.tlsMemory.Add(-handshakeState)

	t := &tlsSocket{Conn: h, srv: s}
	t.session = tls.Server(t, d.tls)
	err := h.Run(t.session, timeout)
	if err != nil && !handshake.IsHangUp(err) {
		s.handshakeFailed(peerOf(h).Addr(), err)
	}
	return t, err
}

// conclude serves, refuses or closes a socket whose handshake has ended with err. t is nil for a plain client.
func (s *Server) conclude(d *endpoint, h *handshake.Conn, t *tlsSocket, admitted bool, err error) {
	_ = h.SetDeadline(time.Time{}) // the next read reports a closed socket
	if err == nil && admitted && s.establish(d, h, t) {
		return
	}
	if err == nil && !admitted {
		refuse(t.over(h), maxClientsReply)
	}
	s.dropHandshake(h.Conn, t)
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
