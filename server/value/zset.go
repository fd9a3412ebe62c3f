package value

import (
	"bytes"
	"encoding/binary"
	"math"
	"sort"

	"github.com/cachedserver/cached/server/value/tree"
)

const (
	// maxInlineMember is the length up to which each tree of a chunked sorted set has a copy of a member. A longer
	// member is stored once, in a chunk that the tree of members borrows from the tree of scores.
	maxInlineMember = 64

	// The charges of a member in addition to its bytes.
	zsetElement       = 38
	sharedZSetElement = 60
)

func isShared(m []byte) bool { return len(m) > maxInlineMember }

// memberCharge returns the bytes that a member of a chunked sorted set is charged.
func memberCharge(m []byte) int {
	if isShared(m) {
		return len(m) + sharedZSetElement
	}
	return 2*len(m) + zsetElement
}

// MemberLength estimates the mean length of a sorted set's members from their mean charge. It does not underestimate
// members of equal length.
func MemberLength(charge int64) int64 { return max(charge/2, charge-sharedZSetElement) }

// ZSet is a sorted set: members ordered by (score, member). It is Packed (member,
// score, ... in order) or Chunked: a tree of members in hash order with their
// scores, and a tree of (score, member), whose counts give ranks.
//
// A score of -0 is kept as 0: they compare equal and order by member.
type ZSet struct {
	it  Item
	lim *Limits
	tmp [96]byte // key or encoding of the member at hand
	num [20]byte // digits of the member last returned

	payload []byte     // the payload that Find saw, or nil if the set was packed
	place   tree.Place // where Find found the member in the tree of members
	members tree.Tree  // that tree
	key     []byte     // the member's key there
	offset  int        // where Find found the member in a packed payload
}

// NewZSet makes the item an empty sorted set.
func NewZSet(it Item, lim *Limits) ZSet {
	InitPacked(it)
	return ZSet{it: it, lim: lim}
}

// OpenZSet opens the item's sorted set.
func OpenZSet(it Item, lim *Limits) ZSet { return ZSet{it: it, lim: lim} }

// Open makes z the item's sorted set, whatever it was before, without the cost of copying one.
func (z *ZSet) Open(it Item, lim *Limits) { z.it, z.lim = it, lim }

func (z *ZSet) chunked() bool { return z.it.Encoding() == Chunked }

// Len returns the number of members.
func (z *ZSet) Len() int {
	if !z.chunked() {
		return packed(z.it.Payload()).len() / 2
	}
	t := openTree(z.it, 0)
	return t.Len()
}

// Score returns the member's score.
func (z *ZSet) Score(m []byte) (float64, bool) {
	if !z.chunked() {
		p := packed(z.it.Payload())
		off, _ := p.find(appendElem(z.tmp[:0], m), 2)
		if off < 0 {
			return 0, false
		}
		z.offset = off
		score, _ := p.score(p.end(off))
		return score, true
	}
	t := openTree(z.it, 0)
	v, ok := t.Get(hashKey(z.tmp[:0], m))
	if !ok {
		return 0, false
	}
	return math.Float64frombits(binary.LittleEndian.Uint64(v)), true
}

// Find is Score for a member whose score is likely to be changed then, by SetFound.
func (z *ZSet) Find(m []byte) (float64, bool) {
	if !z.chunked() {
		z.payload = nil
		return z.Score(m)
	}
	z.payload = loadTree(z.it, &z.members)
	z.key = hashKey(z.tmp[:0], m)
	v, ok := z.members.Find(&z.place, z.key)
	if !ok {
		return 0, false
	}
	return math.Float64frombits(binary.LittleEndian.Uint64(v)), true
}

// Set gives the member a score, which is not NaN, and tells whether it is new.
func (z *ZSet) Set(m []byte, score float64) (isNew bool) {
	old, there := z.Find(m)
	z.SetFound(m, score, old, there)
	return !there
}

// SetFound gives a member a score, which is not NaN. old and there are what Find
// said of the member, since when no key was changed.
func (z *ZSet) SetFound(m []byte, score, old float64, there bool) {
	score += 0 // -0 becomes 0
	if there && old == score {
		return
	}
	if z.payload != nil {
		z.setChunked(m, score, old, there)
		return
	}
	full := !there && z.Len() >= min(z.lim.Entries, maxPacked/2)
	if full || len(m) > z.lim.Bytes {
		z.becomeTrees()
		z.Set(m, score)
		return
	}
	z.setPacked(m, score, old, there)
}

func (z *ZSet) setPacked(m []byte, score, old float64, there bool) {
	p, pair := packed(z.it.Payload()), appendScore(appendElem(z.tmp[:0], m), score)
	if !there {
		to := z.search(p, packedHeader, score, m)
		splice(z.it, to, to, pair, 2)
		return
	}
	from := z.offset
	end := p.end(p.end(from))
	var to int
	if score > old { // move the old pair's space to the new position
		to = from + copy(p[from:], p[end:z.search(p, end, score, m)])
	} else {
		to = z.search(p, packedHeader, score, m)
		copy(p[to+end-from:], p[to:from])
	}
	splice(z.it, to, to+end-from, pair, 0)
}

func (z *ZSet) setChunked(m []byte, score, old float64, there bool) {
	payload, v := z.payload, scoreValue(score)
	var order tree.Tree
	order.Load(z.it.Memory(), treeHeader(payload, 1))
	var oldKey, newKey [8 + maxInlineMember]byte
	switch {
	case isShared(m):
		z.setShared(&order, m, score, old, there)
	case there:
		order.Move(orderKey(oldKey[:0], old, m), orderKey(newKey[:0], score, m))
		copy(z.members.EditFound(&z.place), v[:])
	default:
		order.Put(orderKey(newKey[:0], score, m), nil)
		z.members.PutAt(&z.place, z.key, v[:])
	}
	z.members.Store(treeHeader(payload, 0))
	order.Store(treeHeader(payload, 1))
	if !there {
		Recharge(z.it, memberCharge(m))
	}
}

func (z *ZSet) setShared(order *tree.Tree, m []byte, score, old float64, there bool) {
	key := orderKey(make([]byte, 0, 8+len(m)), old, m)
	if there {
		z.members.DeleteAt(&z.place)
		order.Delete(key)
	}
	binary.BigEndian.PutUint64(key, sortable(score))
	putShared(&z.members, order, z.key, key)
}

// putShared inserts an absent member, given its hashKey and its orderKey.
func putShared(members, order *tree.Tree, byHash, byScore []byte) {
	score := scoreValue(scoreOf(byScore))
	members.PutBorrowed(byHash, score[:], order.PutLent(byScore))
}

// scoreValue returns a score as the tree of members stores it.
func scoreValue(score float64) (v [8]byte) {
	binary.LittleEndian.PutUint64(v[:], math.Float64bits(score))
	return v
}

// Remove removes the member and tells whether it was there.
func (z *ZSet) Remove(m []byte) bool {
	if !z.chunked() {
		p := packed(z.it.Payload())
		off, _ := p.find(appendElem(z.tmp[:0], m), 2)
		if off < 0 {
			return false
		}
		splice(z.it, off, p.off(skip(p[off:], 2)), nil, -2)
		return true
	}
	score, ok := z.Find(m)
	if ok {
		z.removeFound(m, score)
	}
	return ok
}

// removeFound removes the member of a chunked set that Find has found.
func (z *ZSet) removeFound(m []byte, score float64) {
	order := openTree(z.it, 1)
	z.members.DeleteAt(&z.place)
	order.Delete(orderKey(z.tmp[:0], score, m))
	saveTree(z.it, 0, &z.members)
	saveTree(z.it, 1, &order)
	Recharge(z.it, -memberCharge(m))
}

// At returns the member of the given rank, 0 <= rank < Len, and its score.
func (z *ZSet) At(rank int) ([]byte, float64) {
	if !z.chunked() {
		p := packed(z.it.Payload())
		m, s, _ := z.read(p[p.at(2*rank):])
		return m, s
	}
	order := openTree(z.it, 1)
	key, _ := order.At(rank)
	return key[8:], scoreOf(key)
}

func (z *ZSet) read(b []byte) (m []byte, score float64, rest []byte) {
	x, from, mid := packed(b).header(0)
	score, end := packed(b).score(mid)
	if x&1 != 0 {
		return elem(b).bytes(&z.num), score, b[end:]
	}
	return b[from:mid:mid], score, b[end:]
}

// Rank returns the member's rank.
func (z *ZSet) Rank(m []byte) (int, bool) {
	if !z.chunked() {
		_, i := packed(z.it.Payload()).find(appendElem(z.tmp[:0], m), 2)
		return i / 2, i >= 0
	}
	score, ok := z.Score(m)
	if !ok {
		return 0, false
	}
	order := openTree(z.it, 1)
	return order.Rank(orderKey(z.tmp[:0], score, m))
}

// Below returns how many members score below score; with through, at or below it.
func (z *ZSet) Below(score float64, through bool) int {
	if z.chunked() {
		var key [8]byte
		k := sortable(score + 0)
		if through {
			k++
		}
		binary.BigEndian.PutUint64(key[:], k)
		order := openTree(z.it, 1)
		i, _ := order.Rank(key[:])
		return i
	}
	p, i := packed(z.it.Payload()), 0
	for off := packedHeader; off < len(p); i++ {
		s, end := p.score(p.end(off))
		if s > score || s == score && !through {
			break
		}
		off = end
	}
	return i
}

// BelowLex returns how many members come before m by their bytes; with through,
// before or at it. All members must have the same score.
func (z *ZSet) BelowLex(m []byte, through bool) int {
	return sort.Search(z.Len(), func(i int) bool {
		at, _ := z.At(i)
		c := bytes.Compare(at, m)
		return c > 0 || c == 0 && !through
	})
}

// search returns the offset, at or after off, where (score, m) belongs in a packed payload.
func (z *ZSet) search(p packed, off int, score float64, m []byte) int {
	for off < len(p) {
		mid := p.end(off)
		s, end := p.score(mid)
		if s > score || s == score && bytes.Compare(elem(p[off:mid]).bytes(&z.num), m) >= 0 {
			break
		}
		off = end
	}
	return off
}

// Each yields all members in order; each ends with the next.
func (z *ZSet) Each(yield func(m []byte, score float64) bool) { z.Ascend(0)(yield) }

// Ascend yields the members from rank on, upwards. The set must not change meanwhile.
func (z *ZSet) Ascend(rank int) func(yield func(m []byte, score float64) bool) {
	return func(yield func(m []byte, score float64) bool) {
		if z.chunked() {
			order := openTree(z.it, 1)
			c := order.SeekAt(rank)
			for ; c.Valid(); c.Next() {
				if key := c.Key(); !yield(key[8:], scoreOf(key)) {
					return
				}
			}
			return
		}
		p := packed(z.it.Payload())
		for rest := []byte(p[p.at(2*rank):]); len(rest) > 0; {
			m, s, after := z.read(rest)
			if !yield(m, s) {
				return
			}
			rest = after
		}
	}
}

// Descend yields the members from rank on, downwards.
func (z *ZSet) Descend(rank int) func(yield func(m []byte, score float64) bool) {
	return func(yield func(m []byte, score float64) bool) {
		if z.chunked() {
			order := openTree(z.it, 1)
			c := order.SeekAt(rank)
			for ; c.Valid(); c.Prev() {
				if key := c.Key(); !yield(key[8:], scoreOf(key)) {
					return
				}
			}
			return
		}
		p := packed(z.it.Payload())
		p.descend(rank, 2, func(off int) bool {
			m, s, _ := z.read(p[off:])
			return yield(m, s)
		})
	}
}

// Walk visits up to n members from rank on, upwards or downwards.
func (z *ZSet) Walk(rank, n int, down bool, visit func(m []byte, score float64)) {
	if n <= 0 {
		return
	}
	if !z.chunked() {
		z.walkPacked(rank, n, down, visit)
		return
	}
	order := openTree(z.it, 1)
	c := order.SeekAt(rank)
	for ; c.Valid() && n > 0; n-- {
		key := c.Key()
		visit(key[8:], scoreOf(key))
		if down {
			c.Prev()
		} else {
			c.Next()
		}
	}
}

func (z *ZSet) walkPacked(rank, n int, down bool, visit func(m []byte, score float64)) {
	p := packed(z.it.Payload())
	if down {
		p.descend(rank, 2, func(off int) bool {
			m, s, _ := z.read(p[off:])
			visit(m, s)
			n--
			return n > 0
		})
		return
	}
	for rest := []byte(p[p.at(2*rank):]); n > 0 && len(rest) > 0; n-- {
		m, s, after := z.read(rest)
		visit(m, s)
		rest = after
	}
}

// RemoveRange removes n members from rank on, naming each to gone before it goes.
func (z *ZSet) RemoveRange(rank, n int, gone func(m []byte, score float64)) {
	if z.chunked() {
		z.removeRanks(rank, n, gone)
		return
	}
	if n <= 0 {
		return
	}
	p := packed(z.it.Payload())
	from := p.at(2 * rank)
	end := from
	for range n {
		m, s, rest := z.read(p[end:])
		gone(m, s)
		end = p.off(rest)
	}
	splice(z.it, from, end, nil, -2*n)
}

func (z *ZSet) removeRanks(rank, n int, gone func(m []byte, score float64)) {
	members, order := openTree(z.it, 0), openTree(z.it, 1)
	charged := 0
	for range n {
		key, _ := order.Locate(&z.place, rank)
		m := key[8:]
		gone(m, scoreOf(key))
		charged += memberCharge(m)
		members.Delete(hashKey(z.tmp[:0], m))
		order.DeleteAt(&z.place)
	}
	saveTree(z.it, 0, &members)
	saveTree(z.it, 1, &order)
	Recharge(z.it, -charged)
}

// Scan visits about count members from cursor on and returns the next cursor, 0
// at the end. A member that is there from the first call to the last is visited.
func (z *ZSet) Scan(cursor uint64, count int, visit func(m []byte, score float64)) uint64 {
	if !z.chunked() {
		for m, s := range z.Each {
			visit(m, s)
		}
		return 0
	}
	members := openTree(z.it, 0)
	return scan(&members, cursor, count, func(key, v []byte) {
		visit(key, math.Float64frombits(binary.LittleEndian.Uint64(v)))
	})
}

func (z *ZSet) becomeTrees() {
	members, order := tree.New(z.it.Memory()), tree.New(z.it.Memory())
	charged := 0
	for m, s := range z.Each {
		charged += memberCharge(m)
		if isShared(m) {
			putShared(&members, &order, hashKey(z.tmp[:0], m), orderKey(nil, s, m))
			continue
		}
		v := scoreValue(s)
		members.Put(hashKey(z.tmp[:0], m), v[:])
		order.Put(orderKey(z.tmp[:0], s, m), nil)
	}
	becomeChunked(z.it, 2)
	saveTree(z.it, 0, &members)
	saveTree(z.it, 1, &order)
	Recharge(z.it, charged)
}

// sortable maps scores to integers of the same order.
func sortable(score float64) uint64 {
	b := math.Float64bits(score)
	if b>>63 != 0 {
		return ^b
	}
	return b | 1<<63
}

func orderKey(dst []byte, score float64, m []byte) []byte {
	return append(binary.BigEndian.AppendUint64(dst, sortable(score)), m...)
}

func scoreOf(key []byte) float64 {
	u := binary.BigEndian.Uint64(key)
	if u>>63 != 0 {
		return math.Float64frombits(u &^ (1 << 63))
	}
	return math.Float64frombits(^u)
}

// appendScore appends a score as an element: an integer, or eight bytes.
func appendScore(dst []byte, score float64) []byte {
	if n := int64(score); float64(n) == score && n > -1<<53 && n < 1<<53 {
		return appendInt(dst, n)
	}
	return binary.LittleEndian.AppendUint64(append(dst, 8<<1), math.Float64bits(score))
}

// score returns the score at off, and the offset after it.
func (p packed) score(off int) (score float64, end int) {
	x, from, end := p.header(off)
	if x&1 != 0 {
		return float64(unzigzag(x >> 1)), end
	}
	return math.Float64frombits(binary.LittleEndian.Uint64(p[from:])), end
}
