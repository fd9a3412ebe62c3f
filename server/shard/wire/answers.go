package wire

import (
	"bytes"
	"encoding/binary"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/protocol/pack"
)

// ShortAnswer is the size up to which an answer is cheap enough to copy and to keep without a receipt.
const ShortAnswer = 1 << 10

// sameAnswer marks the sequence number of an answer that is encoded as the index of an equal, earlier one. Only
// answers above ShortAnswer that are encoded in full have an index.
const sameAnswer = 1 << 58

// Answers builds the list of answers in an entry or a snapshot:
//
//	count | (origin u64 | seq | length | answer or index)*
//
// The zero value is an empty list.
type Answers struct {
	list   []answer
	long   [][]byte    // the answers that have an index
	latest map[int]int // by length, the index of the latest one
	size   int
}

type answer struct {
	origin, seq uint64
	bytes       []byte
}

// Add adds an answer, which must not change until Append.
func (a *Answers) Add(origin, seq uint64, b []byte) {
	a.list, a.size = append(a.list, answer{origin, seq, b}), a.size+len(b)+8+2*binary.MaxVarintLen64
	if len(b) > ShortAnswer {
		a.long = append(a.long, b)
	}
}

// AddShared is like Add, but encodes equal answers once, because one write can wake thousands of clients with the
// same reply.
func (a *Answers) AddShared(origin, seq uint64, b []byte) {
	if i, found := a.latest[len(b)]; found && bytes.Equal(a.long[i], b) {
		seq, b = seq|sameAnswer, binary.AppendUvarint(nil, uint64(i))
	} else if len(b) > ShortAnswer {
		if a.latest == nil {
			a.latest = map[int]int{}
		}
		a.latest[len(b)] = len(a.long)
	}
	a.Add(origin, seq, b)
}

// Size returns an upper bound of the length of the encoding.
func (a *Answers) Size() int { return binary.MaxVarintLen32 + a.size }

// Append appends the encoding of the list, and empties the list for reuse.
func (a *Answers) Append(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(a.list)))
	for _, x := range a.list {
		dst = binary.AppendUvarint(binary.LittleEndian.AppendUint64(dst, x.origin), x.seq)
		dst = pack.AppendBytes(dst, x.bytes)
	}
	clear(a.list)
	*a = Answers{list: a.list[:0]}
	return dst
}

// SkipAnswers moves d past a list of answers.
func SkipAnswers(d *pack.Reader) { ReadAnswers(d, false, func(uint64, uint64, []byte) {}) }

// ReadAnswers visits a list of answers. If own is set, those above ShortAnswer are copies, which visit may keep
// with bufpool.Retain but must not change.
func ReadAnswers(d *pack.Reader, own bool, visit func(origin, seq uint64, answer []byte)) {
	var long [][]byte
	if own {
		defer func() {
			for _, b := range long {
				bufpool.Release(b)
			}
		}()
	}
	for range d.Uvarint() {
		origin, seq, b := d.U64(), d.Uvarint(), d.Bytes()
		switch {
		case d.Bad:
			return
		case seq&sameAnswer != 0:
			i, n := binary.Uvarint(b)
			if n <= 0 || i >= uint64(len(long)) {
				d.Fail()
				return
			}
			seq, b = seq&^sameAnswer, long[i]
		case len(b) > ShortAnswer:
			if own {
				b = bufpool.Clone(b)
			}
			long = append(long, b)
		}
		visit(origin, seq, b)
	}
}
