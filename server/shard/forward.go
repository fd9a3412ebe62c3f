package shard

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// How a forwarded batch ended.
const (
	endDone         uint8 = iota
	endMoved              // it was surely not logged
	endUnknown            // it may be
	endBusy               // a transaction was refused, for another has run for too long; to nodes of the first release as endDone
	endHeld               // the log is full; sent as endMoved followed by a mark that earlier releases ignore
	endNeedsScripts       // see ErrNeedsScripts; since meta.FeatureRelease8
	endDeferred           // the answer is the size of the reply; since meta.FeatureRelease8
)

// heldMarks returns the end of an answer to n batches: nothing, or one byte per batch, and then any read checks.
func heldMarks(kind uint8, answer []byte, n int) []byte {
	d := pack.Reader{Rest: answer}
	for range n {
		if d.Byte(); kind == host.CallBatches {
			d.Bytes()
		}
	}
	return d.Rest
}

// whyNotLogged returns the error of the i-th batch of an answer, which ended as endMoved.
func whyNotLogged(marks []byte, i int) error {
	if i < len(marks) && marks[i] == endHeld {
		return host.ErrLogFull
	}
	return host.ErrNotLogged
}

// traffic counts the commands that went from node to node.
type traffic struct{ sent, taken atomic.Int64 }

// Forwarded is how many commands were sent on to other nodes that lead their keys, and
// how many were taken from others, tries again and all; a transaction or script is one.
func (l *Log) Forwarded() (sent, taken int64) { return l.traffic.sent.Load(), l.traffic.taken.Load() }

// route starts an attempt of one batch.
func (l *Log) route(b *batch) {
	switch {
	case b.tx != nil:
		host.Signal(b.tx.due)
	case b.unresolved != nil:
		l.resolveLastIDs(b)
	case l.leaders.Leads(b.p):
		l.parts[b.p].enqueue(b, false)
	default:
		l.forward([]*batch{b})
	}
}

// forward sends batches to the leaders of their partitions.
func (l *Log) forward(list []*batch) {
	for len(list) > 0 {
		node := l.leaders.RemoteLeader(list[0].p)
		same := []*batch{list[0]} // its leader is not looked up twice, because it can change at any time
		var others []*batch
		for _, b := range list[1:] {
			if l.leaders.RemoteLeader(b.p) == node {
				same = append(same, b)
			} else {
				others = append(others, b)
			}
		}
		list = others
		if node == "" {
			for _, b := range same {
				b.done(b, host.ErrNotLogged)
			}
			continue
		}
		l.call(node, same)
	}
}

// messageBuffers hold messages that are short enough for the bus to copy.
var messageBuffers = sync.Pool{New: func() any { return new([cluster.CopyLimit]byte) }}

// encodeBatches returns the body of a CallBatches message, in scratch if it fits:
//
//	how many | (partition and allowance, batch)* | the client of each | optional read checks (see checkSize)
func encodeBatches(scratch *[cluster.CopyLimit]byte, list []*batch) []byte {
	if b := list[0]; len(list) == 1 && b.Framed() && !wantsCheck(b) {
		return b.Enclose(binary.AppendUvarint([]byte{1}, b.address()), binary.AppendUvarint(nil, b.client))
	}
	body := binary.AppendUvarint(slices.Grow(scratch[:0], 8+sizeOf(list)+(8+checkSize)*len(list)), uint64(len(list)))
	for _, b := range list {
		body = b.Append(binary.AppendUvarint(body, b.address()))
	}
	for _, b := range list {
		body = binary.AppendUvarint(body, b.client)
	}
	if slices.ContainsFunc(list, wantsCheck) {
		for _, b := range list {
			body = b.check.appendRequest(body)
		}
	}
	return body
}

// encodeMessage encodes plain batches, or one transaction.
func encodeMessage(scratch *[cluster.CopyLimit]byte, list []*batch) (kind uint8, body []byte) {
	if list[0].tx != nil {
		return host.CallTransact, encodeTransaction(list[0])
	}
	return host.CallBatches, encodeBatches(scratch, list)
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

// call sends batches to the node that leads their partitions.
func (l *Log) call(node cluster.NodeID, list []*batch) {
	scratch := messageBuffers.Get().(*[cluster.CopyLimit]byte)
	defer messageBuffers.Put(scratch)
	kind, body := encodeMessage(scratch, list)
	parts := make([]host.Part, len(list))
	for i, b := range list {
		parts[i] = host.Part{Partition: b.p, Deadline: b.deadline}
		l.traffic.sent.Add(int64(b.Count))
		if b.Has(wire.FlagBlocks) {
			parts[i].Deadline = 0 // it waits for as long as the leader stays
			l.blockedAt(b, node)
		}
	}
	ended := func(i int, err error) { list[i].done(list[i], err) }
	l.leaders.CallParts(node, kind, body, parts, ended, func(answer []byte, err error) {
		d := pack.Reader{Rest: answer}
		for i, b := range list {
			end, reply := readResult(kind, &d, err)
			if parts[i].Ended {
				continue // the batch is on its way elsewhere, or free
			}
			if len(reply) > cluster.RecycleLimit || b.tx != nil {
				b.answer = slices.Clip(host.Retain(reply))
			} else {
				b.answer = append(bufpool.Grow(b.answer[:0], len(reply)), reply...)
			}
			switch end {
			case endDone:
				if wantsCheck(b) {
					l.readCheckResult(b, answer, len(list)-i)
				}
				b.done(b, nil)
			case endDeferred:
				size, _ := binary.Uvarint(reply)
				b.done(b, host.DeferredError(size))
			case endMoved:
				b.done(b, whyNotLogged(heldMarks(kind, answer, len(list)), i))
			case endBusy:
				b.done(b, protocol.ErrBusy)
			case endNeedsScripts:
				b.done(b, host.ErrNeedsScripts)
			default:
				b.done(b, cluster.ErrUnknown)
			}
		}
	})
}

// heldPastDeadline (ms) identifies a batch that a live leader kept waiting for a transaction, because
// any other attempt ends at its deadline. Such a batch gets a new timeout to find the next leader.
const heldPastDeadline = 500

// answered takes the result of an attempt, and finishes or retries the batch.
func (l *Log) answered(b *batch, err error) {
	busy := errors.Is(err, protocol.ErrBusy) || err == nil && b.Has(wire.FlagBlocks) && b.maybeLogged && b.refusedBusy()
	switch b.deferred = host.DeferredBytes(err); {
	case busy && b.maybeLogged: // the reply of the earlier attempt is available once the partition is free
		b.deadline = l.host.Deadline()
		l.retry(b, host.ErrNotLogged)
	case err == nil && b.tx == nil:
		l.checkRead(b)
		b.inflight.limitAnswer(b)
		l.shareAnswer(b)
		l.finish(b)
	case b.tx != nil && errors.Is(err, host.ErrNeedsScripts):
		b.tx.SendScripts = true
		l.route(b)
	case isDeferred(b), b.tx != nil && (err == nil || busy || b.tx.TooLong > 0):
		b.err = err
		l.finish(b)
	default:
		l.retry(b, err)
	}
}

// retry schedules another attempt after one has failed with err, unless it is too late.
func (l *Log) retry(b *batch, err error) {
	unknown := !errors.Is(err, host.ErrNotLogged) && !errors.Is(err, cluster.ErrNotLeader)
	if b.maybeLogged = b.maybeLogged || unknown; b.Has(wire.FlagBlocks) && !b.maybeLogged {
		l.renumber(b)
	}
	if b.maybeLogged && hasWrites(b) { // a deferred batch gets a new number, so it could run twice
		b.allowance = 0
	}
	now, timeout := clock.Steady(), l.host.Timeout().Milliseconds()
	full, held := errors.Is(err, host.ErrLogFull) && !b.maybeLogged, now > b.deadline+heldPastDeadline
	if held && b.tries == 0 || unknown && b.tx != nil && now-b.tx.begun > timeout/2 { // leave time for a failover
		b.deadline = now + timeout
	}
	switch b.tries++; {
	case (b.Has(wire.FlagBlocks) || !full && l.mayRetry(b, now)) && l.retries.add(b):
	case b.maybeLogged && b.Has(wire.FlagWrites):
		l.fail(b, host.ErrUnknownOutcome)
	case b.maybeLogged && held && !l.host.Closed() && l.leaders.HasLeader(b.p): // the bus timed out
		l.fail(b, host.ErrLocked)
	case b.maybeLogged:
		l.fail(b, host.ErrLost)
	case full:
		l.fail(b, host.ErrLogFullReply)
	default:
		l.fail(b, host.ErrDown)
	}
}

func (l *Log) mayRetry(b *batch, now int64) bool {
	switch t := b.tx; {
	case l.leaders.NoMajority(b.p):
		return false
	case t == nil:
		return now < b.deadline
	case b.maybeLogged && len(t.Guards) > 0 && !l.host.Supports(meta.FeatureRelease2):
		return false // a leader of the first release reports broken guards even if the transaction has run
	}
	return !b.tx.Cut && (now < b.deadline || b.tries < host.MinAttempts)
}

// fail finishes a batch with an error for its client.
func (l *Log) fail(b *batch, err protocol.Error) {
	err = l.leaders.BlameDisks(b.p, err)
	b.answer, b.err = wire.Refuse(b.Count, err), err
	l.finish(b)
}

// finish releases the sequence number of a batch that has its result, and notifies its session.
func (l *Log) finish(b *batch) {
	b.endInvalidations()
	if b.Has(wire.FlagBlocks) {
		l.unblocked(b)
	} else if b.Seq != 0 {
		for _, next := range l.sequencerOf(b).release(b.Seq) {
			l.route(next)
		}
	}
	if b.tx != nil {
		close(b.tx.due)
	} else {
		b.inflight.batchDone()
	}
}

// retries are batches that found no leader, or lost it.
type retries struct {
	log  *Log
	mu   sync.Mutex
	list []*batch      // guarded by mu
	wake chan struct{} // the list is not empty any more
	news chan struct{} // somebody else leads
	work sync.WaitGroup
}

// retryEvery is how long batches wait before they are sent again, if nothing is heard.
const retryEvery = 10 * time.Millisecond

func (r *retries) open(l *Log) {
	r.log, r.wake, r.news = l, make(chan struct{}, 1), make(chan struct{}, 1)
	r.work.Go(r.run)
}

func (r *retries) close() {
	r.work.Wait()
	r.mu.Lock()
	left := r.list
	r.list = nil
	r.mu.Unlock()
	for _, b := range left {
		b.deadline = 0
		b.done(b, host.ErrNotLogged)
	}
}

// add returns false if the node is closing.
func (r *retries) add(b *batch) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.log.host.Closed() {
		return false
	}
	if r.list = append(r.list, b); len(r.list) == 1 {
		host.Signal(r.wake)
	}
	return true
}

// hurry has what waits sent again at once.
func (r *retries) hurry() { host.Signal(r.news) }

func (r *retries) run() {
	for {
		select {
		case <-r.log.host.Quit:
			return
		case <-r.wake:
		}
		for r.again() {
			select {
			case <-r.log.host.Quit:
				return
			case <-r.news:
			case <-time.After(retryEvery):
			}
		}
	}
}

// again sends what waits; false: nothing did.
func (r *retries) again() bool {
	r.mu.Lock()
	list := r.list
	r.list = nil
	r.mu.Unlock()
	for _, b := range list {
		if b.unwanted.Load() && !b.maybeLogged { // nobody would be told what is taken for it
			b.answer = nothingFound(b, b.answer[:0])
			r.log.finish(b)
			continue
		}
		if b.Has(wire.FlagBlocks) {
			b.spendTimeout(r.log.host.Table)
		}
		r.log.route(b)
	}
	return len(list) > 0
}

// spendTimeout takes the time that a blocking call has waited off its timeout, before the next
// leader begins to count.
func (b *batch) spendTimeout(table *command.Table) {
	now := clock.Steady()
	d := pack.Reader{Rest: bytes.Clone(b.Body)}
	args := wire.ReadArgs(&d, nil)
	cmd, err := table.Resolve(args)
	if err != nil || now == b.waits {
		return
	}
	cmd.SpendTimeout(args, now-b.waits)
	b.waits, b.Body, b.Count = now, nil, 0 // an earlier attempt may still refer to the body
	b.Add(args)
}

// unknownToSome tells whether a batch has a call that nodes of an earlier release do not know. They
// pass on what they do not understand, as SET with a newer option: replicas get its effect then.
func (l *Log) unknownToSome(b *batch) bool {
	var args [][]byte
	for d := (pack.Reader{Rest: b.Body}); d.More(); {
		args = wire.ReadArgs(&d, args)
		if cmd, err := l.host.Table.Resolve(args); err == nil && cmd.Recent != nil && cmd.Recent(args) > l.host.Cluster.Feature() {
			return true
		}
	}
	return false
}

// serveBatches runs batches that another node sends.
func (l *Log) serveBatches(from cluster.NodeID, body []byte, reply func([]byte)) {
	l.host.Activity.Note()
	d := pack.Reader{Rest: body}
	n := int(d.Uvarint())
	if n > len(body) {
		reply(nil)
		return
	}
	owned := n == 1 && len(body) > cluster.BorrowLimit
	s := &forwardedBatches{log: l, reply: reply, list: make([]*batch, 0, n), ends: make([]uint8, n),
		marksHeld: l.host.Supports(meta.FeatureRelease6)}
	for range n {
		b := newBatch()
		b.setAddress(d.Uvarint())
		kept := b.Body
		b.Decode(&d)
		if !owned {
			commands := b.Body
			b.Body = kept[:0]
			b.Reserve(len(commands))
			b.Body = append(b.Body, commands...)
		}
		if d.Bad || !l.host.Layout().Has(b.p) {
			reply(nil)
			return
		}
		s.list = append(s.list, b)
		l.traffic.taken.Add(int64(b.Count))
	}
	for _, b := range s.list {
		b.client = d.Uvarint()
	}
	if d.More() {
		for _, b := range s.list {
			b.check.readRequest(&d)
		}
	}
	if owned {
		s.list[0].Adopt(body)
	}
	s.left.Store(int32(n))
	till := l.host.Deadline() // in a queue that stands still
	for i, b := range s.list {
		b.done = func(b *batch, err error) {
			l.checkRead(b)
			s.end(i, err)
		}
		b.from, b.deadline = from, till
		if !l.leaders.Leads(b.p) {
			b.done(b, host.ErrNotLogged)
			continue
		}
		if b.Has(wire.FlagWrites) && !l.host.Supports(meta.FeatureRelease3) && l.unknownToSome(b) {
			b.Flags |= wire.FlagSpeculate
		}
		l.parts[b.p].enqueue(b, false)
	}
}

// end notes how a batch ended; the last one has the answer sent.
func (s *forwardedBatches) end(i int, err error) {
	switch {
	case err == nil:
	case host.DeferredBytes(err) > 0:
		s.ends[i], s.list[i].answer = endDeferred, binary.AppendUvarint(nil, uint64(host.DeferredBytes(err)))
	case errors.Is(err, host.ErrLogFull) && s.marksHeld:
		s.ends[i] = endHeld
	case errors.Is(err, host.ErrNotLogged), errors.Is(err, cluster.ErrNotLeader):
		s.ends[i] = endMoved
	default:
		s.ends[i] = endUnknown
	}
	if err != nil {
		s.list[i].shared = nil
	}
	if s.left.Add(-1) != 0 {
		return
	}
	size := 0
	for _, b := range s.list {
		size += len(b.result()) + 7 + checkSize
	}
	scratch := messageBuffers.Get().(*[cluster.CopyLimit]byte)
	defer messageBuffers.Put(scratch)
	// A long answer with enough spare capacity becomes the message.
	carrier := slices.IndexFunc(s.list, func(b *batch) bool {
		return len(b.answer) > cluster.RecycleLimit && cap(b.answer) >= size && !b.Has(wire.FlagBlocks)
	})
	out := scratch[:0]
	shared := len(s.list) == 1 && s.list[0].isShared()
	if shared {
		out = bufpool.Grow(nil, size)
	} else if carrier < 0 {
		out = slices.Grow(out, size)
	}
	for i, b := range s.list {
		if out = append(out, s.ends[i]); s.ends[i] == endHeld {
			out[len(out)-1] = endMoved
		}
		if s.ends[i] != endDone && s.ends[i] != endDeferred {
			b.answer = b.answer[:0]
		}
		if i == carrier {
			out = slices.Insert(b.answer, 0, binary.AppendUvarint(out, uint64(len(b.answer)))...)
		} else {
			out = pack.AppendBytes(out, b.result())
		}
	}
	checked := slices.ContainsFunc(s.list, wantsCheck)
	if checked || slices.Contains(s.ends, endHeld) {
		out = append(out, s.ends...)
	}
	for _, b := range s.list {
		if checked {
			out = b.check.appendResult(out)
		}
		b.free()
	}
	if shared {
		out = s.log.host.Share(out)
	}
	s.reply(out)
}

// endUnnumbered refuses the overdue batches that wait for a sequence number while their partition has no leader.
func (l *Log) endUnnumbered(p int, now int64) {
	if l.leaders.HasLeader(p) && !l.host.Abandoned() {
		return
	}
	if l.leaders.NoMajority(p) {
		now = math.MaxInt64
	}
	for _, b := range append(l.parts[p].sequencer.takeOverdue(now), l.parts[p].transactions.takeOverdue(now)...) {
		l.fail(b, host.ErrDown)
	}
}

// watchLeaders ends what waits for a node soon after another is known to lead.
func (l *Log) watchLeaders() {
	for {
		select {
		case <-l.host.Quit:
			return
		case <-l.moved:
		}
		select {
		case <-l.host.Quit:
			return
		case <-time.After(handoverGrace):
			l.endOverdue()
		}
	}
}

// handoverGrace is how long a node may still answer for a partition that another leads: one
// that has handed it over does, and then knows what a repetition may not (see replyCache).
const handoverGrace = 50 * time.Millisecond

// endOverdue ends the requests that wait for a leader that was replaced or does not respond.
func (l *Log) endOverdue() {
	for p := range l.parts { // first, because the requests in flight would release their numbers
		l.endUnnumbered(p, clock.Steady())
	}
	l.leaders.EndOverdue()
}
