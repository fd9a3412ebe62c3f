package server

import "sync"

// heldRedirects are invalidations for another connection (CLIENT TRACKING REDIRECT). They wait until the replies
// that they may invalidate are in the tracking connection's socket, and count as its output meanwhile.
type heldRedirects struct {
	replied bool // the replies are in the output buffer; owned by the session

	mu    sync.Mutex
	sends []func() // guarded by mu
	bytes int      // guarded by mu
	over  bool     // guarded by mu
}

// Redirect implements tracking.Redirector.
func (s *session) Redirect(size int, send func()) {
	if h := s.redirects.Load(); h == nil || !h.add(s, size, send) {
		send()
	}
}

func (h *heldRedirects) add(s *session, size int, send func()) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.over {
		h.sends, h.bytes = append(h.sends, send), h.bytes+size
		s.conn.Withhold(size)
	}
	return !h.over
}

// flush sends the invalidations. h may be nil.
func (h *heldRedirects) flush(s *session) {
	if h == nil {
		return
	}
	h.mu.Lock()
	sends, bytes := h.sends, h.bytes
	h.sends, h.bytes, h.over = nil, 0, true
	h.mu.Unlock()
	s.conn.Withhold(-bytes)
	for _, send := range sends {
		send()
	}
}

// holdRedirects is called before a command that may read. The hold ends after releasePushes.
func (s *session) holdRedirects() {
	if s.tracker.Load().Redirect() <= 0 {
		return
	}
	s.holdPushes(false)
	if h := s.redirects.Load(); h == nil || h.replied {
		s.redirects.Store(new(heldRedirects))
	}
}

// releaseRedirects is called when the replies of all reads are in the output buffer.
func (s *session) releaseRedirects() {
	if h := s.redirects.Load(); h != nil && !h.replied {
		h.replied = true
		s.conn.AfterSent(func() { h.flush(s) })
	}
}
