package value

import (
	"bytes"
	"encoding/binary"

	"github.com/cachedserver/cached/server/value/tree"
)

// The tree of groups holds, by the first byte of its keys:
//
//	g name              a group: u32 id | last ID | i64 entries read | u32 consumers made |
//	                    u64 ghosts | swept ID | u8 1 if t is kept
//	c group name        a consumer: u32 id | i64 seen | i64 active
//	n group consumer    a consumer's name
//	p group ID          what is pending: u32 consumer | i64 delivered at | u64 times
//	q group consumer ID the same, of one consumer
//	u group time ID     the same, by when it was delivered: u32 consumer; see streamidle.go
//
// Groups and consumers are u32 numbers, counted up and never used again.

const (
	keyGroup    = 'g'
	keyConsumer = 'c'
	keyName     = 'n'
	keyPending  = 'p'
	keyOwned    = 'q'
	keyTime     = 'u'
	keyOldTime  = 't' // the time index of 0.4.0, which has no consumers and can arrive in a patch

	groupCharge    = 64
	consumerCharge = 96
	pendingCharge  = 80
)

// UnknownRead is the number of entries that a group has read when nobody knows.
const UnknownRead = -1

// StreamGroup is a consumer group. Changes take effect with Save; it ends when the
// stream is opened anew.
type StreamGroup struct {
	s    *Stream
	name []byte
	id   uint32
	made uint32 // consumers ever made

	ghosts uint64   // entries under p whose consumer was deleted: see streamghost.go
	swept  StreamID // ghosts are below it no more
	timed  bool     // what is pending is kept by time, too

	Last StreamID // the highest ID delivered
	Read int64    // entries delivered by it, or UnknownRead
}

// StreamConsumer is one consumer of a group. Changes take effect with Save.
type StreamConsumer struct {
	g    *StreamGroup
	name []byte
	id   uint32

	Seen   int64 // ms: when it last asked
	Active int64 // ms: when it last got something; -1 never
}

// Pending is an entry that was delivered and not acknowledged.
type Pending struct {
	owner uint32
	Time  int64 // ms: when it was last delivered
	Count uint64
}

func groupPrefix(dst []byte, kind byte, group uint32) []byte {
	return binary.BigEndian.AppendUint32(append(dst, kind), group)
}

func ownedPrefix(dst []byte, group, consumer uint32) []byte {
	return binary.BigEndian.AppendUint32(groupPrefix(dst, keyOwned, group), consumer)
}

// above returns the key behind all that begin with prefix.
func above(prefix []byte) []byte {
	end := bytes.Clone(prefix)
	for i := len(end) - 1; i >= 0; i-- {
		if end[i]++; end[i] != 0 {
			return end[:i+1]
		}
	}
	return end
}

// span returns the ranks [from, to) of the keys that begin with prefix.
func span(t *tree.Tree, prefix []byte) (from, to int) {
	from, _ = t.Rank(prefix)
	to, _ = t.Rank(above(prefix))
	return from, to
}

func (s *Stream) groups() tree.Tree { return openTree(s.it, 1) }

// edit opens the tree of groups for changes, by which the charge grows.
func (s *Stream) edit(bytes int, change func(t *tree.Tree)) {
	t := s.groups()
	change(&t)
	saveTree(s.it, 1, &t)
	Recharge(s.it, bytes)
}

func groupKey(name []byte) []byte { return append(append(make([]byte, 0, 64), keyGroup), name...) }

// Groups returns the number of groups.
func (s *Stream) Groups() int {
	t := s.groups()
	from, to := span(&t, []byte{keyGroup})
	return to - from
}

// EachGroup yields the groups by name. The stream must not change meanwhile.
func (s *Stream) EachGroup(yield func(*StreamGroup) bool) {
	t := s.groups()
	c := t.Seek([]byte{keyGroup})
	for ; c.Valid() && c.Key()[0] == keyGroup; c.Next() {
		g := new(StreamGroup)
		if g.load(s, c.Key()[1:], c.Value()); !yield(g) {
			return
		}
	}
}

func (g *StreamGroup) load(s *Stream, name, v []byte) {
	*g = StreamGroup{
		s: s, name: name,
		id:   binary.LittleEndian.Uint32(v),
		Last: idOfKey(v[4:]),
		Read: int64(binary.LittleEndian.Uint64(v[20:])),
		made: binary.LittleEndian.Uint32(v[28:]),

		ghosts: binary.LittleEndian.Uint64(v[32:]),
		swept:  idOfKey(v[40:]),
		timed:  v[56] == timeIndexVersion,
	}
}

// Group returns the group of a name.
func (s *Stream) Group(name []byte) (*StreamGroup, bool) {
	if g := new(StreamGroup); g.Open(s, name) {
		return g, true
	}
	return nil, false
}

// Open is Stream.Group without an allocation. It reports whether the group exists.
func (g *StreamGroup) Open(s *Stream, name []byte) bool {
	t := s.groups()
	v, ok := t.Get(groupKey(name))
	if ok {
		g.load(s, name, v)
	}
	return ok
}

// CreateGroup makes a group; there is none of that name.
func (s *Stream) CreateGroup(name []byte, last StreamID, read int64) *StreamGroup {
	g := &StreamGroup{s: s, name: name, id: s.fig.nextGroup, Last: last, Read: read}
	s.fig.nextGroup++
	s.save()
	Recharge(s.it, len(name)+groupCharge)
	g.Save()
	return g
}

// Name returns the group's name.
func (g *StreamGroup) Name() []byte { return g.name }

// Save writes the group's fields back.
func (g *StreamGroup) Save() {
	var b [57]byte
	v := binary.LittleEndian.AppendUint32(b[:0], g.id)
	v = g.Last.appendKey(v)
	v = binary.LittleEndian.AppendUint64(v, uint64(g.Read))
	v = binary.LittleEndian.AppendUint32(v, g.made)
	v = binary.LittleEndian.AppendUint64(v, g.ghosts)
	v = g.swept.appendKey(v)
	v = append(v, 0)
	if g.timed {
		v[56] = timeIndexVersion
	}
	g.s.edit(0, func(t *tree.Tree) { t.Put(groupKey(g.name), v) })
}

// Delete removes the group with its consumers and all that is pending.
func (g *StreamGroup) Delete() {
	freed := len(g.name) + groupCharge + g.Pending()*pendingCharge
	for c := range g.EachConsumer {
		freed += 2*len(c.name) + consumerCharge
	}
	g.s.prune(freed, func(t *tree.Tree, cut []byte) []byte {
		t.Delete(groupKey(g.name))
		for _, kind := range []byte{keyConsumer, keyName, keyPending, keyOwned, keyOldTime, keyTime} {
			from, to := span(t, groupPrefix(nil, kind, g.id))
			cut = t.Cut(from, to-from, cut)
		}
		return cut
	})
}

// prune opens the tree of groups for a change that cuts subtrees out of it, by which
// the charge shrinks.
func (s *Stream) prune(freed int, change func(t *tree.Tree, cut []byte) []byte) {
	var cut []byte
	s.edit(-freed, func(t *tree.Tree) { cut = change(t, make([]byte, ChunkHeader)) })
	FreeCut(s.it, cut, freed)
}

// Consumers returns the number of consumers.
func (g *StreamGroup) Consumers() int {
	t := g.s.groups()
	from, to := span(&t, groupPrefix(nil, keyConsumer, g.id))
	return to - from
}

// EachConsumer yields the consumers by name. The stream must not change meanwhile.
func (g *StreamGroup) EachConsumer(yield func(*StreamConsumer) bool) {
	t := g.s.groups()
	prefix := groupPrefix(nil, keyConsumer, g.id)
	c := t.Seek(prefix)
	for ; c.Valid() && bytes.HasPrefix(c.Key(), prefix); c.Next() {
		if !yield(g.consumerOf(c.Key()[len(prefix):], c.Value())) {
			return
		}
	}
}

func (g *StreamGroup) consumerOf(name, v []byte) *StreamConsumer {
	return &StreamConsumer{
		g: g, name: name,
		id:     binary.LittleEndian.Uint32(v),
		Seen:   int64(binary.LittleEndian.Uint64(v[4:])),
		Active: int64(binary.LittleEndian.Uint64(v[12:])),
	}
}

func (g *StreamGroup) consumerKey(name []byte) []byte {
	return append(groupPrefix(make([]byte, 0, 64), keyConsumer, g.id), name...)
}

// Consumer returns the consumer of a name.
func (g *StreamGroup) Consumer(name []byte) (*StreamConsumer, bool) {
	t := g.s.groups()
	v, ok := t.Get(g.consumerKey(name))
	if !ok {
		return nil, false
	}
	return g.consumerOf(name, v), true
}

// CreateConsumer makes a consumer; there is none of that name.
func (g *StreamGroup) CreateConsumer(name []byte, seen int64) *StreamConsumer {
	c := &StreamConsumer{g: g, name: name, id: g.made, Seen: seen, Active: -1}
	g.made++
	g.Save()
	key := binary.BigEndian.AppendUint32(groupPrefix(nil, keyName, g.id), c.id)
	g.s.edit(2*len(name)+consumerCharge, func(t *tree.Tree) { t.Put(key, name) })
	c.Save()
	return c
}

// ConsumerName returns the name of the consumer to whom an entry was delivered.
func (g *StreamGroup) ConsumerName(p Pending) []byte {
	t := g.s.groups()
	name, _ := t.Get(binary.BigEndian.AppendUint32(groupPrefix(nil, keyName, g.id), p.owner))
	return name
}

// Name returns the consumer's name.
func (c *StreamConsumer) Name() []byte { return c.name }

// Save writes the consumer's fields back.
func (c *StreamConsumer) Save() {
	var b [20]byte
	v := binary.LittleEndian.AppendUint32(b[:0], c.id)
	v = binary.LittleEndian.AppendUint64(v, uint64(c.Seen))
	v = binary.LittleEndian.AppendUint64(v, uint64(c.Active))
	c.g.s.edit(0, func(t *tree.Tree) { t.Put(c.g.consumerKey(c.name), v) })
}

// Delete removes the consumer and what is pending of it, and returns how much that
// was.
func (c *StreamConsumer) Delete() (pending int) {
	g := c.g
	pending = c.Pending()
	all := pending == g.Pending()
	freed := 2*len(c.name) + consumerCharge + pending*pendingCharge
	g.s.prune(freed, func(t *tree.Tree, cut []byte) []byte {
		from, to := span(t, ownedPrefix(nil, g.id, c.id))
		cut = t.Cut(from, to-from, cut)
		if all {
			from, to = span(t, groupPrefix(nil, keyPending, g.id))
			cut = t.Cut(from, to-from, cut)
			from, to = span(t, groupPrefix(nil, keyTime, g.id))
			cut = t.Cut(from, to-from, cut)
		}
		t.Delete(binary.BigEndian.AppendUint32(groupPrefix(nil, keyName, g.id), c.id))
		t.Delete(g.consumerKey(c.name))
		return cut
	})
	if g.ghosts += uint64(pending); all {
		g.ghosts = 0
	}
	g.swept = StreamID{}
	g.timed = g.timed && !all
	g.Save()
	return pending
}

// Pending returns how many entries are pending of the consumer.
func (c *StreamConsumer) Pending() int {
	t := c.g.s.groups()
	from, to := span(&t, ownedPrefix(nil, c.g.id, c.id))
	return to - from
}

// Pending returns how many entries are pending of all consumers.
func (g *StreamGroup) Pending() int {
	t := g.s.groups()
	from, to := span(&t, groupPrefix(nil, keyPending, g.id))
	return to - from - int(g.ghosts)
}

func (g *StreamGroup) pendingKey(id StreamID) []byte {
	return id.appendKey(groupPrefix(make([]byte, 0, 24), keyPending, g.id))
}

func (g *StreamGroup) ownedKey(consumer uint32, id StreamID) []byte {
	return id.appendKey(ownedPrefix(make([]byte, 0, 28), g.id, consumer))
}

func pendingOf(v []byte) Pending {
	return Pending{
		owner: binary.LittleEndian.Uint32(v),
		Time:  int64(binary.LittleEndian.Uint64(v[4:])),
		Count: binary.LittleEndian.Uint64(v[12:]),
	}
}

// PendingEntry returns what is pending under an ID.
func (g *StreamGroup) PendingEntry(id StreamID) (Pending, bool) {
	t := g.s.groups()
	v, ok := t.Get(g.pendingKey(id))
	if !ok {
		return Pending{}, false
	}
	p := pendingOf(v)
	return p, g.alive(&t, p.owner)
}

// Deliver makes an entry pending of c, whoever had it before.
func (c *StreamConsumer) Deliver(id StreamID, at int64, count uint64) {
	g := c.g
	g.sweep(id)
	var b [20]byte
	v := binary.LittleEndian.AppendUint32(b[:0], c.id)
	v = binary.LittleEndian.AppendUint64(v, uint64(at))
	v = binary.LittleEndian.AppendUint64(v, count)
	t := g.s.groups()
	key := g.pendingKey(id)
	var place tree.Place
	if old, found := t.Find(&place, key); found {
		was := pendingOf(old)
		copy(t.EditFound(&place), v)
		if g.timed {
			t.Delete(g.timeKey(was.Time, id))
			t.Put(g.timeKey(at, id), v[:4])
			saveTree(g.s.it, 1, &t)
		}
		if was.owner == c.id {
			return
		}
		t.Delete(g.ownedKey(was.owner, id))
	} else {
		t.PutAt(&place, key, v)
		if g.timed {
			t.Put(g.timeKey(at, id), v[:4])
		}
		Recharge(g.s.it, pendingCharge)
	}
	t.Put(g.ownedKey(c.id, id), nil)
	saveTree(g.s.it, 1, &t)
	if !g.timed && t.Len() >= 2*indexFrom && g.Pending() >= indexFrom { // Len is cheaper, and counts each entry twice
		g.keepByTime()
	}
}

// Acknowledge ends the waiting for an entry and tells whether it was pending.
func (g *StreamGroup) Acknowledge(id StreamID) bool {
	g.sweep(id)
	t := g.s.groups()
	var place tree.Place
	v, ok := t.Find(&place, g.pendingKey(id))
	if !ok {
		return false
	}
	p := pendingOf(v)
	t.DeleteAt(&place)
	t.Delete(g.ownedKey(p.owner, id))
	if g.timed {
		t.Delete(g.timeKey(p.Time, id))
	}
	saveTree(g.s.it, 1, &t)
	Recharge(g.s.it, -pendingCharge)
	return true
}

// EachPending yields what is pending from an ID on, of one consumer or, without one,
// of all. The stream's groups must not change meanwhile.
func (g *StreamGroup) EachPending(from StreamID, of *StreamConsumer) func(yield func(StreamID, Pending) bool) {
	if of == nil {
		return g.eachLive(from)
	}
	return func(yield func(StreamID, Pending) bool) {
		t := g.s.groups()
		prefix := ownedPrefix(nil, g.id, of.id)
		c := t.Seek(from.appendKey(bytes.Clone(prefix)))
		for ; c.Valid() && bytes.HasPrefix(c.Key(), prefix); c.Next() {
			id := idOfKey(c.Key()[len(prefix):])
			v, _ := t.Get(g.pendingKey(id))
			if !yield(id, pendingOf(v)) {
				return
			}
		}
	}
}

// NextPending returns the first entry that is pending from an ID on.
func (g *StreamGroup) NextPending(from StreamID) (id StreamID, p Pending, ok bool) {
	if g.ghosts > 0 {
		return g.firstLive(from)
	}
	t, key := g.s.groups(), g.pendingKey(from)
	c := t.Seek(key)
	const prefix = 1 + 4
	if !c.Valid() || !bytes.HasPrefix(c.Key(), key[:prefix]) {
		return StreamID{}, Pending{}, false
	}
	return idOfKey(c.Key()[prefix:]), pendingOf(c.Value()), true
}

// firstLive is NextPending for a group with ghosts.
func (g *StreamGroup) firstLive(from StreamID) (StreamID, Pending, bool) {
	for id, p := range g.eachLive(from) {
		return id, p, true
	}
	return StreamID{}, Pending{}, false
}

// LastPending returns the highest ID that is pending, the zero ID of none.
func (g *StreamGroup) LastPending() (last StreamID) {
	t := g.s.groups()
	if g.ghosts == 0 {
		return lastOf(&t, groupPrefix(nil, keyPending, g.id))
	}
	for c := range g.EachConsumer {
		if id := lastOf(&t, ownedPrefix(nil, g.id, c.id)); id.Compare(last) > 0 {
			last = id
		}
	}
	return last
}

// lastOf returns the ID that the last key with a prefix ends with, the zero ID of none.
func lastOf(t *tree.Tree, prefix []byte) StreamID {
	from, to := span(t, prefix)
	if from == to {
		return StreamID{}
	}
	key, _ := t.At(to - 1)
	return idOfKey(key[len(prefix):])
}
