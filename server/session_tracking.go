package server

import (
	"sync"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/pubsub"
	"github.com/cachedserver/cached/server/tracking"
)

// track begins to track, or changes how.
func (s *session) track(t *tracking.Tracker) error {
	err := s.srv.tracking.Start(s, t)
	if err == nil {
		s.tracker.Store(t)
		s.conn.SetReceivesPushes(t.Bcast() && t.Redirect() == 0) // other invalidations are limited by the tracking table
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
	return (cmd.Is(command.Read) || cmd.Quick != nil) && s.caches()
}

// caches tells whether what the client reads now is to be noted.
func (s *session) caches() bool { return s.tracker.Load().Notes() }

// endCachingOption ends what CLIENT CACHING said, after the command that it was said
// for: the next one that is not queued.
func (s *session) endCachingOption(cmd *command.Command) {
	t := s.tracker.Load()
	if !t.Said() || s.inMulti() {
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

// heldPushes are invalidations for a session whose command runs on a worker. They
// must not come before its reply: the client would cache what they mean.
type heldPushes struct {
	messages bool // of pub/sub are held, too: the command may publish them

	mu   sync.Mutex
	list [][]byte // guarded by mu
	over bool     // guarded by mu; the reply is on its way
}

// Push sends an invalidation. Any goroutine may call it.
func (s *session) Push(b []byte) {
	if h := s.held.Load(); h == nil || !h.add(b) {
		s.conn.Send(b)
	}
}

func (h *heldPushes) add(b []byte) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.over {
		return false
	}
	h.list = append(h.list, b)
	return true
}

// holdPushes begins to hold them back, on the session's thread. A command that speaks may
// publish messages, which a client of RESP3 that listens gets behind the reply.
func (s *session) holdPushes(speaks bool) {
	speaks = speaks && s.subscribed()
	if speaks || s.tracker.Load() != nil {
		s.held.Store(&heldPushes{messages: speaks})
	}
}

// releasePushes lets them go, behind the reply.
func (s *session) releasePushes(out *protocol.Writer) {
	h := s.held.Swap(nil)
	if h == nil {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.over = true
	for _, b := range h.list {
		out.Raw(b)
	}
}
