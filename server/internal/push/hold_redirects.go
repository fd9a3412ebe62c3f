package push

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

func (h *heldRedirects) add(p *Client, size int, send func()) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.over {
		h.sends, h.bytes = append(h.sends, send), h.bytes+size
		p.conn.Withhold(size)
	}
	return !h.over
}

// flush sends the invalidations. h may be nil.
func (h *heldRedirects) flush(p *Client) {
	if h == nil {
		return
	}
	h.mu.Lock()
	sends, bytes := h.sends, h.bytes
	h.sends, h.bytes, h.over = nil, 0, true
	h.mu.Unlock()
	p.conn.Withhold(-bytes)
	for _, send := range sends {
		send()
	}
}

// holdRedirects is called before a command that may read. The hold ends after Release.
func (p *Client) holdRedirects() {
	if p.tracker.Load().Redirect() <= 0 {
		return
	}
	p.Hold(false)
	if h := p.redirects.Load(); h == nil || h.replied {
		p.redirects.Store(new(heldRedirects))
	}
}

// ReleaseRedirects is called when the replies of all reads are in the output buffer.
func (p *Client) ReleaseRedirects() {
	if h := p.redirects.Load(); h != nil && !h.replied {
		h.replied = true
		p.conn.AfterSent(func() { h.flush(p) })
	}
}
