package value

import (
	"encoding/binary"
	"iter"
	"math"
	"slices"
)

// Tag identifies a tag of a read-through value. The lower half is the hash of its name. The upper half is the hash of its
// namespace, or 0 for the namespace that has no name.
type Tag uint64

// Space returns the upper half.
func (t Tag) Space() uint32 { return uint32(t >> 32) }

// In returns the tag with the same name in another namespace.
func (t Tag) In(space uint32) Tag { return Tag(space)<<32 | t&math.MaxUint32 }

// EncodeTags returns the form of Lease.Tags. If no tag has a namespace, each takes 4 bytes. Otherwise each takes 8, and one
// byte of padding makes the length odd.
func EncodeTags(tags []Tag) []byte {
	if !slices.ContainsFunc(tags, func(t Tag) bool { return t.Space() != 0 }) {
		b := make([]byte, 0, tagsLen(len(tags), 0))
		for _, t := range tags {
			b = binary.LittleEndian.AppendUint32(b, uint32(t))
		}
		return b
	}

	b := make([]byte, 0, tagsLen(len(tags), 1))
	for _, t := range tags {
		b = binary.LittleEndian.AppendUint64(b, uint64(t))
	}
	return append(b, 0)
}

// tagsLen returns the length of count encoded tags. length is that of the tags or of their whole Lease, which has the same parity.
func tagsLen(count, length int) int { return count*4<<(length&1) + length&1 }

// CountTags returns the number of encoded tags.
func CountTags(encoded []byte) int { return len(encoded) / 4 >> (len(encoded) & 1) }

// Tags reverses EncodeTags.
func Tags(encoded []byte) iter.Seq[Tag] {
	return func(yield func(Tag) bool) {
		for i := range CountTags(encoded) {
			if !yield(tagAt(encoded, i)) {
				return
			}
		}
	}
}

func tagAt(encoded []byte, i int) Tag {
	if len(encoded)&1 == 0 {
		return Tag(binary.LittleEndian.Uint32(encoded[4*i:]))
	}
	return Tag(binary.LittleEndian.Uint64(encoded[8*i:]))
}

// EachTag calls f for the tags of a payload, with its Lease.Born. It stops and returns false as soon as f does.
func EachTag(b []byte, f func(tag Tag, born uint64) bool) bool {
	n, count := LeaseLen(b), int(b[3])
	born, encoded := binary.LittleEndian.Uint64(b[28:]), b[n-tagsLen(count, n):n]
	for i := range count {
		if !f(tagAt(encoded, i), born) {
			return false
		}
	}
	return true
}
