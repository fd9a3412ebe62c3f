package bus

import (
	"context"
	"errors"
	"time"

	"github.com/cachedserver/cached/internal/bufpool"
)

// Peer is the far end of a connection, as it presented itself.
type Peer struct {
	Node        NodeID
	Incarnation uint64
	ClusterID   string // "": none yet
	Addr        string // where the connection comes from
	Version     uint8  // the bus's protocol version both speak
	Proven      string // the secret or password that both ends have proven to each other, by ID; "": none
}

// Request is one call that arrived.
type Request struct {
	From NodeID
	Peer *Peer
	Body []byte // valid until the handler returns, unless it is longer than RecycleLimit; see also BorrowLimit

	conn *conn
	id   uint64 // 0: nobody waits
}

// Reply answers the call, once, from any goroutine, now or later. Bodies of up
// to CopyLimit are copied; a longer one must not change any more.
func (r Request) Reply(body []byte) {
	if r.Respondable() {
		r.conn.answer(&message{kind: statusDone, id: r.id, body: body})
	}
}

// Refuse tells the caller that the call was surely not handled and had no
// effect: it gets ErrUnsent and the text.
func (r Request) Refuse(why string) {
	if r.Respondable() {
		r.conn.answer(&message{kind: statusRefused, id: r.id, body: []byte(why)})
	}
}

// fail tells the caller that the call may have been handled: it gets ErrUnknown.
func (r Request) fail(why string) {
	if r.Respondable() {
		r.conn.answer(&message{kind: statusFailed, id: r.id, body: []byte(why)})
	}
}

// Respondable reports whether an answer is wanted: false for a Cast.
func (r Request) Respondable() bool { return r.conn != nil && r.id != 0 }

// CopyLimit is the length up to which bodies are copied before the call
// returns, so that the caller may use the buffer again at once. A longer body
// must never change. The bus retains it, so the caller may release it to bufpool.
const CopyLimit = wholeLimit

// BorrowLimit is the length above which a handler may keep a request's body with bufpool.Retain. Such a body spans
// several frames, so it has a buffer of its own, with spare capacity that lets the handler reframe it in place.
const BorrowLimit = maxFrame

// RecycleLimit is the length above which the buffer of a request or an answer is never reused.
const RecycleLimit = max(BorrowLimit, bufpool.Largest)

// endBorrow is called when the handler has returned.
func (r Request) endBorrow() {
	if len(r.Body) <= BorrowLimit {
		spoil(r.Body)
	}
}

type handler struct {
	handle    func(Request)
	strangers bool
}

// Handle sets who handles calls of a kind. The handler is called in order of
// arrival per peer, by the connection's reader: it must not wait.
func (b *Bus) Handle(kind uint8, h func(Request)) {
	b.handlers[kind].Store(&handler{handle: h})
}

// HandleStranger is Handle for a kind that nodes of no cluster may call too
// (the name must still be right): joining, forming a cluster. Request.Peer says
// who calls.
func (b *Bus) HandleStranger(kind uint8, h func(Request)) {
	b.handlers[kind].Store(&handler{handle: h, strangers: true})
}

// OnDisconnect sets a function that is called when a peer's connection for calls has ended: after the last call from
// that connection was handled, and before any from the next one. It must not block.
func (b *Bus) OnDisconnect(f func(NodeID)) { b.disconnected.Store(&f) }

func (b *Bus) called(r Request, kind uint8) {
	h := b.handlers[kind].Load()
	switch {
	case h == nil:
		r.Refuse("unsupported request; the node may still be starting")
	case !r.conn.sameCluster() && !h.strangers:
		b.stats.strangers.Add(1)
		r.Refuse("the sender and the receiver are not members of the same cluster yet")
	default:
		h.handle(r)
		r.endBorrow()
	}
}

func refusal(body []byte) error { return errors.New(clip(string(body))) }

// Call sends a request and waits for the answer.
func (b *Bus) Call(ctx context.Context, to NodeID, kind uint8, body []byte) ([]byte, error) {
	answer, _, err := b.peer(to).call(ctx, kind, body)
	return answer, err
}

// CallAddr is Call to whoever lives at an address, for nodes that know no ids
// yet. It returns who answered.
func (b *Bus) CallAddr(ctx context.Context, addr string, kind uint8, body []byte) ([]byte, Peer, error) {
	return b.callAddr(ctx, &peer{bus: b, addr: addr}, kind, body)
}

// CallAddrByPassword is CallAddr by a node that does not know the cluster's secret, or the
// present one: it proves its own password (Options.Passwords). The answer is of somebody who
// knows that, too, if Peer.Proven says so.
func (b *Bus) CallAddrByPassword(ctx context.Context, addr string, kind uint8, body []byte) ([]byte, Peer, error) {
	return b.callAddr(ctx, &peer{bus: b, addr: addr, byPassword: true}, kind, body)
}

// callAddr calls a peer that was made for this call.
func (b *Bus) callAddr(ctx context.Context, p *peer, kind uint8, body []byte) ([]byte, Peer, error) {
	answer, c, err := p.call(ctx, kind, body)
	if c == nil {
		return nil, Peer{}, err
	}
	c.fail(ErrClosed)
	c.mu.Lock()
	defer c.mu.Unlock()
	return answer, c.remote, err
}

func (p *peer) call(ctx context.Context, kind uint8, body []byte) ([]byte, *conn, error) {
	w := &callWaiter{done: make(chan struct{})}
	m := message{op: opCall, class: CallRequest, kind: kind, lane: laneCalls, waiter: w, timeout: p.bus.opts.CallTimeout, body: body}
	if deadline, ok := ctx.Deadline(); ok {
		m.timeout = time.Until(deadline)
	}
	if err := p.submit(&m); err != nil {
		return nil, nil, unsent(p.name(), err)
	}
	c := p.conns[slotCalls].Load()
	select {
	case <-w.done:
		return w.body, c, w.err
	case <-ctx.Done():
		return nil, c, unknown(p.name(), ctx.Err())
	}
}

// callWaiter hands an answer to a goroutine. If that has left, nobody looks.
type callWaiter struct {
	done chan struct{}
	body []byte
	err  error
}

func (w *callWaiter) answered(body []byte, err error) {
	w.body, w.err = append([]byte(nil), body...), err
	close(w.done)
}

// CallAsync sends a request; done gets the answer (valid until it returns) or
// ErrUnsent or ErrUnknown, exactly once, from any goroutine, perhaps before
// CallAsync returns; it must not wait. Timeout 0: Options.CallTimeout.
func (b *Bus) CallAsync(to NodeID, kind uint8, body []byte, timeout time.Duration, done func([]byte, error)) {
	if timeout == 0 {
		timeout = b.opts.CallTimeout
	}
	m := message{op: opCall, class: CallRequest, kind: kind, lane: laneCalls, waiter: asyncWaiter(done), timeout: timeout, body: body}
	if err := b.peer(to).submit(&m); err != nil {
		done(nil, unsent(to, err))
	}
}

// Probe is CallAsync for a short message that measures the peer and the direct link to it. The message
// travels with heartbeats, so it does not wait behind large calls, and it is never relayed.
func (b *Bus) Probe(to NodeID, kind uint8, body []byte, timeout time.Duration, done func([]byte, error)) {
	m := message{op: opCall, class: CallRequest, kind: kind, lane: laneCalls, waiter: asyncWaiter(done), timeout: timeout, body: body}
	if err := b.peer(to).send(slotUrgent, &m); err != nil {
		done(nil, unsent(to, err))
	}
}

type asyncWaiter func([]byte, error)

func (f asyncWaiter) answered(body []byte, err error) {
	f(body, err)
	if len(body) <= RecycleLimit {
		spoil(body)
	}
}

// Cast sends a message that nobody answers; it may be lost.
func (b *Bus) Cast(to NodeID, kind uint8, body []byte) {
	b.peer(to).submit(&message{op: opCast, class: CallRequest, kind: kind, lane: laneCalls, body: body}) //nolint:errcheck // it may be lost
}
