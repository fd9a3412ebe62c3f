package session

import (
	"strings"
	"time"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/admit"
	"github.com/cachedserver/cached/server/stats"
)

// Some Redis Cluster clients keep using a dead master until another node replies MOVED. After a leader
// is lost, each of their connections is therefore redirected once, to the node that it already uses.
// Redis never does that, and other clients pass such a reply to the application, so they never get it.
//
// A client retries refused commands after the ones that were served, so the self-redirect must cover a
// whole pipeline. The connection is suspended until it has been quiet for a moment, and then every command
// that has arrived is refused. A connection that sends without pause, or much at once, is skipped.

// needsSelfRedirect reports whether a client library, named as in CLIENT SETINFO, both needs and follows
// a redirect to the same node. An unknown or unnamed client gets Redis's behaviour.
func needsSelfRedirect(library string) bool {
	name, _, _ := strings.Cut(library, "(") // for example "go-redis(,go1.24.0)"
	return name == "go-redis" || name == "node-redis" || name == "cached-go"
}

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
func (s clusterSession) mustRedirect() bool {
	if s.redirecting != 0 || s.batch.Transaction() != nil || s.lossesSeen == s.srv.outages.Losses() {
		return s.redirecting != 0
	}
	if !needsSelfRedirect(s.library()) {
		s.endRedirect()
		return false
	}
	s.redirecting = redirectSoon
	ticket := admit.NewTicket(s.wake)
	s.park(forRedirect, ticket, stats.Nanotime())
	s.cluster.pauseRedirect(ticket.Grant)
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

// refusalLifetime limits how long a refusal is repeated on a connection whose input never drains, in milliseconds.
const refusalLifetime = 1000

// refusedSlots holds the slots for which a command of the current pipeline was refused. Later commands
// for such a slot get the same reply even if its leader has changed, because they would otherwise run
// before the client retries the first command.
type refusedSlots map[int]slotRefusal

type slotRefusal struct {
	err error
	at  int64 // milliseconds
}

// routeSlot is redirect for a command that may follow a refused command in its pipeline.
func (s clusterSession) routeSlot(slot int, need command.Flags) error {
	if r, ok := s.refused[slot]; ok && s.srv.clock.Millis()-r.at < refusalLifetime {
		return r.err
	}
	err := s.redirect(slot, need)
	if err == nil || err == errWait {
		return err
	}
	if s.refused == nil {
		s.refused = refusedSlots{}
	}
	s.refused[slot] = slotRefusal{err, s.srv.clock.Millis()}
	s.lossesSeen = s.srv.outages.Losses() // this reply already makes the client reload its slot map
	return err
}

// followsRefusal reports whether a refusal still applies to the pipeline. The session must then not wait for a turn,
// because the refusal could expire meanwhile, and later commands would overtake the refused one.
func (s *session) followsRefusal() bool {
	for slot, r := range s.refused {
		if s.srv.clock.Millis()-r.at < refusalLifetime {
			return true
		}
		delete(s.refused, slot)
	}
	return false
}

// endPipeline is called when every command that the client has sent so far has been read.
func (s *session) endPipeline() {
	s.refused = nil
	if s.redirecting == redirectNow {
		s.endRedirect()
	}
}
