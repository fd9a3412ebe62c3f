package shard

import (
	"bytes"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/memory"
	"github.com/cachedserver/cached/server/shard/wire"
)

// Heard is how many nodes have told this one what memory they have.
func (l *Log) Heard() (n int) {
	l.memory.Inspect(func(plan memory.Plan) { n = plan.Limits() })
	return n
}

// HoldNodeLocks takes the locks that all partitions of the node share.
func (l *Log) HoldNodeLocks() (release func()) {
	held, released := make(chan struct{}), make(chan struct{})
	go l.memory.Inspect(func(memory.Plan) {
		close(held)
		<-released
	})
	<-held
	l.groupCommit.mu.Lock()
	return func() {
		l.groupCommit.mu.Unlock()
		close(released)
	}
}

// TxMessage names what a message of a transaction over several partitions is for; "": it is none.
func TxMessage(kind uint8, body []byte) string {
	if kind != host.CallTx {
		return ""
	}
	for i, name := range []string{"join", "calls", "prepare", "", "abort", "commit", "ask"} {
		if name != "" && wire.TxOp(body[0])&(1<<i) != 0 {
			return name
		}
	}
	return ""
}

// TxEntry names an entry of such a transaction; "": it is none.
func TxEntry(entry []byte) string {
	if entry[1] == wire.KindBatches && bytes.Contains(entry, []byte("~STAGE")) {
		return "staged"
	}
	return map[uint8]string{wire.KindPrepare: "prepared", wire.KindDecide: "decided", wire.KindFinish: "finished"}[entry[1]]
}

// Evict queues an eviction of the node's policy. What it returns is closed when that has ended.
func (l *Log) Evict(p int, bytes int64) <-chan struct{} { return l.EvictAfter(p, bytes, func() {}) }

// EvictAfter is like Evict, but calls meanwhile between planning the eviction and queuing it.
func (l *Log) EvictAfter(p int, bytes int64, meanwhile func()) <-chan struct{} {
	ended := make(chan struct{})
	pt := l.parts[p]
	b := pt.newEviction(pt.memory.BeginEviction(bytes, ""))
	meanwhile()
	done := b.done
	b.done = func(b *batch, err error) {
		done(b, err)
		close(ended)
	}
	pt.push(b, false)
	return ended
}

// ProposeIn queues a write in one partition, and does not wait for it.
func (l *Log) ProposeIn(p int, words ...string) {
	b := newBatch()
	b.p, b.Flags, b.done = p, wire.FlagWrites, func(*batch, error) {}
	var args [][]byte
	for _, word := range words {
		args = append(args, []byte(word))
	}
	b.Add(args)
	l.parts[p].push(b, false)
}

// Needs returns the memory that the leader of partition p reserves for a batch of calls.
func (l *Log) Needs(p int, calls [][][]byte) int64 {
	var b batch
	for _, args := range calls {
		b.Add(args)
	}
	l.parts[p].forecast(&b)
	return b.needs()
}

// Transfer runs one command of package transfer.
func (l *Log) Transfer(words ...string) protocol.Reply {
	args := make([][]byte, len(words))
	for i, w := range words {
		args[i] = []byte(w)
	}
	reply, _, _ := protocol.DecodeReply((*transferHost)(l).Do(0, args...))
	return reply
}

// SetDurable sets Options.Durable before the first transaction.
func (l *Log) SetDurable() { l.host.Durable = true }

// TryLock has transaction n lock partition p out of order and reserve memory there. It reports
// whether it got the lock, which lasts until the participant gives up on its coordinator.
func (l *Log) TryLock(n uint64, p int, needs int64) bool {
	locked := make(chan bool, 1)
	join := pack.AppendUvarints(wire.TxHead(wire.TxJoin|wire.TxTry, wire.TxID{Number: n}, p), uint64(needs), 0)
	l.Cluster.CallAsync(l.Leader(p), host.CallTx, join, func(answer []byte, err error) {
		locked <- err == nil && wire.TxStatus(answer[0]) == wire.TxDone
	})
	return <-locked
}
