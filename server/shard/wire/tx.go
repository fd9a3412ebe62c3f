package wire

import (
	"encoding/binary"
	"slices"

	"github.com/cachedserver/cached/protocol/pack"
)

// TxID identifies a cross-partition transaction:
//
//	home | term | number
type TxID struct {
	Home   int    // the partition that logs the decision
	Term   uint64 // of the home's leader, which coordinates the transaction; 0 if there is no home
	Number uint64 // unique among nodes, because terms restart when a partition is recreated
}

// HasHome reports whether a partition decides the transaction. A read-only transaction needs none.
func (id TxID) HasHome() bool { return id.Term != 0 }

// Append appends the encoding of the ID.
func (id TxID) Append(b []byte) []byte {
	return pack.AppendUvarints(b, uint64(id.Home), id.Term, id.Number)
}

// ReadTxID decodes a transaction ID.
func ReadTxID(d *pack.Reader) TxID {
	return TxID{Home: readInt(d), Term: d.Uvarint(), Number: d.Uvarint()}
}

// TxOp is the set of operations that a message of a transaction requests.
type TxOp uint8

// The operations. One message may combine TxJoin, TxCalls and TxPrepare.
const (
	TxJoin     TxOp = 1 << iota // lock the partition; followed by: memory | guards
	TxCalls                     // run the calls that follow, in order
	TxPrepare                   // end the run and log its effects
	TxTry                       // with TxJoin: give up if the partition is taken
	TxAbort                     // the transaction has aborted
	TxCommit                    // the transaction has committed
	TxAsk                       // ask the home for the outcome
	TxParallel                  // with TxJoin: other partitions are being locked concurrently, in no order
)

// TxHead returns the start of a message between a transaction's coordinator and the leader of
// partition p. The reply starts with a TxStatus.
//
//	operations u8 | transaction | partition | arguments of the operations
func TxHead(op TxOp, id TxID, p int) []byte {
	return binary.AppendUvarint(id.Append([]byte{byte(op)}), uint64(p))
}

// TxStatus is the first byte of the reply to a message of a transaction.
type TxStatus uint8

// The statuses.
const (
	TxDone      TxStatus = iota // followed by: prepared u8 | (changes, (length, reply))*
	TxMoved                     // nothing took effect: the partition has another leader, or the run has ended
	TxBroken                    // a watched key has changed or, if another byte follows, its guard is lost
	TxBusy                      // another transaction has held the partition for too long
	TxFull                      // out of memory
	TxRefused                   // a retry cannot succeed; followed by the error text
	TxUndecided                 // the transaction is still in progress
	TxCommitted                 // the transaction has committed
	TxAborted                   // the transaction has aborted
)

// TxCall is a command that a coordinator sends to a participant:
//
//	flags u8 | db | client | node u64 | number of arguments | (length, bytes)*
type TxCall struct {
	Flags  uint8
	DB     int
	Client uint64 // ID of the client on its node
	Node   uint64 // incarnation of the client's node
	Args   [][]byte
}

// The flags of a TxCall.
const (
	CallRESP3      uint8 = 1 << iota // the reply uses RESP3
	CallNoTouch                      // the client has set CLIENT NO-TOUCH
	CallScripted                     // a script makes the call
	CallCut                          // runs no command, but adds the partition to the cut whose ID is in Client
	CallRepeat                       // repeats a read whose hits and misses are already counted
	CallBlockReads                   // reserved; no supported release sends it
	CallUsage                        // runs no command, but appends engine.Tx.Memory to the reply as a u64
	CallStayLocked                   // runs no command, but makes the partition prepare even if it has no changes
)

// Size returns an upper bound of the length of the encoding.
func (x *TxCall) Size() int {
	size := 1 + 4*binary.MaxVarintLen64
	for _, a := range x.Args {
		size += binary.MaxVarintLen32 + len(a)
	}
	return size
}

// Append appends the encoding of the call.
func (x *TxCall) Append(b []byte) []byte {
	b = slices.Grow(b, x.Size())
	b = binary.AppendUvarint(append(b, x.Flags), uint64(x.DB))
	b = binary.AppendUvarint(b, x.Client)
	b = binary.LittleEndian.AppendUint64(b, x.Node)
	b = binary.AppendUvarint(b, uint64(len(x.Args)))
	for _, a := range x.Args {
		b = pack.AppendBytes(b, a)
	}
	return b
}

// Longest returns the call's longest argument.
func (x *TxCall) Longest() []byte {
	return slices.MaxFunc(x.Args, func(a, b []byte) int { return len(a) - len(b) })
}

// ReadTxCall decodes a call.
func ReadTxCall(d *pack.Reader) TxCall {
	x := TxCall{Flags: d.Byte(), DB: readInt(d), Client: d.Uvarint(), Node: d.U64()}
	x.Args = ReadArgs(d, nil)
	return x
}
