package txn

import (
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// participant is a transaction's share in a partition other than its home.
type participant interface {
	// try handles a request if that needs no waiting.
	try(request) (r response, done bool)
	// send starts a request. The first must have wire.TxJoin, and each must be answered before the next.
	send(request) <-chan []byte
	// finish reports the outcome without waiting. A leader that misses it asks the home.
	finish(committed bool)
}

// request asks a participant to lock its partition, to run calls, to prepare, or to do several of these.
type request struct {
	op     wire.TxOp
	needs  int64          // with wire.TxJoin
	guards []engine.Guard // with wire.TxJoin
	calls  []wire.TxCall

	// This is not encoded.
	now int64 // the time in the home, or 0
}

func (r request) encode(id wire.TxID, p int) []byte {
	size := 0
	for i := range r.calls {
		r.op, size = r.op|wire.TxCalls, size+r.calls[i].Size()
	}
	body := wire.TxHead(r.op, id, p)
	if r.op&wire.TxJoin != 0 {
		body = pack.AppendUvarints(body, uint64(r.needs), uint64(len(r.guards)))
		for i := range r.guards {
			body = r.guards[i].Append(body)
		}
	}
	body = slices.Grow(body, size)
	for i := range r.calls {
		body = r.calls[i].Append(body)
	}
	return body
}

// decodeRequest reverses encode. The result refers to body.
func decodeRequest(body []byte) (r request, to participantID, ok bool) {
	d := pack.Reader{Rest: body}
	r.op, to = wire.TxOp(d.Byte()), participantID{wire.ReadTxID(&d), int(d.Uvarint())}
	if r.op&wire.TxJoin != 0 {
		r.needs = int64(d.Uvarint())
		for n := d.Uvarint(); n > 0 && !d.Bad; n-- {
			r.guards = append(r.guards, engine.ReadGuard(&d))
		}
	}
	for r.op&wire.TxCalls != 0 && d.More() && !d.Bad {
		r.calls = append(r.calls, wire.ReadTxCall(&d))
	}
	return r, to, !d.Bad
}

// response is a participant's answer in the encoding of wire.TxStatus. It is empty if none has arrived.
type response []byte

// responseHeader is the size of the status and the prepared flag.
const responseHeader = 2

func (r response) status() wire.TxStatus {
	if len(r) == 0 || wire.TxStatus(r[0]) == wire.TxDone && len(r) < responseHeader {
		return wire.TxMoved
	}
	return wire.TxStatus(r[0])
}

func (r response) prepared() bool { return r[1] != 0 }

func (r response) results() pack.Reader { return pack.Reader{Rest: r[min(responseHeader, len(r)):]} }

func nextResult(results *pack.Reader) (changes int, reply []byte) {
	return int(results.Uvarint()), results.Bytes()
}

// awaitResponses gives up after timeout, because other clients wait for the locked partitions.
func awaitResponses(timeout time.Duration, pending ...<-chan []byte) []response {
	responses, late := make([]response, len(pending)), time.NewTimer(timeout)
	defer late.Stop()
	for i, answered := range pending {
		select {
		case responses[i] = <-answered:
		case <-late.C:
			return responses
		}
	}
	return responses
}

type participantID struct {
	id wire.TxID
	p  int
}

// remoteParticipant passes requests to another node, where serve passes them to a localParticipant.
type remoteParticipant struct {
	participantID
	host    *host.Host
	leaders *host.Leaders
}

func (m *Manager) newRemote(id wire.TxID, p int) remoteParticipant {
	return remoteParticipant{participantID{id, p}, m.host, m.leaders}
}

func (remoteParticipant) try(request) (response, bool) { return nil, false }

func (x remoteParticipant) send(r request) <-chan []byte {
	return x.leaders.Ask(x.p, host.CallTx, r.encode(x.id, int(x.host.Stamp(uint64(x.p)))), x.host.Deadline())
}

func (x remoteParticipant) finish(committed bool) {
	op := wire.TxAbort
	if committed {
		op = wire.TxCommit
	}
	if node := x.leaders.Leader(x.p); node != "" {
		x.host.Cast(node, host.CallTx, wire.TxHead(op, x.id, x.p))
	}
}

// serve handles a host.CallTx message.
func (m *Manager) serve(_ cluster.NodeID, body []byte, reply func([]byte)) {
	r, to, ok := decodeRequest(host.Retain(body))
	if r.op&(wire.TxAsk|wire.TxAbort|wire.TxCommit) == 0 { // it names keys, so it must not cross a move
		pass, entered := m.host.TryEnter()
		p, current := m.host.Unstamp(uint64(to.p))
		to.p, ok = int(p), ok && entered && current
		send := reply
		reply = func(answer []byte) {
			pass.Leave()
			send(answer)
		}
	}
	found, _ := m.served.Load(to)
	switch x, _ := found.(*localParticipant); {
	case !ok || !m.host.Layout().Has(to.p) || !m.host.Layout().Has(to.id.Home):
		reply([]byte{byte(wire.TxMoved)})
	case r.op&wire.TxAsk != 0:
		m.Outcomes.answer(to.id, to.p, func(s wire.TxStatus) { reply([]byte{byte(s)}) })
	case r.op&(wire.TxAbort|wire.TxCommit) != 0:
		if x != nil && r.op&wire.TxCommit == 0 {
			x.abort()
		}
		m.replicas[to.p].Finish(to.id, r.op&wire.TxCommit != 0)
		reply(nil)
	case r.op&wire.TxJoin != 0:
		x = m.newLocal(to.id, to.p)
		x.unregister = func() { m.served.CompareAndDelete(to, x) }
		m.served.Store(to, x)
		x.handle(r, reply)
	case x != nil:
		x.handle(r, reply)
	default:
		reply([]byte{byte(wire.TxMoved)})
	}
}
