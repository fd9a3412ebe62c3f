package route

import (
	"bytes"
	"encoding/binary"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/shard/fsm"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// Replicas hold long replies, and the replies of blocking calls, until this node sends a receipt. A receipt lists all
// numbers that are no longer in flight, so it replaces any earlier receipt that was lost. A CallReceipt message is:
//
//	partition | origin u64 | receipt

const (
	receiptTicks   = 10        // between the receipts for a window that is less than half full
	heldOverhead   = 64        // bytes per held reply
	minReplyWindow = 256 << 10 // bytes per partition
)

// replyLimit returns the size of a partition's replyWindow.
func (rt *Router) replyLimit(p int) int64 {
	total := reserve.HeldReplies.Max()
	if memory := rt.host.Keyspace.MaxMemory(); memory > 0 {
		total = reserve.HeldReplies.Of(memory)
	}
	if rt.host.Layout().Cache().Count() > 0 {
		total /= 2
	}
	switch l := rt.host.Layout().Beside(p); {
	case l.Rules() == nil || l.Single():
		total /= int64(l.Count())
	case p == l.Last():
		total /= 2
	default:
		total /= 2 * int64(l.Count()-1)
	}
	return max(total, minReplyWindow)
}

func (b *batch) mayHaveLongReply() bool { return b.returnsData || b.tx != nil }

// collect accounts for the answer of a write whose sequence number has been released.
func (rt *Router) collect(b *batch) {
	size := len(b.Result())
	if b.tx != nil { // the cache adds the length to its reply
		size = max(size, b.tx.size) + binary.MaxVarintLen32
	}
	var held int64
	unseen := b.Seq&fsm.HeldSeq != 0 && b.maybeLogged && b.err != nil
	if unseen || fsm.NeedsReceipt(b.Seq, size) && !isDeferred(b) && !b.foundNothing() {
		held = int64(size) + heldOverhead
	} else if !b.mayHaveLongReply() {
		return
	}
	next := rt.targets[b.Partition].replies.settle(b, held, rt.replyLimit(b.Partition))
	if held > 0 {
		rt.startReceipt(b.Partition, false)
	}
	rt.resume(next)
}

// foundNothing reports whether a blocking call has a null reply.
func (b *batch) foundNothing() bool {
	reply := (&pack.Reader{Rest: b.Result()}).Bytes()
	return b.Has(wire.FlagBlocks) && (string(reply) == "*-1\r\n" || string(reply) == "_\r\n")
}

// resume sends the batches that have waited for their replyWindow.
func (rt *Router) resume(list []*batch) {
	for _, b := range list {
		if rt.leaders.HasLeader(b.Partition) { // the wait was only a queue
			b.Deadline = rt.host.Deadline()
		}
		if b.Has(wire.FlagBlocks) {
			rt.resend(b)
		} else if b.repeated > 0 || rt.sequence(b) {
			rt.route(b)
		}
	}
}

// startReceipt sends a receipt to partition p if one is due.
func (rt *Router) startReceipt(p int, periodic bool) {
	w := &rt.targets[p].replies
	covered, ok := w.beginReceipt(periodic)
	if !ok {
		return
	}
	send := func() {
		logged := !rt.host.Closed() && rt.sendReceipt(p)
		size := w.pauseRepeats() // they take no reply turn, so their replies would pile up
		rt.resume(w.endReceipt(covered, logged))
		rt.startReceipt(p, false)
		if size > 0 {
			rt.host.Keyspace.Reservations().AwaitSent(size)
			rt.resume(w.resumeRepeats())
		}
	}
	if !rt.host.Go(send) {
		send()
	}
}

// sendReceipt waits until the leader of p has taken a receipt, and reports whether it has.
func (rt *Router) sendReceipt(p int) bool {
	pass, entered := rt.host.Enter()
	defer pass.Leave()
	if !entered {
		return false
	}
	t := &rt.targets[p]
	receipt := t.sequencer.receipt(0).Union(t.transactions.receipt(transactionBits)).Union(t.blocking.receipt())
	body := receipt.Append(binary.LittleEndian.AppendUint64(binary.AppendUvarint(nil, uint64(p)), rt.host.Origin()))
	var result <-chan []byte
	if rt.leaders.Leads(p) {
		local := make(chan []byte, 1)
		rt.serveReceipt("", body, func(answer []byte) { local <- answer })
		result = local
	} else {
		result = rt.leaders.Ask(p, host.CallReceipt, body, rt.host.Deadline())
	}
	select {
	case answer := <-result:
		return bytes.Equal(answer, []byte{endDone})
	case <-time.After(rt.host.Timeout()):
	case <-rt.host.Quit:
	}
	return false
}

func (rt *Router) serveReceipt(_ cluster.NodeID, body []byte, reply func([]byte)) {
	d := pack.Reader{Rest: body}
	p, origin, receipt := int(d.Uvarint()), d.U64(), wire.ReadReceipt(&d)
	if d.Bad || !rt.host.Layout().Has(p) {
		reply([]byte{endMoved})
		return
	}
	rt.replicas[p].Collect(origin, receipt, func(err error) {
		if err != nil {
			reply([]byte{endMoved})
			return
		}
		reply([]byte{endDone})
	})
}
