package shard

import (
	"encoding/binary"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/shard/host"
)

// forwardedBatches is batches that another node has sent.
type forwardedBatches struct {
	log   *Log
	reply func([]byte)
	list  []*batch
	ends  []uint8
	left  atomic.Int32

	marksHeld bool // all members know endHeld
}

// blocked are the blocking calls that go from here, and those that wait here.
type blocked struct {
	mu     sync.Mutex
	away   map[*batch]cluster.NodeID     // guarded by mu
	parked map[*partition][]*blockedCall // guarded by mu
	byID   map[blockedID]*blockedCall    // guarded by mu; parked for other nodes

	unwanted atomic.Bool // some that are away may be
}

type blockedID struct{ origin, seq uint64 }

// blockedAt notes where a blocking call of ours went.
func (l *Log) blockedAt(b *batch, node cluster.NodeID) {
	l.blocked.mu.Lock()
	defer l.blocked.mu.Unlock()
	if l.blocked.away == nil {
		l.blocked.away = map[*batch]cluster.NodeID{}
	}
	l.blocked.away[b] = node
	if b.unwanted.Load() {
		l.blocked.unwanted.Store(true)
	}
}

// renumber gives a blocking call a number of now, so that it is above what is forgotten.
func (l *Log) renumber(b *batch) {
	l.blocked.mu.Lock()
	defer l.blocked.mu.Unlock()
	delete(l.blocked.away, b)
	b.Seq = l.longNumber()
}

func (l *Log) unblocked(b *batch) {
	l.blocked.mu.Lock()
	defer l.blocked.mu.Unlock()
	delete(l.blocked.away, b)
}

// parkedAt notes that a blocking call waits here.
func (l *Log) parkedAt(x *blockedCall) {
	again := x.waiter.Again()
	unwanted := l.enter(x)
	l.arm(x, again)
	if unwanted {
		l.host.Go(func() { l.giveUp(x) })
	}
}

// enter publishes a parked call and reports whether it was already cancelled. Once the lock is
// released, another goroutine may end the call and recycle its batch.
func (l *Log) enter(x *blockedCall) (unwanted bool) {
	l.blocked.mu.Lock()
	defer l.blocked.mu.Unlock()
	if l.blocked.parked == nil {
		l.blocked.parked, l.blocked.byID = map[*partition][]*blockedCall{}, map[blockedID]*blockedCall{}
	}
	l.blocked.parked[x.part] = append(l.blocked.parked[x.part], x)
	l.blocked.byID[x.id] = x
	return x.batch.unwanted.Load()
}

// parkedAs is the call that waits here under a batch's number; nil: none does.
func (l *Log) parkedAs(b *batch) *blockedCall {
	l.blocked.mu.Lock()
	defer l.blocked.mu.Unlock()
	return l.blocked.byID[blockedID{b.Origin, b.Seq}]
}

// unpark forgets a call that waited here.
func (l *Log) unpark(x *blockedCall) {
	l.blocked.mu.Lock()
	defer l.blocked.mu.Unlock()
	list := l.blocked.parked[x.part]
	if i := slices.Index(list, x); i >= 0 {
		l.blocked.parked[x.part] = slices.Delete(list, i, i+1)
	}
	delete(l.blocked.byID, x.id)
	if x.alarm != nil {
		x.alarm.Stop()
	}
}

func (l *Log) parkedIn(pt *partition) []*blockedCall {
	l.blocked.mu.Lock()
	defer l.blocked.mu.Unlock()
	return slices.Clone(l.blocked.parked[pt])
}

// giveUp ends a wait that nobody wants any more with the reply of one that found nothing.
func (l *Log) giveUp(x *blockedCall) {
	if x.waiter.Cancel() {
		l.unpark(x)
		x.batch.answer = nothingFound(x.batch, x.batch.answer[:0])
		x.batch.done(x.batch, nil)
	}
}

// nothingFound appends the answer of a call that has waited in vain.
func nothingFound(b *batch, answer []byte) []byte {
	var out protocol.Writer
	out.SetProto(protoOf(b))
	out.NullArray()
	reply, _ := out.Bytes()
	return pack.AppendBytes(answer, reply)
}

// goElsewhere has whoever sent a call that waits here ask the partition's leader.
func (l *Log) goElsewhere(x *blockedCall) {
	if x.waiter.Cancel() {
		l.unpark(x)
		x.batch.done(x.batch, host.ErrNotLogged)
	}
}

// cancel ends a blocking call of this node's, wherever it is: one that is on its way there
// ends when it has arrived.
func (l *Log) cancel(b *batch) {
	b.unwanted.Store(true)
	l.blocked.mu.Lock()
	id := blockedID{b.Origin, b.Seq}
	node, away := l.blocked.away[b]
	local := l.blocked.byID[id]
	l.blocked.mu.Unlock()
	if local != nil {
		l.giveUp(local)
		return
	}
	if away {
		l.blocked.unwanted.Store(true)
		l.castCancel(node, id)
	}
}

func (l *Log) castCancel(node cluster.NodeID, id blockedID) {
	body := binary.LittleEndian.AppendUint64(nil, id.origin)
	l.host.Cluster.Cast(node, host.CastCancel, binary.LittleEndian.AppendUint64(body, id.seq))
}

// cancelAgain cancels the calls that are still away though nobody waits for them: a message
// was lost, or came before its call.
func (l *Log) cancelAgain() {
	if !l.blocked.unwanted.Swap(false) {
		return
	}
	ids := map[blockedID]cluster.NodeID{}
	l.blocked.mu.Lock()
	for b, node := range l.blocked.away { // order: each by itself
		if b.unwanted.Load() {
			ids[blockedID{b.Origin, b.Seq}] = node
		}
	}
	l.blocked.mu.Unlock()
	for id, node := range ids { // order: as above
		l.blocked.unwanted.Store(true)
		l.castCancel(node, id)
	}
}

func (l *Log) serveCancel(_ cluster.NodeID, body []byte, _ func([]byte)) {
	d := pack.Reader{Rest: body}
	id := blockedID{d.U64(), d.U64()}
	l.blocked.mu.Lock()
	x := l.blocked.byID[id]
	l.blocked.mu.Unlock()
	if x != nil {
		l.giveUp(x)
	}
}
