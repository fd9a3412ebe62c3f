package route

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// Results of a forwarded batch.
const (
	endDone         uint8 = iota
	endMoved              // it was not logged
	endUnknown            // it may have been logged
	endBusy               // refused because another transaction has run too long
	endHeld               // the log is full; sent as endMoved followed by a mark
	endNeedsScripts       // see ErrNeedsScripts
	endDeferred           // the answer is the size of the reply
)

// whyNotLogged returns the error of the i-th of n batches, which ended as endMoved. The results in an answer may be
// followed by one mark per batch.
func whyNotLogged(kind uint8, answer []byte, i, n int) error {
	d := pack.Reader{Rest: answer}
	for range n {
		if d.Byte(); kind == host.CallBatches {
			d.Bytes()
		}
	}
	if i < len(d.Rest) && d.Rest[i] == endHeld {
		return host.ErrLogFull
	}
	return host.ErrNotLogged
}

// Forwarded returns how many commands this node has forwarded and received, including retries. A transaction or script
// counts as one.
func (rt *Router) Forwarded() (sent, taken int64) {
	return rt.sent.Load(), rt.taken.Load()
}

// route starts an attempt of one batch.
func (rt *Router) route(b *batch) {
	switch {
	case b.isDismissed():
		rt.dismiss(b)
	case b.tx != nil:
		host.Signal(b.tx.due)
	case b.unresolved != nil:
		rt.resolveLastIDs(b)
	case rt.leaders.Leads(b.Partition):
		rt.chooseEpoch(b)
		rt.replicas[b.Partition].Enqueue(&b.Request, false)
	default:
		rt.forward([]*batch{b})
	}
}

// forward sends batches to the leaders of their partitions.
func (rt *Router) forward(list []*batch) {
	for len(list) > 0 {
		node := rt.leaders.RemoteLeader(list[0].Partition)
		same := []*batch{list[0]} // its leader is not looked up twice, because it can change at any time
		var others []*batch
		for _, b := range list[1:] {
			if rt.leaders.RemoteLeader(b.Partition) == node {
				same = append(same, b)
			} else {
				others = append(others, b)
			}
		}
		list = others
		if node == "" {
			for _, b := range same {
				b.Done(host.ErrNotLogged)
			}
			continue
		}
		rt.call(node, same, nil)
	}
}

// newMessage returns a buffer for a message, which its sender releases. Even a short one comes from the pool.
func newMessage(size int) []byte { return bufpool.Get(max(size, bufpool.Smallest)) }

// encodeMessage encodes one transaction, or plain batches. The caller must release the body. CallBatches has:
//
//	how many | (partition and allowance, batch)* | the client of each | optional read checks (see checkSize) | optional leaseExchange
func (rt *Router) encodeMessage(list []*batch, x *leaseExchange) (kind uint8, body []byte) {
	if list[0].tx != nil {
		return host.CallTransact, rt.encodeTransaction(list[0])
	}
	if b := list[0]; len(list) == 1 && b.Framed() && !wantsCheck(b) {
		return host.CallBatches, b.Enclose(binary.AppendUvarint([]byte{1}, rt.host.Stamp(rt.address(b))), binary.AppendUvarint(nil, b.Client))
	}
	size := 8 + maskSize
	for _, b := range list {
		size += b.Size() + 16 + checkSize
	}
	body = binary.AppendUvarint(newMessage(size), uint64(len(list)))
	for _, b := range list {
		body = b.Append(binary.AppendUvarint(body, rt.host.Stamp(rt.address(b))))
	}
	for _, b := range list {
		body = binary.AppendUvarint(body, b.Client)
	}
	if slices.ContainsFunc(list, wantsCheck) {
		for _, b := range list {
			body = b.check.appendRequest(body)
		}
	}
	if x != nil {
		body = binary.LittleEndian.AppendUint64(body, x.missed)
	}
	return host.CallBatches, body
}

// readResult decodes the result of the next batch from the answer to a message.
func readResult(kind uint8, d *pack.Reader, err error) (end uint8, reply []byte) {
	if errors.Is(err, cluster.ErrUnsent) {
		return endMoved, nil
	}
	if end = d.Byte(); kind == host.CallTransact {
		reply = d.Rest
	} else {
		reply = d.Bytes()
	}
	if err != nil || d.Bad {
		return endUnknown, nil
	}
	return end, reply
}

// call sends batches to the node that leads their partitions or, with x, to a node of a cover.
func (rt *Router) call(node cluster.NodeID, list []*batch, x *leaseExchange) {
	kind, body := rt.encodeMessage(list, x)
	defer bufpool.Release(body)
	parts := make([]host.Part, len(list))
	for i, b := range list {
		parts[i] = host.Part{Partition: b.Partition, Deadline: b.Deadline}
		rt.sent.Add(int64(b.Count))
		if b.Has(wire.FlagBlocks) {
			parts[i].Deadline = max(b.Deadline, b.blocking.until)
			rt.blockedAt(b, node)
		} else if b.check.mode == checkLeased {
			parts[i].Deadline, parts[i].OnFollower = clock.Steady()+holderTimeout, true
		}
	}
	ended := func(i int, err error) {
		if parts[i].OnFollower {
			rt.askLeaders(list[i])
		} else {
			list[i].Done(err)
		}
	}
	rt.leaders.CallParts(node, kind, body, parts, ended, func(answer []byte, err error) {
		if x != nil {
			x.readAnswer(answer, len(list), rt.host.Cluster.Now())
		}
		var refused []*batch
		d := pack.Reader{Rest: answer}
		for i, b := range list {
			end, reply := readResult(kind, &d, err)
			if parts[i].Ended {
				continue // the batch has been retried or freed
			}
			if parts[i].OnFollower && end != endDone {
				refused = append(refused, b)
				continue
			}
			if len(reply) > cluster.RecycleLimit || b.tx != nil && len(reply) > wire.MaxEntry { // the client's writer takes it over
				b.SetAnswer(slices.Clip(host.Retain(reply)))
			} else {
				b.Answer = append(bufpool.Grow(b.Answer[:0], len(reply)), reply...)
			}
			switch end {
			case endDone:
				if !b.Has(wire.FlagWrites) {
					rt.reads.CountReply(b.Partition, len(reply))
				}
				if wantsCheck(b) {
					rt.readCheckResult(b, answer, len(list)-i)
				}
				b.Done(nil)
			case endDeferred:
				size, _ := binary.Uvarint(reply)
				b.Done(host.DeferredError(size))
			case endMoved:
				b.Done(whyNotLogged(kind, answer, i, len(list)))
			case endBusy:
				b.Done(protocol.ErrBusy)
			case endNeedsScripts:
				b.Done(host.ErrNeedsScripts)
			default:
				b.Done(cluster.ErrUnknown)
			}
		}
		rt.askLeaders(refused...)
	})
}
