package value

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/cachedserver/cached/server/value/tree"
)

// maxOrderedPayload limits the packed collections that HashCursor sorts, so that they fit in a batch.
const maxOrderedPayload = 8 << 10

// HashCursor walks a set or sorted set in the order of the members' hashes. All collections share
// that order, so they can be combined by merging instead of by lookups. The zero value is exhausted.
type HashCursor struct {
	Member []byte  // valid until Close, while the collection is unchanged
	Score  float64 // 1 for a set
	Valid  bool

	hash   uint32
	cursor tree.Cursor
	sorted *batch // the members of a packed collection
	next   int
}

// HasHashOrder reports whether a HashCursor can open the item.
func HasHashOrder(it Item) bool {
	return it.Encoding() == Chunked || len(it.Payload()) <= maxOrderedPayload
}

// OpenSet moves the cursor to the first member of s.
func (c *HashCursor) OpenSet(s *Set) {
	if c.open(s.it) {
		s.Each(func(m []byte) bool { return c.sorted.add(m, 1) })
		c.sorted.sort(c.sorted.byHash)
	}
	c.Next()
}

// OpenZSet moves the cursor to the first member of z.
func (c *HashCursor) OpenZSet(z *ZSet) {
	if c.open(z.it) {
		z.Each(c.sorted.add)
		c.sorted.sort(c.sorted.byHash)
	}
	c.Next()
}

func (c *HashCursor) open(it Item) (needsSort bool) {
	if it.Encoding() != Chunked {
		c.sorted = newBatch()
		return true
	}
	t := openTree(it, 0)
	c.cursor = t.SeekAt(0)
	return false
}

// Next moves to the next member.
func (c *HashCursor) Next() {
	if b := c.sorted; b != nil {
		if c.Valid = c.next < len(b.order); c.Valid {
			e := b.order[c.next]
			c.hash, c.Member, c.Score = uint32(e.Key), b.member(e.Index), b.members[e.Index].score
			c.next++
		}
	} else if c.Valid = c.cursor.Valid(); c.Valid {
		hash, member, score := c.cursor.Take()
		c.hash, c.Member, c.Score = hash, member, 1
		if len(score) > 0 {
			c.Score = math.Float64frombits(binary.LittleEndian.Uint64(score))
		}
	}
}

// Compare orders the members of two valid cursors.
func (c *HashCursor) Compare(other *HashCursor) int64 {
	if c.hash != other.hash {
		return int64(c.hash) - int64(other.hash)
	}
	return int64(bytes.Compare(c.Member, other.Member))
}

// SkipTo skips the members before that of target, and reports whether c has that member.
func (c *HashCursor) SkipTo(target *HashCursor) bool {
	for ; c.Valid && c.hash <= target.hash; c.Next() {
		if c.hash == target.hash {
			if order := bytes.Compare(c.Member, target.Member); order >= 0 {
				return order == 0
			}
		}
	}
	return false
}

// Close releases the cursor's buffer.
func (c *HashCursor) Close() {
	if c.sorted != nil {
		c.sorted.release()
	}
	*c = HashCursor{}
}
