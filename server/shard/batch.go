package shard

import (
	"encoding/binary"
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/budget"

	"github.com/cachedserver/cached/protocol/pack"
)

// batch is commands of one origin for one partition, to be run in order. On the wire
// and in an entry it is
//
//	origin u64 | seq | flags u8 | db | commands | bytes | command*
//	command:  arguments, (length, bytes)*            numbers without a width are varints
//
// and its answer is the replies in order, each behind its length.
type batch struct {
	p      int
	origin uint64 // incarnation of the node that took it
	seq    uint64 // its number there, by partition; 0: it changes nothing and has none
	flags  uint8
	db     int
	n      int    // commands
	body   []byte // commands, encoded
	frame  []byte // body with unused margins; nil: it has none (batchframe.go)

	answer []byte
	rest   []byte // of the answer, behind the replies that were read
	read   int    // replies read
	last   []byte // of a gather: the reply at hand

	done      func(*batch, error) // called once; the answer is there if the error is nil
	exclusive *exclusiveRun       // instead of commands: a transaction that takes its turn here

	from   cluster.NodeID // who sent it; "" for a batch of ours
	client uint64         // who asked, on the node of origin; 0: nobody knows. Not in entries

	evict      *eviction    // instead of commands
	again      *blockedCall // instead of commands: it is to be run again
	optimistic bool         // a blocking pop that is proposed as any write: pop.go
	admitted   budget.Write // the memory that the planner has set aside for it

	keys        *keyFilter // of a read at a shut gate; nil: it waits until that is open
	interrupted bool       // a run has come between its beginning and its end

	hashes keyHashes // of a read at a shut gate: writeset.go
	check  readCheck // splitread.go

	growth int64                // estimated size of results beyond the arguments: budget.go
	room   command.Postponement // memory of a large read: readmemory.go

	sending
	deadline int64 // ms; also of what waits for a log that takes nothing
}

// sending is what the node of origin knows of a batch on its way.
type sending struct {
	inflight    *inflight
	maybeLogged bool // an attempt may have been logged
	tries       int
	waits       int64       // ms; since when its one command waits, as far as its timeout does not say so
	unwanted    atomic.Bool // nobody waits any more for its one command, which blocks
}

// The flags of a batch.
const (
	flagWrites    uint8 = 1 << iota
	flagRESP3           // how replies are encoded
	flagNoTouch         // of the client
	flagSpeculate       // it cannot be replayed: it is speculated
	flagBlocks          // its one command may wait
	flagMemory          // some of its commands may need memory
	flagNoMemory        // they are refused: none is to be had
	flagNoLease         // they read, and trust no lease
)

var batches = sync.Pool{New: func() any { return new(batch) }}

func newBatch() *batch { return batches.Get().(*batch) }

// free gives a batch back that nobody has any more.
func (b *batch) free() {
	if cap(b.answer) > maxKept {
		bufpool.Put(b.answer)
		b.answer = nil
	}
	if cap(b.body) > maxKept {
		return
	}
	*b = batch{body: b.body[:0], answer: b.answer[:0]}
	batches.Put(b)
}

// maxKept bounds the buffers that a batch keeps for its next use.
const maxKept = 16 << 10

func (b *batch) has(flags uint8) bool { return b.flags&flags != 0 }

// add appends a command.
func (b *batch) add(args [][]byte) {
	if b.n == 0 {
		b.reserve(int(length(args)) + binary.MaxVarintLen32*(1+len(args)))
	}
	b.body = binary.AppendUvarint(b.body, uint64(len(args)))
	for _, a := range args {
		b.body = binary.AppendUvarint(b.body, uint64(len(a)))
		b.body = pack.AppendLong(b.body, a)
	}
	b.n++
}

// append encodes the batch.
func (b *batch) append(dst []byte) []byte { return append(b.appendHead(dst), b.body...) }

// appendHead encodes all but the commands.
func (b *batch) appendHead(dst []byte) []byte {
	dst = binary.LittleEndian.AppendUint64(dst, b.origin)
	dst = binary.AppendUvarint(dst, b.seq)
	dst = append(dst, b.flags)
	dst = binary.AppendUvarint(dst, uint64(b.db))
	dst = binary.AppendUvarint(dst, uint64(b.n))
	return binary.AppendUvarint(dst, uint64(len(b.body)))
}

// size is about what append appends.
func (b *batch) size() int { return len(b.body) + 32 }

// decode reads a batch, whose commands stay where they are.
func (b *batch) decode(d *pack.Reader) {
	b.origin = d.U64()
	b.seq = d.Uvarint()
	b.flags = d.Byte()
	b.db = int(d.Uvarint() & (1<<31 - 1))
	b.n = int(d.Uvarint() & (1<<31 - 1))
	b.body = d.Bytes()
}

// readArgs reads a command into scratch.
func readArgs(d *pack.Reader, scratch [][]byte) [][]byte {
	n := d.Uvarint()
	if n == 0 || n > uint64(len(d.Rest)) {
		d.Fail()
		return scratch[:0]
	}
	scratch = scratch[:0]
	for range n {
		scratch = append(scratch, d.Bytes())
	}
	return scratch
}

// speculates tells whether a command's effects depend on how its value lies in
// memory, so that they must be replicated and not the command.
func speculates(cmd *command.Command, args [][]byte) bool {
	if cmd.Flags&(command.Chooses|command.Blocking) == 0 && (cmd.Flags&command.AtOnce == 0 || !cmd.HasKeys()) {
		return false
	}
	return !cmd.Is(command.Chooses) || cmd.Chosen(args)
}
