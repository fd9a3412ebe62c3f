package wire

import (
	"bytes"
	"encoding/binary"
	"iter"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/protocol/pack"
)

// Batch is a sequence of commands from one node for one partition. It has the same encoding
// in a forwarded message and in an entry:
//
//	origin u64 | seq | flags u8 | db | count | length of the commands | command*
//	command:  number of arguments | (length, bytes)*
//
// The zero value is an empty batch.
type Batch struct {
	Origin uint64 // incarnation of the node that received the commands
	Seq    uint64 // sequence number on that node, per partition; 0 if the batch changes nothing
	Flags  uint8
	DB     int
	Count  int    // number of commands
	Body   []byte // the encoded commands
	frame  []byte // Body with its unused margins, or nil; see frame.go
	pooled []byte // the buffer to which the batch holds a reference, or nil
}

// The flags of a batch.
const (
	FlagWrites    uint8 = 1 << iota // some commands may write
	FlagRESP3                       // the replies use RESP3
	FlagNoTouch                     // the client has set CLIENT NO-TOUCH
	FlagSpeculate                   // the leader runs the commands and replicates their effects
	FlagBlocks                      // the only command may block
	FlagMemory                      // some commands may need memory
	FlagNoMemory                    // the commands that need memory are refused
	FlagNoLease                     // the reads must not rely on the leader's lease
)

// Has reports whether any of the given flags is set.
func (b *Batch) Has(flags uint8) bool { return b.Flags&flags != 0 }

// Add appends a command.
func (b *Batch) Add(args [][]byte) {
	size := binary.MaxVarintLen32 * (1 + len(args))
	for _, a := range args {
		size += len(a)
	}
	b.Reserve(size)
	b.Body = binary.AppendUvarint(b.Body, uint64(len(args)))
	for _, a := range args {
		b.Body = binary.AppendUvarint(b.Body, uint64(len(a)))
		b.Body = pack.AppendLong(b.Body, a)
	}
	b.Count++
}

// Recycle releases the commands if they have a buffer from bufpool. Results of Enclose stay valid.
func (b *Batch) Recycle() {
	if b.pooled != nil {
		bufpool.Release(b.pooled)
		b.Body, b.frame, b.pooled = nil, nil, nil
	}
}

// Detach keeps slices of the commands valid after Recycle.
func (b *Batch) Detach() { bufpool.Detach(b.pooled) }

// Clear removes the commands. Slices of them stay valid.
func (b *Batch) Clear() {
	b.ReplaceCommands(new(Batch))
	b.Count = 0
}

// ReplaceCommands takes over the commands of another batch, which must have the same Count.
func (b *Batch) ReplaceCommands(from *Batch) {
	b.Detach()
	b.Body, b.frame, b.pooled = from.Body, from.frame, from.pooled
}

// Append appends the encoding of the batch.
func (b *Batch) Append(dst []byte) []byte { return append(b.appendHead(dst), b.Body...) }

// appendHead appends the encoding of everything but the commands.
func (b *Batch) appendHead(dst []byte) []byte {
	dst = binary.LittleEndian.AppendUint64(dst, b.Origin)
	dst = binary.AppendUvarint(dst, b.Seq)
	dst = append(dst, b.Flags)
	dst = binary.AppendUvarint(dst, uint64(b.DB))
	dst = binary.AppendUvarint(dst, uint64(b.Count))
	return binary.AppendUvarint(dst, uint64(len(b.Body)))
}

// Size estimates the length of the encoding.
func (b *Batch) Size() int { return len(b.Body) + 32 }

// Decode reads a batch. It does not check the commands.
func (b *Batch) Decode(d *pack.Reader) {
	b.Origin = d.U64()
	b.Seq = d.Uvarint()
	b.Flags = d.Byte()
	b.DB = readInt(d)
	b.Count = readInt(d)
	b.Body = d.Bytes()
}

// ReadArgs reads one command, and reuses scratch for the result.
func ReadArgs(d *pack.Reader, scratch [][]byte) [][]byte {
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

// Commands yields the arguments of each command. It reuses the outer slice.
func (b *Batch) Commands() iter.Seq[[][]byte] {
	return func(yield func([][]byte) bool) {
		var args [][]byte
		for d := (pack.Reader{Rest: b.Body}); d.More(); {
			if args = ReadArgs(&d, args); !yield(args) {
				return
			}
		}
	}
}

// readInt reads a varint and keeps its low 31 bits, so that the result is never negative.
func readInt(d *pack.Reader) int { return int(d.Uvarint() & (1<<31 - 1)) }

// BeginAtomic is the encoded first command of an atomic batch: one empty word, which no client can send. Its reply is
// the header of EXEC's array, or the error that refuses the whole batch.
const BeginAtomic = "\x01\x00"

// IsAtomic reports whether the batch is a transaction of plain commands on one slot, without WATCH. It is
// deterministic, so it needs no speculation and delays no read: each replica runs it with all stripes locked.
func (b *Batch) IsAtomic() bool { return bytes.HasPrefix(b.Body, []byte(BeginAtomic)) }

// ReceiptPrefix begins the only command of a batch that carries a receipt: three empty words, which no client can
// send. The fourth word is the receipt.
const ReceiptPrefix = "\x04\x00\x00\x00"

// IsReceipt reports whether the batch carries a receipt.
func (b *Batch) IsReceipt() bool {
	return b.Seq == 0 && bytes.HasPrefix(b.Body, []byte(ReceiptPrefix))
}

// Proto returns the RESP version of the replies.
func (b *Batch) Proto() int {
	if b.Has(FlagRESP3) {
		return 3
	}
	return 2
}

// BatchID identifies a batch across its retries.
type BatchID struct{ Origin, Seq uint64 }

// ID returns the identity of the batch.
func (b *Batch) ID() BatchID { return BatchID{b.Origin, b.Seq} }

// Emptied returns a scratch slice that refers to nothing. A long one is dropped instead of being cleared.
func Emptied[T any](scratch []T) []T {
	const longest = 128
	if cap(scratch) > longest {
		return nil
	}
	clear(scratch[:cap(scratch)])
	return scratch[:0]
}
