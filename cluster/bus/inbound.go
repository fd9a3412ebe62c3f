package bus

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/protocol/pack"
)

// inbound is a request that Raft has, and will answer.
type inbound struct {
	conn   *conn
	id     uint64
	answer chan raft.RPCResponse // has room for errWithdrawn and one answer, so no sender waits

	entries []*raft.Log // their data is referenced until the answer
}

// dropEntries gives up the references to the entries. Unless Raft has handled the request, it may still store them.
func (in *inbound) dropEntries(handled bool) {
	for _, e := range in.entries {
		if handled {
			bufpool.Release(e.Data)
		} else {
			bufpool.Detach(e.Data)
		}
	}
	in.entries = nil
}

func newInbound() any { return &inbound{answer: make(chan raft.RPCResponse, 2)} }

// errWithdrawn tells respond to skip a request that deliver has refused.
var errWithdrawn = errors.New("the request was not passed to Raft")

// raftArrived takes a Raft message whose head begins at cur. It reaches the one
// replica that it names, in its group and epoch, or nobody (invariant 3).
func (b *Bus) raftArrived(c *conn, sender Peer, id uint64, w raftKind, cur pack.Reader, owned bool) error {
	group, epoch := cur.Uvarint(), cur.Uvarint()
	from, to := cur.Bytes(), cur.Bytes()
	if cur.Bad || len(from) == 0 {
		return errFrame
	}
	if !b.entitled(from, sender) {
		c.refuse(id, "the sender is not a known member of the cluster")
		return nil
	}
	t := b.find(group, epoch, to)
	if t == nil {
		b.stats.misaddressed.Add(1)
		c.refuse(id, "no such replica")
		return nil
	}
	w &^= whatNow
	command, err := t.command(w, t.sender(from), cur.Rest, owned)
	if err != nil {
		return err
	}
	t.deliver(c, id, command)
	return nil
}

// entitled reports whether a peer may speak for a replica. One of this cluster that
// takes another node's name is told of; who does not know the cluster yet may be early.
func (b *Bus) entitled(from []byte, peer Peer) bool {
	known := b.sameCluster(peer)
	if known && fromNode(from, peer.Node) {
		return true
	}
	b.stats.strangers.Add(1)
	if known {
		b.logRefusal("message", "the sender named in the request is not the node that sent it", peer, clip(string(from)))
	}
	return false
}

// fromNode reports whether a replica's id is of the node: "node#...".
func fromNode(id []byte, node NodeID) bool {
	return len(id) > len(node) && string(id[:len(node)]) == node && id[len(node)] == '#'
}

func (c *conn) refuse(id uint64, why string) {
	c.answer(&message{id: id, kind: statusRefused, body: []byte(why)})
}

// command makes Raft's form of a message.
func (t *Transport) command(w raftKind, from, payload []byte, owned bool) (any, error) {
	header := func(h *raft.RPCHeader) { h.ID, h.Addr = from, from }
	switch w {
	case raftAppend:
		r, err := decodeAppend(payload, owned)
		if err != nil {
			return nil, err
		}
		header(&r.RPCHeader)
		r.Leader = from
		return r, nil
	case raftVote:
		r, err := decodeVote(payload)
		if err != nil {
			return nil, err
		}
		header(&r.RPCHeader)
		r.Candidate = from
		return r, nil
	case raftPreVote:
		r, err := decodePreVote(payload)
		if err != nil {
			return nil, err
		}
		header(&r.RPCHeader)
		return r, nil
	case raftTimeoutNow:
		cur := pack.Reader{Rest: payload}
		r := &raft.TimeoutNowRequest{}
		r.ProtocolVersion = raft.ProtocolVersion(cur.Byte())
		r.ID, r.Addr = from, append([]byte(nil), cur.Bytes()...)
		return r, end(&cur)
	}
	return nil, errFrame
}

// deliver gives a request to Raft, without waiting: one that it has no room for
// is refused, and its sender tries again.
func (t *Transport) deliver(c *conn, id uint64, command any) {
	in := t.bus.inbounds.Get().(*inbound)
	in.conn, in.id = c, id
	if request, ok := command.(*raft.AppendEntriesRequest); ok {
		in.entries = request.Entries
	}
	rpc := raft.RPC{Command: command, RespChan: in.answer}
	if intercept := t.intercept.Load(); intercept != nil && !(*intercept)(&rpc) {
		t.divert(in)
		return
	}
	if !t.enqueue(in, rpc) {
		// in is not used again: whoever intercepts may still answer, and that would be
		// taken for the answer to another request.
		in.dropEntries(false)
		t.bus.stats.overflow.Add(1)
		c.refuse(id, "the replica is overloaded")
	}
}

// enqueue passes a request to respond and to Raft, and reports whether both had room for it.
//
// Go runs the goroutine that was woken last first. In this order Raft has usually answered when respond
// starts, so respond runs once instead of twice.
func (t *Transport) enqueue(in *inbound, rpc raft.RPC) bool {
	select {
	case t.answers <- in:
	default:
		return false
	}
	select {
	case t.consumer <- rpc:
		return true
	default:
		in.answer <- raft.RPCResponse{Error: errWithdrawn}
		return false
	}
}

// divert sees to the answer of a request that Raft does not get.
func (t *Transport) divert(in *inbound) {
	select {
	case r := <-in.answer:
		in.send(r, nil)
		return
	default:
	}
	t.bus.spawn(func() {
		if r, answered := in.await(t.stop); answered {
			in.send(r, nil)
		}
	})
}

// respond sends Raft's answers. Raft handles one request after another, so that
// waiting for the first of them delays none.
func (t *Transport) respond() {
	var scratch []byte
	for {
		select {
		case <-t.stop:
			return
		case in := <-t.answers:
			r, answered := in.await(t.stop)
			if !answered {
				return
			}
			if r.Error != errWithdrawn {
				scratch = in.send(r, scratch[:0])
			}
		}
	}
}

// await returns Raft's answer, unless stop is closed first.
func (in *inbound) await(stop <-chan struct{}) (r raft.RPCResponse, answered bool) {
	select {
	case r = <-in.answer: // the usual case, which needs no lock on stop
		return r, true
	default:
	}
	select {
	case r = <-in.answer:
		return r, true
	case <-stop:
		return r, false
	}
}

func (in *inbound) send(r raft.RPCResponse, scratch []byte) []byte {
	in.dropEntries(r.Error == nil)
	m := message{id: in.id, kind: statusDone}
	if r.Error == nil {
		scratch, r.Error = appendReply(scratch, r.Response)
	}
	if r.Error != nil {
		m.kind = statusFailed
		scratch = append(scratch[:0], clip(r.Error.Error())...)
	}
	m.body = scratch
	c := in.conn
	in.conn = nil
	c.bus.inbounds.Put(in)
	c.answer(&m)
	return scratch
}

func appendReply(dst []byte, response any) ([]byte, error) {
	switch r := response.(type) {
	case *raft.AppendEntriesResponse:
		return appendAppendReply(dst, r), nil
	case *raft.RequestVoteResponse:
		return appendVerdict(dst, r.ProtocolVersion, r.Term, r.Granted), nil
	case *raft.RequestPreVoteResponse:
		return appendVerdict(dst, r.ProtocolVersion, r.Term, r.Granted), nil
	case *raft.InstallSnapshotResponse:
		return appendVerdict(dst, r.ProtocolVersion, r.Term, r.Success), nil
	case *raft.TimeoutNowResponse:
		return appendVerdict(dst, r.ProtocolVersion, 0, true), nil
	}
	return dst, fmt.Errorf("internal error: unexpected Raft response type %T", response)
}
