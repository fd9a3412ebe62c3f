package value

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
	"sync"

	"github.com/cachedserver/cached/server/value/radix"
	"github.com/cachedserver/cached/server/value/tree"
)

// Bulk construction buffers members, sorts them, and writes each node once. The content, encoding
// and charge are the same as after adding the members one by one, which older replicas do.

const (
	maxBatchBytes = 1 << 20 // members beyond a full batch are added one by one
	batchOverhead = 40      // bytes per member in addition to its own
)

// batch holds copies of members. It is reused because its garbage would cost more than the sort.
type batch struct {
	text    []byte
	members []batchMember
	order   []radix.Entry
	key     []byte
	builder tree.Builder
	tree    tree.Tree
}

type batchMember struct {
	from, to uint32 // offsets in text
	score    float64
	loan     tree.Loan // of a shared member of a sorted set, once it is in the tree of scores
}

var batches = sync.Pool{New: func() any { return new(batch) }}

// load passes the first members to build as one batch, and the others to add.
func load(members func(func([]byte, float64) bool), build func(*batch), add func([]byte, float64)) {
	b, built := newBatch(), false
	members(func(m []byte, score float64) bool {
		if !built && !b.add(m, score) {
			build(b)
			built = true
		}
		if built {
			add(m, score)
		}
		return true
	})
	if !built {
		build(b)
	}
	b.release()
}

func newBatch() *batch { return batches.Get().(*batch) }

func (b *batch) release() {
	b.text, b.members = b.text[:0], b.members[:0]
	b.tree = tree.Tree{} // the pool must not keep the store alive
	batches.Put(b)
}

// add copies a member, unless the batch has no room for it.
func (b *batch) add(m []byte, score float64) bool {
	from := len(b.text)
	if from+len(m)+batchOverhead*len(b.members) > maxBatchBytes {
		return false
	}
	b.text = append(b.text, m...)
	b.members = append(b.members, batchMember{from: uint32(from), to: uint32(len(b.text)), score: score + 0}) // -0 becomes 0
	return true
}

func (b *batch) member(i int) []byte { return b.text[b.members[i].from:b.members[i].to] }

func (b *batch) byHash(i int) uint64  { return uint64(hashOf(b.member(i))) }
func (b *batch) byScore(i int) uint64 { return sortable(b.members[i].score) }

// sort sets order to the distinct members, ordered by key and then by their bytes.
func (b *batch) sort(key func(i int) uint64) {
	order := slices.Grow(b.order[:0], len(b.members))[:len(b.members)]
	for i := range order {
		order[i] = radix.Entry{Key: key(i), Index: i}
	}
	b.order = order
	b.sortOrder()
	b.order = slices.CompactFunc(order, func(x, y radix.Entry) bool {
		return x.Key == y.Key && bytes.Equal(b.member(x.Index), b.member(y.Index))
	})
}

func (b *batch) sortOrder() {
	radix.Sort(b.order, func(i, j int) int { return bytes.Compare(b.member(i), b.member(j)) })
}

// buildTree stores the sorted members as the item's tree number i, and returns their total length.
// A tree key starts with keySize bytes of the sort key, and its value has scoreSize bytes of the score.
func (b *batch) buildTree(it Item, i, keySize, scoreSize int) (length int) {
	b.tree = tree.New(it.Memory())
	b.builder.Begin(&b.tree)
	for _, e := range b.order {
		m := b.member(e.Index)
		b.key = binary.LittleEndian.AppendUint64(b.key[:0], math.Float64bits(b.members[e.Index].score))
		b.key = append(binary.BigEndian.AppendUint64(b.key, e.Key), m...)
		key, value, loan := b.key[16-keySize:], b.key[:scoreSize], &b.members[e.Index].loan
		switch {
		case *loan != 0:
			b.builder.AddBorrowed(key, value, *loan)
		case keySize == 8 && isShared(m): // the tree of scores
			*loan = b.builder.AddLent(key)
		default:
			b.builder.Add(key, value)
		}
		length += len(m)
	}
	b.builder.Finish()
	saveTree(it, i, &b.tree)
	return length
}

func (b *batch) contains(match func(m []byte) bool) bool {
	return slices.ContainsFunc(b.members, func(m batchMember) bool { return match(b.text[m.from:m.to]) })
}

// Fill adds members to an empty sorted set. A member may repeat only with the same score.
func (z *ZSet) Fill(members func(yield func(m []byte, score float64) bool)) {
	load(members, z.build, func(m []byte, score float64) { z.Set(m, score) })
}

func (z *ZSet) build(b *batch) {
	b.sort(b.byScore)
	n := len(b.order)
	if n <= min(z.lim.Entries, maxPacked/2) && !b.contains(func(m []byte) bool { return len(m) > z.lim.Bytes }) {
		b.key = b.key[:0]
		for _, e := range b.order {
			b.key = appendScore(appendElem(b.key, b.member(e.Index)), b.members[e.Index].score)
		}
		splice(z.it, EmptyPacked, EmptyPacked, b.key, 2*n)
		return
	}
	becomeChunked(z.it, 2)
	b.buildTree(z.it, 1, 8, 0)
	charged := 0
	for i, e := range b.order { // the members keep the indexes that have their loans
		b.order[i].Key = b.byHash(e.Index)
		charged += memberCharge(b.member(e.Index))
	}
	b.sortOrder()
	b.buildTree(z.it, 0, 4, 8)
	Recharge(z.it, charged)
}

// Fill adds members, which may repeat, to a new set.
func (s *Set) Fill(members func(yield func(m []byte) bool)) {
	load(func(yield func([]byte, float64) bool) {
		members(func(m []byte) bool { return yield(m, 0) })
	}, s.build, func(m []byte, _ float64) { s.Add(m) })
}

func (s *Set) build(b *batch) {
	limit := s.lim.Entries
	if !b.contains(func(m []byte) bool { _, isInt := tree.ParseInt(m); return !isInt }) {
		limit = max(limit, s.lim.Ints)
	}
	if len(b.members) > limit {
		if b.sort(b.byHash); len(b.order) > limit {
			becomeChunked(s.it, 1)
			Recharge(s.it, b.buildTree(s.it, 0, 4, 0)+len(b.order)*setElement)
			return
		}
	}
	for i := range b.members { // the encoding and order of a small set depend on the order of insertion
		s.Add(b.member(i))
	}
}
