package wire

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/cachedserver/cached/protocol/pack"
)

// Span is the sequence numbers from First to Last, inclusive.
type Span struct{ First, Last uint64 }

// Receipt lists the sequence numbers of the batches that their origin will never retry. Its spans are sorted and
// do not overlap:
//
//	count | (distance from the previous span, Last - First)*
type Receipt []Span

// ReceiptExcept returns the receipt for all numbers of a span except those in open, which must be within the span.
// It sorts open.
func ReceiptExcept(all Span, open []uint64) (r Receipt) {
	slices.Sort(open)
	for _, seq := range open {
		if seq > all.First {
			r = append(r, Span{all.First, seq - 1})
		}
		all.First = seq + 1
	}
	if all.First <= all.Last {
		r = append(r, all)
	}
	return r
}

// Covers reports whether the receipt includes a number.
func (r Receipt) Covers(seq uint64) bool {
	i, _ := slices.BinarySearchFunc(r, seq, func(s Span, seq uint64) int { return cmp.Compare(s.Last, seq) })
	return i < len(r) && r[i].First <= seq
}

// Union returns a receipt that also covers spans, which may overlap and have any order.
func (r Receipt) Union(spans []Span) Receipt {
	all := slices.Concat(r, spans)
	slices.SortFunc(all, func(a, b Span) int { return cmp.Compare(a.First, b.First) })
	var merged Receipt
	for _, s := range all {
		if n := len(merged); n > 0 && s.First <= merged[n-1].Last+1 {
			merged[n-1].Last = max(merged[n-1].Last, s.Last)
		} else {
			merged = append(merged, s)
		}
	}
	return merged
}

// Append appends the encoding of the receipt.
func (r Receipt) Append(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(r)))
	var last uint64
	for _, s := range r {
		dst = binary.AppendUvarint(binary.AppendUvarint(dst, s.First-last), s.Last-s.First)
		last = s.Last
	}
	return dst
}

// ReadReceipt decodes a receipt.
func ReadReceipt(d *pack.Reader) (r Receipt) {
	var last uint64
	for range d.Uvarint() {
		first := last + d.Uvarint()
		s := Span{first, first + d.Uvarint()}
		if d.Bad || s.First <= last || s.Last < s.First || s.Last >= 1<<63 {
			d.Fail()
			return nil
		}
		r, last = append(r, s), s.Last
	}
	return r
}
