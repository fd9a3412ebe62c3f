package bus

import (
	"encoding/binary"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/cachedserver/cached/protocol/pack"
)

// Calls to a peer that is lost (reach.go) go by a third node that reaches both:
//
//	caller --kindReach--> relay --kindPing--> target       does it answer you?
//	caller --kindRelay--> relay --kindRelayed--> target    handled as if it came directly
//
// The relay writes into the message who the caller is, as the caller's connection was
// greeted; the target refuses what is meant for another incarnation of it, and what was
// sent before the caller had a newer connection. A relay uses its own connections only,
// and only calls and casts are relayed, never the messages above: so there is one hop, and
// no loop. Not relayed either: gossip, which has its own way around, and what strangers may
// call, which is about the connection itself. Of Raft's messages only those of groups that all
// nodes must follow are (Transport.Relay). Any other group goes on with those that its leader
// reaches, and a follower that it does not reach is refused its pre-vote by the others.

// Kinds of messages that belong to the bus itself.
const (
	kindPing    = 254 - iota // answers at once
	kindReach                // does this node answer you?
	kindRelay                // pass this on
	kindRelayed              // this was passed on
	kindRaft                 // within these: a message of a group for which Transport.Relay was called
	ownKinds    = kindRaft
)

const (
	// maxRelayed is how many calls a node passes on at a time. Their bytes are bounded by
	// MaxQueued, as a peer's own are.
	maxRelayed  = 16 << 10
	reachFor    = 250 * time.Millisecond // an answer to kindReach takes so long at most
	seekPause   = 20 * time.Millisecond  // between two searches for a relay
	maxAsked    = 5                      // nodes asked in one, others the next time
	laneRelayed = 1 << 62                // and a hash of the caller: long ones delay no other's
)

var (
	errNoRelay   = errors.New("cannot relay the request, because its destination is unreachable")
	errRelayFull = errors.New("the relaying node is overloaded")
)

// route is the way to a peer that cannot be reached directly.
type route struct {
	by          *peer
	incarnation uint64 // the peer's incarnation
	serial      uint64 // as a connection's: the peer handles nothing of an older one any more
}

// OnRelay sets who is told when calls to a node begin to go by another. It must not wait.
func (b *Bus) OnRelay(f func(NodeID)) { b.onRelay.Store(&f) }

// Relays reports whether a node is reached by another now.
func (b *Bus) Relays(node NodeID) bool {
	p := (*b.peers.Load())[node]
	return p != nil && p.via.Load() != nil
}

// Relayed lists the nodes that are reached by others now.
func (b *Bus) Relayed() (nodes []NodeID) {
	for id, p := range *b.peers.Load() {
		if p.via.Load() != nil {
			nodes = append(nodes, id)
		}
	}
	slices.Sort(nodes)
	return nodes
}

func (b *Bus) handleOwn() {
	b.HandleStranger(kindPing, func(r Request) { r.Reply(nil) })
	b.Handle(kindReach, b.serveReach)
	b.Handle(kindRelay, b.serveRelay)
	b.Handle(kindRelayed, b.serveRelayed)
}

// submit sends a call or cast, by a relay if the peer is lost.
func (p *peer) submit(m *message) error {
	why := p.lost.Load()
	if why == nil {
		err := p.post(slotCalls, m)
		if why = p.lost.Load(); why != nil && hangs(*why) { // just now: m may be in a new connection
			p.cancelDial()
		}
		return err
	}
	if !p.wanted.Load() {
		p.wanted.Store(true)
	}
	r := p.via.Load()
	if r == nil {
		p.findRelay()
		if hangs(*why) {
			return *why
		}
		return p.post(slotCalls, m) // it may be there by now; that it is not shows at once
	}
	return p.sendRelayed(r, m)
}

// sendRelayed sends a call or cast by a relay.
func (p *peer) sendRelayed(r *route, m *message) error {
	wrapped := *m
	wrapped.kind = kindRelay
	wrapped.prefix = p.bus.relayHead(p, r, m)
	if m.waiter != nil {
		wrapped.waiter = &relayedCall{peer: p, route: r, waiter: m.waiter}
	}
	err := r.by.post(slotCalls, &wrapped)
	if err != nil {
		p.via.CompareAndSwap(r, nil)
	}
	return err
}

// postRaft sends a message of Raft. By a relay it is a call whose body is the message.
func (p *peer) postRaft(slot int, m *message) error {
	r := p.via.Load()
	if r == nil || !m.relay {
		return p.post(slot, m)
	}
	call := message{op: opCall, class: m.class, kind: kindRaft, lane: m.lane, timeout: m.timeout, waiter: m.waiter, body: m.appendTo(nil)}
	return p.sendRelayed(r, &call)
}

// relayHead is what stands before the body of a kindRelay:
//
//	target s | its incarnation u64 | serial u64 | timeout in ms v | kind u8
func (b *Bus) relayHead(p *peer, r *route, m *message) []byte {
	head := pack.AppendBytes(make([]byte, 0, len(p.node)+32), p.node)
	head = binary.LittleEndian.AppendUint64(head, r.incarnation)
	head = binary.LittleEndian.AppendUint64(head, r.serial)
	head = binary.AppendUvarint(head, uint64(max(0, m.timeout.Milliseconds())))
	return append(head, m.kind)
}

// relayedCall gives up a relay that refused.
type relayedCall struct {
	peer   *peer
	route  *route
	waiter waiter
}

func (c *relayedCall) answered(body []byte, err error) {
	if err != nil {
		c.peer.via.CompareAndSwap(c.route, nil)
	}
	c.waiter.answered(body, err)
}

// findRelay asks other peers whether they reach this one; the first that does is the relay.
func (p *peer) findRelay() {
	b := p.bus
	if now := int64(b.elapsed()); now < p.sought.Load() || p.sought.Swap(now+int64(seekPause)) > now {
		return
	}
	peers := *b.peers.Load()
	var names []NodeID
	for id, other := range peers {
		if other != p && id != b.opts.Self && other.lost.Load() == nil {
			names = append(names, id)
		}
	}
	slices.Sort(names)
	for range min(len(names), maxAsked) {
		by := peers[names[p.asked.Add(1)%uint32(len(names))]]
		m := message{op: opCall, class: CallRequest, kind: kindReach, lane: laneCalls, body: []byte(p.node), timeout: reachFor,
			waiter: asyncWaiter(func(answer []byte, err error) {
				if err != nil || len(answer) != 8 || p.lost.Load() == nil {
					return
				}
				if p.via.CompareAndSwap(nil, &route{by: by, incarnation: binary.LittleEndian.Uint64(answer), serial: b.serial.Add(1)}) {
					b.opts.Log.Info("cluster bus: cannot reach a peer directly; relaying requests to "+p.node+" through "+by.node, slog.String("peer", p.node), slog.String("by", by.node))
					if tell := b.onRelay.Load(); tell != nil {
						(*tell)(p.node)
					}
				}
			})}
		by.post(slotCalls, &m) //nolint:errcheck // then another does it
	}
}

// serveReach answers with the incarnation of a node that answers this one.
func (b *Bus) serveReach(r Request) {
	p := (*b.peers.Load())[NodeID(r.Body)]
	if p == nil || p.lost.Load() != nil {
		r.Refuse(errNoRelay.Error())
		return
	}
	p.ping(reachFor, func(err error) {
		c := p.conns[slotUrgent].Load()
		if err != nil || c == nil {
			r.Refuse(errNoRelay.Error())
			return
		}
		c.mu.Lock()
		life := c.remote.Incarnation
		c.mu.Unlock()
		r.Reply(binary.LittleEndian.AppendUint64(nil, life))
	})
}

// serveRelay passes a message on:
//
//	caller s | its incarnation u64 | serial u64 | the target's incarnation u64 | kind u8 | body
func (b *Bus) serveRelay(r Request) {
	cur := pack.Reader{Rest: r.Body}
	target, life, serial, timeout := cur.Text(), cur.U64(), cur.U64(), cur.Uvarint()
	if cur.Bad || len(cur.Rest) == 0 {
		r.Refuse(errFrame.Error())
		return
	}
	p := (*b.peers.Load())[target]
	if p == nil || p.lost.Load() != nil {
		r.Refuse(errNoRelay.Error())
		return
	}
	head := pack.AppendBytes(make([]byte, 0, len(r.From)+32), r.From)
	head = binary.LittleEndian.AppendUint64(head, r.Peer.Incarnation)
	head = binary.LittleEndian.AppendUint64(head, serial)
	head = binary.LittleEndian.AppendUint64(head, life)
	m := message{op: opCast, class: CallRequest, kind: kindRelayed, lane: laneRelayed + xxhash.Sum64String(r.From)>>2, prefix: head, body: cur.Rest}
	if len(m.body) > CopyLimit {
		m.body = slices.Clone(m.body)
	}
	if r.Respondable() {
		if b.relaying.Add(1) > maxRelayed {
			b.relaying.Add(-1)
			r.Refuse(errRelayFull.Error())
			return
		}
		m.op, m.timeout = opCall, time.Duration(min(timeout, 1<<40))*time.Millisecond
		m.waiter = &forwardedCall{request: r, count: &b.relaying}
	}
	b.stats.relayed.Add(1)
	if err := p.post(slotCalls, &m); err != nil && m.waiter != nil {
		m.waiter.answered(nil, unsent(target, err))
	}
}

// forwardedCall is a call of another node that this one waits for.
type forwardedCall struct {
	request Request
	count   *atomic.Int64
}

func (w *forwardedCall) answered(body []byte, err error) {
	w.count.Add(-1)
	r := w.request
	switch {
	case err == nil && r.conn.backlog() > r.conn.bus.opts.MaxQueued:
		r.fail(errRelayFull.Error())
	case err == nil && len(body) > CopyLimit:
		r.Reply(slices.Clone(body))
	case err == nil:
		r.Reply(body)
	case errors.Is(err, ErrUnsent):
		r.Refuse(err.Error())
	default:
		r.fail(err.Error())
	}
}

// serveRelayed handles a message that came by a relay as if its caller had sent it.
func (b *Bus) serveRelayed(r Request) {
	cur := pack.Reader{Rest: r.Body}
	caller := Peer{Node: cur.Text(), Incarnation: cur.U64(), ClusterID: r.Peer.ClusterID, Version: r.Peer.Version}
	serial, life, kind := cur.U64(), cur.U64(), cur.Byte()
	h := b.handlers[kind].Load()
	switch {
	case cur.Bad || caller.Node == "" || caller.Node == b.opts.Self:
		r.Refuse(errFrame.Error())
	case life != b.opts.Incarnation:
		r.Refuse("the request is addressed to another process with this node's id, probably because this node has restarted")
	case kind == kindRaft && b.replace(caller, serial):
		b.raftRelayed(r, caller, cur)
	case h == nil || h.strangers || kind >= ownKinds:
		r.Refuse("this request type cannot be relayed")
	case !b.replace(caller, serial):
		r.Refuse("cannot relay the request: the sender has reconnected since sending the request")
	default:
		r.From, r.Peer, r.Body = caller.Node, &caller, cur.Rest
		h.handle(r)
		r.endBorrow()
	}
}

// raftRelayed takes in what postRaft made.
func (b *Bus) raftRelayed(r Request, caller Peer, cur pack.Reader) {
	o, _, w := op(cur.Byte()), cur.Uvarint(), raftKind(cur.Byte())
	if cur.Bad || o != opRaft || b.raftArrived(r.conn, caller, r.id, w, cur, false) != nil {
		r.Refuse(errFrame.Error())
	}
}

// replace ends a caller's own connection for calls, if it is older than what comes by a
// relay; false: it is newer. So nothing that the caller has given up is handled later.
func (b *Bus) replace(caller Peer, serial uint64) bool {
	b.mu.Lock()
	old := b.acceptedConns[acceptedKey{caller.Node, purposeFrames}]
	b.mu.Unlock()
	switch {
	case old == nil || old.ended.Load():
		return true
	case old.remote.Incarnation != caller.Incarnation:
		if old.remote.Incarnation > caller.Incarnation {
			return false
		}
	case old.serial > serial:
		return false
	}
	old.fail(errReplaced)
	return true
}
