package server

import (
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/pubsub"
	"github.com/cachedserver/cached/server/tracking"
)

// track begins to track, or changes how.
func (s *session) track(t *tracking.Tracker) error {
	err := s.srv.tracking.Start(s, t)
	if err == nil {
		s.tracker.Store(t)
		if s.onWorker() { // inside EXEC, whose later commands may read
			s.holdPushes(false)
		}
		if s.batch.InExec() {
			s.holdRedirects()
		}
		s.conn.SetReceivesPushes(t.Bcast()) // other invalidations are limited by the tracking table
	}
	return err
}

func (s *session) untrack() {
	if s.tracker.Swap(nil) != nil {
		s.srv.tracking.Stop(s.ID())
		s.conn.SetReceivesPushes(false)
	}
}

// tracks tells whether the keys that a command reads are to be noted.
func (s *session) tracks(cmd *command.Command) bool {
	return request.Cacheable(cmd) && s.caches()
}

// reportsReads reports whether the notifier must learn of a command's reads. In a cluster this includes the
// reads of a BCAST client, because a follower may return a value whose invalidation was already sent.
func (s *session) reportsReads(cmd *command.Command) bool {
	return s.tracks(cmd) || request.Cacheable(cmd) && s.tracker.Load().Bcast() && s.srv.mode.hasCluster()
}

// caches tells whether what the client reads now is to be noted.
func (s *session) caches() bool { return s.tracker.Load().Notes() }

// endCachingOption ends what CLIENT CACHING said, after the command that it was said
// for: the next one that is not queued.
func (s *session) endCachingOption(cmd *command.Command) {
	t := s.tracker.Load()
	if !t.Said() || s.batch.InMulti() {
		return
	}
	if p := cmd.Parent(); p == nil || p.FullName() != "client" {
		t.Spent()
	}
}

// ID returns the local client ID, by which tracking identifies the client.
func (s *session) ID() uint64 { return s.conn.ID() }

// Listens tells whether the client listens to a channel. Any goroutine may ask.
func (s *session) Listens(channel string) bool {
	subs := s.subs.Load()
	return subs != nil && subs.Listens(pubsub.Channels, channel)
}

// caching finds a client that caches, or whom one named; nil: it is gone.
func (srv *Server) caching(id uint64) tracking.Client {
	if conn := srv.net.ByID(srv.clients.LocalID(id)); conn != nil {
		if s, ok := conn.Session.(*session); ok {
			return s
		}
	}
	return nil
}

// orderPushes runs before each command of a tracking client. Invalidations must be held before the command
// reads anything, because its reply may have to wait for other calls in flight.
func (s *session) orderPushes(cmd *command.Command) {
	if cmd.Is(command.Blocking) {
		s.tracker.Load().ClearNotified()
	}
	if !s.srv.runsInline && request.Cacheable(cmd) {
		s.holdPushes(false)
	}
	if request.Cacheable(cmd) || request.RunsScript(cmd) || s.srv.locals[cmd.ID()].exec {
		s.holdRedirects()
	}
}

// repeatPushes invalidates the keys of a blocking read again if an invalidation may have overtaken its reply.
// Invalidations are not held while a client blocks, because it may block forever.
func (s *session) repeatPushes(w *blockingCall) {
	s.holdRedirects()
	if t := s.tracker.Load(); t != nil && request.Cacheable(w.cmd) && t.ClearNotified() {
		s.holdPushes(false)
		for _, key := range w.cmd.KeysOf(w.args, nil) {
			t.Invalidate(key)
		}
	}
}

// heldPushes are invalidations that wait for a session's outstanding replies. If one arrived before
// the reply that it invalidates, the client would cache that reply forever.
type heldPushes struct {
	messages    atomic.Bool // pub/sub messages are held too, because the command may publish them
	unconfirmed atomic.Bool // the session's first subscription awaits its confirmation

	mu   sync.Mutex
	list [][]byte // guarded by mu
	over bool     // guarded by mu; the reply is on its way
}

// Push sends an invalidation. Any goroutine may call it.
func (s *session) Push(b []byte) {
	if h := s.held.Load(); h == nil || !h.add(s, b) {
		s.conn.Send(b)
	}
}

func (h *heldPushes) add(s *session, b []byte) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.over {
		return false
	}
	h.list = append(h.list, b)
	s.conn.Withhold(len(b))
	return true
}

// holdPushes begins to hold them back, on the session's thread. A command that speaks may
// publish messages, which a client of RESP3 that listens gets behind the reply.
func (s *session) holdPushes(speaks bool) {
	speaks = speaks && s.subscribed()
	if speaks || s.tracker.Load() != nil {
		s.beginHold(speaks)
	}
}

// beginHold holds back invalidations, and optionally pub/sub messages, until releasePushes.
func (s *session) beginHold(messages bool) {
	if s.held.Load() == nil {
		s.held.Store(new(heldPushes))
	}
	if messages {
		s.held.Load().messages.Store(true)
	}
}

// releasePushes lets them go, behind the reply.
func (s *session) releasePushes(out *protocol.Writer) {
	h := s.held.Swap(nil)
	if h == nil {
		return
	}
	s.releaseRedirects()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.over = true
	for _, b := range h.list {
		out.Raw(b)
		s.conn.Withhold(-len(b))
	}
}
