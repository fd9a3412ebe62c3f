package shard

import (
	"bytes"
	"reflect"
	"sync"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/memory"
	"github.com/cachedserver/cached/server/shard/replica"
	"github.com/cachedserver/cached/server/shard/wire"
)

// Heard is how many nodes have told this one what memory they have.
func (l *Log) Heard() (n int) {
	l.Memory().Inspect(func(plan memory.Plan) { n = plan.Limits() })
	return n
}

// HoldNodeLocks takes the locks that all partitions of the node share.
func (l *Log) HoldNodeLocks() (release func()) {
	held, released := make(chan struct{}), make(chan struct{})
	go l.Memory().Inspect(func(memory.Plan) {
		close(held)
		<-released
	})
	<-held
	rounds := (*sync.Mutex)(reflect.ValueOf(l.rounds).Elem().FieldByName("mu").Addr().UnsafePointer())
	rounds.Lock()
	return func() {
		rounds.Unlock()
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
	x := l.Memory().Account(p).BeginEviction(bytes, "")
	meanwhile()
	l.replicas[p].Evict(x, func(err error) {
		x.End(err)
		close(ended)
	})
	return ended
}

// ProposeIn queues a write in one partition, and does not wait for it.
func (l *Log) ProposeIn(p int, words ...string) {
	b := new(replica.Request)
	b.Partition, b.Flags, b.Done = p, wire.FlagWrites, func(error) {}
	var args [][]byte
	for _, word := range words {
		args = append(args, []byte(word))
	}
	b.Add(args)
	l.replicas[p].Enqueue(b, false)
}

// Transfer runs one command of package transfer.
func (l *Log) Transfer(words ...string) protocol.Reply {
	args := make([][]byte, len(words))
	for i, w := range words {
		args[i] = []byte(w)
	}
	reply, _, _ := protocol.DecodeReply(l.Do(0, args...))
	return reply
}

// SetDurable sets Options.Durable before the first transaction.
func (l *Log) SetDurable() { l.Durable = true }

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

// MayStartReadLease calls that method of a replica.
func (l *Log) MayStartReadLease(p int) bool { return l.replicas[p].MayStartReadLease() }

// HeldReplies calls that method of a replica.
func (l *Log) HeldReplies(p int) (count, size int) { return l.replicas[p].HeldReplies() }
