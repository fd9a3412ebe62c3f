package push

import (
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/request"
)

// BeforeCommand runs before each command of a tracking client. Invalidations must be held before the command
// reads anything, because its reply may have to wait for other calls in flight.
func (p *Client) BeforeCommand(cmd *command.Command) {
	if cmd.Is(command.Blocking) {
		p.tracker.Load().ClearNotified()
	}
	if p.srv.clustered() && request.Cacheable(cmd) {
		p.Hold(false)
	}
	if request.Cacheable(cmd) || request.RunsScript(cmd) || cmd.Name == "EXEC" {
		p.holdRedirects()
	}
}

// RepeatInvalidations invalidates the keys of a blocking read again if an invalidation may have overtaken its reply.
// Invalidations are not held while a client blocks, because it may block forever.
func (p *Client) RepeatInvalidations(cmd *command.Command, args [][]byte) {
	p.holdRedirects()
	if t := p.tracker.Load(); t != nil && request.Cacheable(cmd) && t.ClearNotified() {
		p.Hold(false)
		for _, key := range cmd.KeysOf(args, nil) {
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
func (p *Client) Push(b []byte) {
	if h := p.held.Load(); h == nil || !h.add(p, b) {
		p.conn.Send(b)
	}
}

func (h *heldPushes) add(p *Client, b []byte) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.over {
		return false
	}
	h.list = append(h.list, b)
	p.conn.Withhold(len(b))
	return true
}

// Hold begins to hold back pushes, on the session's thread. A command that speaks may
// publish messages, which a client of RESP3 that listens gets behind the reply.
func (p *Client) Hold(speaks bool) {
	speaks = speaks && p.Subscribed()
	if speaks || p.tracker.Load() != nil {
		p.beginHold(speaks)
	}
}

// beginHold holds back invalidations, and optionally pub/sub messages, until Release.
func (p *Client) beginHold(messages bool) {
	if p.held.Load() == nil {
		p.held.Store(new(heldPushes))
	}
	if messages {
		p.held.Load().messages.Store(true)
	}
}

// Release lets them go, behind the reply.
func (p *Client) Release(out *protocol.Writer) {
	h := p.held.Swap(nil)
	if h == nil {
		return
	}
	p.confirming, p.publishing = false, false
	p.ReleaseRedirects()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.over = true
	for _, b := range h.list {
		out.Raw(b)
		p.conn.Withhold(-len(b))
	}
}

// Holds reports whether pushes are being held back.
func (p *Client) Holds() bool { return p.held.Load() != nil }
