package session

import (
	"time"

	"github.com/cachedserver/cached/server/internal/sentinel"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/slots"
)

// This file recognizes the connections that StackExchange.Redis opens to addresses from Sentinel. They see
// a standalone master or one of its replicas. sentinel/stackexchange.go explains why.

// handshakeTimeout limits how long INFO waits for the rest of a handshake. The library sends the handshake
// without waiting for replies, so only other clients reach the timeout.
const handshakeTimeout = 2 * time.Second

// sentinelClient is what a session has learned from its client's handshake.
type sentinelClient struct {
	phase   handshakePhase
	library bool // the client has the library name of StackExchange.Redis
}

type handshakePhase uint8

const (
	handshakeNone     handshakePhase = iota // nothing suggests StackExchange.Redis
	handshakeUnclear                        // the handshake was not recognized
	handshakeDirect                         // the client does not use Sentinel
	toldMaster                              // the client uses Sentinel, and sees the master
	toldReplica                             // the client uses Sentinel, and sees a replica
	handshakeExpected                       // this and the later phases inspect each command
	handshakeHeld                           // INFO is waiting for the commands that follow it
)

func (c sentinelClient) inspects() bool { return c.phase >= handshakeExpected }

// noteUnknownCommand recognizes StackExchange.Redis if it has sent another library name, or none.
func (s *session) noteUnknownCommand(args [][]byte) {
	if sentinel.IsProbe(args) {
		s.expectHandshake()
	}
}

func (s *session) expectHandshake() {
	if s.viaSentinel.phase == handshakeNone && !s.caller.Routed() && s.srv.sentinel.Adapts() {
		s.viaSentinel.phase = handshakeExpected
	}
}

// awaitsHandshake reports whether a command must wait for more input. rest is the input after the command.
// The reply to INFO depends on the end of the handshake, so the session looks ahead.
func (s *session) awaitsHandshake(args [][]byte, rest []byte) bool {
	c := &s.viaSentinel
	if !sentinel.AsksRole(args) {
		if !c.library {
			c.phase = handshakeNone
		}
		return false
	}
	switch sentinel.ReadHandshake(rest) {
	case sentinel.Incomplete:
		if c.phase != handshakeHeld {
			c.phase = handshakeHeld
			time.AfterFunc(handshakeTimeout, func() { s.conn.Post(s.abandonHandshake) })
		}
		return true
	case sentinel.Foreign:
		c.phase = handshakeUnclear
	case sentinel.Direct:
		c.phase = handshakeDirect
	case sentinel.Discovered:
		c.phase = s.srv.sentinelRole()
	}
	return false
}

// abandonHandshake runs the waiting INFO command, if there still is one.
func (s *session) abandonHandshake(*network.Conn) {
	if s.viaSentinel.phase == handshakeHeld {
		s.viaSentinel.phase = handshakeUnclear
		s.serveAgain()
	}
}

func (srv *Service) sentinelRole() handshakePhase {
	if srv.sentinel.IsMaster() {
		return toldMaster
	}
	return toldReplica
}

// toldRole reports whether the session presents the node as a Sentinel master or as its replica. The role is
// fixed for the life of the connection.
func (c sentinelClient) toldRole() bool { return c.phase == toldMaster || c.phase == toldReplica }

// mayUseSentinel reports whether the client is StackExchange.Redis, and has not shown that it connects directly.
func (s *session) mayUseSentinel() bool {
	c := s.viaSentinel
	return (c.toldRole() || c.library && c.phase != handshakeDirect) && s.srv.sentinel.Adapts()
}

// sentinelMaster returns the node that the session reports as its master, or nil if it reports none.
func (s *session) sentinelMaster() *slots.Node {
	if s.viaSentinel.phase != toldReplica {
		return nil
	}
	host, port, known := s.srv.sentinel.Master(s.encrypted())
	return &slots.Node{Host: host, Port: port, Up: known}
}

// CloseForSentinel closes the connections that how selects, so that their clients ask Sentinel again.
func (srv *Service) CloseForSentinel(how sentinel.Closing) {
	for _, s := range srv.sessions() {
		s.conn.Post(func(*network.Conn) { s.closeForSentinel(how) })
	}
}

// closeForSentinel closes the connection if how selects it.
func (s *session) closeForSentinel(how sentinel.Closing) {
	last := s.last.Load()
	if s.viaSentinel.toldRole() {
		if s.viaSentinel.phase == s.srv.sentinelRole() {
			return
		}
		how, last = sentinel.CloseAfterReply, nil // its periodic INFO does not make it an operator's connection
	}
	if how == sentinel.CloseOutdated || administers(last) || s.caller.Routed() {
		return
	}
	if s.conn.Linger(); s.wait.call.Load() == nil {
		s.conn.CloseAfterFlush()
		return
	}
	s.set(closing)
	s.cancelBlocking(s.conn)
}
