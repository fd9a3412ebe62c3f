package route

import (
	"bytes"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/dedup"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/replica"
	"github.com/cachedserver/cached/server/shard/scatter"
	"github.com/cachedserver/cached/server/shard/wire"
)

// inflight holds the calls that a session submits together, with one batch per partition and one reply slot per call.
type inflight struct {
	router  *Router
	slots   []replySlot
	batches []*batch
	now     *protocol.Writer   // immediate replies that follow the last slot
	spare   []*protocol.Writer // empty ones

	left      atomic.Int32 // batches that are not answered, and 1 until all are sent
	completed func()
	pass      host.Pass     // held from the first slot until all are answered
	recipient command.Claim // may be nil
	unclaimed func([]byte)  // see OnUnclaimed
	sharers   []*inflight   // see sharedread.go

	answerBytes atomic.Int64 // see limitAnswer

	hasSplitRead bool     // see splitread.go
	lockFree     bool     // see NewPoll
	readSlots    *slotSet // hash slots of the split reads, if there are any

	strict        bool // see strictread.go
	hasOtherCalls bool // a call is not a plain read

	leasable    bool          // a batch is; see cover.go
	leasedParts bool          // lease holders were asked for parts
	began       time.Duration // by Cluster.Now, before any part was read; set if leasable or strict
}

// replySlot is where the reply of a call belongs.
type replySlot struct {
	b      *batch
	i      int              // command of the batch
	gather *scatter.Gather  // replaces b and i for a call that was split
	behind *protocol.Writer // immediate replies that follow this one, or nil

	elements int // for the header of an atomic batch, the number of following slots, which are skipped after an error

	// repeatable marks a split read, or a later read of its hash slots, which must not return older data.
	repeatable bool
}

// NewInflight returns an empty set of calls.
func (rt *Router) NewInflight() engine.Inflight { return rt.inflights.Get().(*inflight) }

// Out returns the writer for calls that complete immediately.
func (f *inflight) Out() *protocol.Writer { return f.now }

// Taken returns the number of calls in flight.
func (f *inflight) Taken() int { return len(f.slots) }

func (f *inflight) addSlot(s replySlot) {
	if !f.now.Empty() {
		f.slots[len(f.slots)-1].behind = f.now
		proto := f.now.Proto()
		if n := len(f.spare); n > 0 {
			f.now, f.spare = f.spare[n-1], f.spare[:n-1]
		} else {
			f.now = new(protocol.Writer)
		}
		f.now.SetProto(proto)
	}
	f.slots = append(f.slots, s)
}

// open returns the batch for partition p, or nil.
func (f *inflight) open(p int) *batch {
	for i := len(f.batches) - 1; i >= 0; i-- {
		if b := f.batches[i]; b.Partition == p {
			return b
		}
	}
	return nil
}

// batch returns the batch for partition p, and creates it if necessary.
func (f *inflight) batch(p int, db int, proto int, noTouch bool) *batch {
	if b := f.open(p); b != nil {
		return b
	}
	b := newBatch()
	b.Partition, b.DB, b.inflight = p, db, f
	if proto == 3 {
		b.Flags |= wire.FlagRESP3
	}
	if noTouch {
		b.Flags |= wire.FlagNoTouch
	}
	f.batches = append(f.batches, b)
	return b
}

// Submit numbers the batches and passes them to their leaders, in one message per node.
func (f *inflight) Submit(completed func()) {
	rt := f.router
	f.completed = completed
	f.shareAllowance()
	rt.rounds.NoteSubmitted()
	f.left.Store(int32(len(f.batches)) + 1)
	now := clock.Steady()
	deadline := now + rt.host.Timeout().Milliseconds()
	if f.leasable || f.strict {
		f.began = rt.host.Cluster.Now()
	}
	if f.strict {
		f.beginStrictChecks()
	}
	var remote []*batch
	for _, b := range f.batches {
		b.Deadline, b.waits, b.Done = deadline, now, b.answered
		switch r := rt.replicas[b.Partition]; {
		case b.isDismissed():
			rt.dismiss(b)
		case !rt.number(b): // finish routes it when a number becomes free
		case b.unresolved != nil:
			rt.resolveLastIDs(b)
		case r.Leads():
			rt.chooseEpoch(b)
			r.Enqueue(&b.Request, true)
		default:
			remote = append(remote, b)
		}
	}
	if f.leasable {
		remote = rt.cover(f, remote)
	}
	rt.forward(remote)
	f.batchDone()
}

// batchDone is called for each batch that is answered.
func (f *inflight) batchDone() {
	switch {
	case f.left.Add(-1) != 0:
	case slices.ContainsFunc(f.batches, isDeferred):
		f.resubmit()
	case f.mayBeTorn():
		f.reread()
	default:
		f.completeWithSharers()
	}
}

// notify tells the submitter that all calls are answered.
func (f *inflight) notify() {
	f.pass.Leave()
	f.completed()
}

// Unserved returns the arguments with which an answered blocking call can be repeated, or nil if the call was
// served or has failed. They have the remaining timeout, and stream IDs instead of "$". busy reports that
// a slow script kept the call from running.
func (rt *Router) Unserved(calls engine.Inflight) (args [][]byte, busy bool) {
	f, ok := calls.(*inflight)
	if !ok || len(f.slots) != 1 || len(f.batches) != 1 || !f.batches[0].Has(wire.FlagBlocks) {
		return nil, false
	}
	b := f.batches[0]
	nothing := replica.Request{Batch: wire.Batch{Flags: b.Flags}}
	nothing.AnswerNothing()
	if busy = b.RefusedBusy(); !busy && !bytes.Equal(b.Result(), nothing.Answer) {
		return nil, false
	}
	b.spendTimeout(rt.host.Table)
	b.Detach()
	return wire.ReadArgs(&pack.Reader{Rest: b.Body}, nil), busy
}

// Abandon cancels the blocking calls.
func (f *inflight) Abandon() {
	for _, b := range f.batches {
		if b.Has(wire.FlagBlocks) {
			f.router.cancel(b)
		}
	}
}

// OnUnclaimed is engine.Batch.Unclaimed for a blocking call. It must be called before Submit.
func (f *inflight) OnUnclaimed(fn func(reply []byte)) { f.unclaimed = fn }

// Popped describes the pop of an answered blocking call. It is valid until Complete returns.
func (f *inflight) Popped() command.Popped {
	if len(f.batches) != 1 {
		return command.Popped{}
	}
	_, popped := command.CutPopped(f.batches[0].Result())
	return popped
}

// Complete writes the replies in order.
func (f *inflight) Complete(out *protocol.Writer, each func(i int, out *protocol.Writer, mark int)) {
	out.Grow(f.replyBytes())
	for i := 0; i < len(f.slots); i++ {
		s := &f.slots[i]
		mark := out.Mark()
		refused := s.write(out)
		each(i, out, mark)
		if refused {
			i += s.elements
			s = &f.slots[i]
		}
		if s.behind != nil {
			s.behind.MoveTo(out)
			f.spare = append(f.spare, s.behind)
		}
	}
	f.now.MoveTo(out)
	f.clear()
	f.router.inflights.Put(f)
}

// replyBytes returns about how many bytes Complete copies.
func (f *inflight) replyBytes() int {
	n := f.now.Len() - f.now.Pinned()
	for _, b := range f.batches {
		if !b.donatesAnswer() && !b.listsKeys {
			n += len(b.Answer)
		}
	}
	for i := range f.slots {
		if w := f.slots[i].behind; w != nil {
			n += w.Len() - w.Pinned()
		}
	}
	return n
}

// write writes the reply of a slot, and reports whether its batch returned an error.
func (s *replySlot) write(out *protocol.Writer) (refused bool) {
	if s.gather != nil {
		s.gather.Write(out)
		return false
	}
	reply := s.b.Reply(s.i)
	s.b.WriteReply(out, reply)
	return wire.IsError(reply)
}

// donatesAnswer reports whether a connection may keep the answer after the batch is freed. Shorter buffers are recycled.
func (b *batch) donatesAnswer() bool {
	return cap(b.Answer) > bufpool.Largest && !b.Has(wire.FlagBlocks)
}

// WriteReply writes a part of the batch's answer.
func (b *batch) WriteReply(out *protocol.Writer, reply []byte) {
	switch {
	case b.IsShared() && reply[0] != '-': // errors are inspected in the buffer
		dedup.Write(out, reply)
	case b.donatesAnswer():
		out.RawOwned(reply)
	case b.listsKeys:
		out.RawRetained(reply)
	default:
		out.Raw(reply)
	}
}

func (f *inflight) clear() {
	f.pass.Leave()
	for _, b := range f.batches {
		b.free()
	}
	f.answerBytes.Store(0)
	f.hasSplitRead, f.lockFree, f.recipient, f.unclaimed = false, false, nil, nil
	f.leasable, f.leasedParts, f.strict, f.hasOtherCalls = false, false, false, false
	clear(f.batches)
	clear(f.slots)
	f.batches, f.slots, f.completed = f.batches[:0], f.slots[:0], nil
	if len(f.spare) > 4 {
		f.spare = f.spare[:4]
	}
	f.now.Reset(nil)
}

// Reply returns the reply to command i. Successive calls must have increasing i.
func (b *batch) Reply(i int) (reply []byte) {
	if b.read == 0 {
		b.rest = b.Result()
	}
	d := pack.Reader{Rest: b.rest}
	for b.read <= i {
		reply = d.Bytes()
		b.read++
	}
	b.rest = d.Rest
	return reply
}

// Uses implements engine.Inflight. Strict reads use every partition, because a read that was answered immediately could
// not be repeated with them.
func (f *inflight) Uses(p int) bool { return f.strict || f.open(p) != nil }

// Flush proposes what the calling event loop has submitted. See host.Rounds.Flush.
func (rt *Router) Flush() (submitted uint64) { return rt.rounds.Flush() }
