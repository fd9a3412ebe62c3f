package server

import "time"

// Clients of Redis Cluster keep a map of who leads what, and some look at it anew only when
// they are told MOVED: to them a master that is gone stays the master. So when a leader is
// lost, and when others lead what it led, each connection of the cluster port is told MOVED
// once more, to where it is already.
//
// A client sends refused commands again, after those that were not refused. So whatever is
// behind a refused command in a pipeline is refused as well, though its slot may have got a
// leader meanwhile. And a client that is to look at its map is refused all that it has sent
// together: the connection is left alone until no more has come for a moment, and then all
// that has come is answered MOVED. A connection that sends without pause, or much at once,
// is never sure to have sent all, and not told.

// redirectPhase is how far a connection has come in being told where to send its commands.
type redirectPhase uint8

const (
	redirectSoon redirectPhase = iota + 1 // suspended until it is sure that no more comes
	redirectNow                           // commands are answered MOVED until none is left
)

const (
	// redirectPause is how long nothing comes from a client that has sent all that it had to. One
	// that sends a long pipeline in several pieces may lose its processor between two.
	redirectPause = 20 * time.Millisecond
	// onePiece bounds what is taken for one piece: a network brings more in several.
	onePiece = 8 << 10
)

// mustRedirect tells whether the client is to be told by a command that could be served here, and
// suspends the session first. A transaction is not broken for it.
func (s *session) mustRedirect() bool {
	if s.redirecting != 0 || s.tx.Load() != nil || s.lossesSeen == s.srv.outages.Losses() {
		return s.redirecting != 0
	}
	s.redirecting = redirectSoon
	s.conn.Park()
	s.srv.pauseRedirect(s.conn.Wake)
	return true
}

// endRedirectPause goes on after the pause; all: what has come is all that was sent.
func (s *session) endRedirectPause(all bool) {
	switch {
	case s.redirecting != redirectSoon:
	case all:
		s.redirecting = redirectNow
	default:
		s.endRedirect()
	}
}

// endRedirect ends it, until another leader is lost.
func (s *session) endRedirect() { s.lossesSeen, s.redirecting = s.srv.outages.Losses(), 0 }
