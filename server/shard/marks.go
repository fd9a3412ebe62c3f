package shard

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"sync/atomic"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/store"
)

// Keys that other clusters have a copy of are marked when an entry that changes them is applied
// (store.Mark): on every replica alike, so that whoever leads next knows what is still to be sent.
// Package mirror sends it. What is mirrored is said by the cluster's metadata, and comes into a
// partition's state by an entry of its own (kindMirrors), as does how far each mirror has come.

// Mirror is another cluster that gets a copy of the keys with some prefixes.
type Mirror struct {
	Name     string
	Version  uint64 // after a change all keys are sent again
	Prefixes []string
	Names    bool   // it hears which keys have changed, and gets no values
	Cursor   Cursor // of the partition
}

// Cursor is how far a mirror has come in a partition.
type Cursor struct {
	Order uint64 // changes up to this one are confirmed; 0: all keys are still to be sent
	Time  int64  // ms; when there was nothing else to be sent
	Peer  uint64 // the life of the cluster that has them
}

// Covers tells whether the mirror gets a copy of a key.
func (m *Mirror) Covers(key []byte) bool {
	return slices.ContainsFunc(m.Prefixes, func(prefix string) bool { return len(key) >= len(prefix) && string(key[:len(prefix)]) == prefix })
}

// markState is what a partition's state has of mirrors beside the marks.
type markState struct {
	mirrors atomic.Pointer[[]Mirror] // by name; nil: there are none
	changes atomic.Uint64            // order of the last change that was marked
	lost    atomic.Uint64            // of a key deleted up to this change no mark may be left
	emptied atomic.Uint64            // order of the last change that emptied a database, or exchanged it
	marked  bool                     // a key may have a mark; under applyMu
	others  bool                     // so may one that no mirror of this cluster covers; under applyMu
	deletes deletedMarks             // under applyMu

	unmarked unmarkedKeys
}

const (
	// deletedFor is how long the mark of a deleted key stays: an older write of another cluster that
	// comes later does not bring the key back.
	deletedFor = 3600 * 1000 // ms
	// mostDeleted is of how many deleted keys a partition keeps marks.
	mostDeleted = 1 << 16
)

// deletedMarks counts the marks that deleted keys have left, by the minute: never too few.
type deletedMarks struct {
	minute  int64 // of the newest count
	byAge   [deletedFor/60000 + 1]uint32
	present uint32 // their sum
}

// add counts one more; false: there are enough.
func (d *deletedMarks) add(now int64) bool {
	minute := now / 60000
	for d.minute < minute {
		if minute-d.minute > int64(len(d.byAge)) {
			d.minute = minute - int64(len(d.byAge))
		}
		d.minute++
		oldest := &d.byAge[d.minute%int64(len(d.byAge))]
		d.present -= *oldest
		*oldest = 0
	}
	if d.present >= mostDeleted {
		return false
	}
	d.byAge[minute%int64(len(d.byAge))]++
	d.present++
	return true
}

// markCommand marks the keys that a command has changed. held: their stripes are locked.
func (pt *partition) markCommand(db *store.DB, cmd *command.Command, args [][]byte, now int64, held bool) {
	mark := pt.markKey
	switch {
	case !pt.marked || cmd.Is(command.Unmarked):
		return
	case cmd.Is(command.Marks):
		mark = pt.countDeleted
	case cmd.Is(command.Empties):
		n := pt.changes.Load() + 1
		pt.emptied.Store(n)
		pt.changes.Store(n)
		return
	case cmd.Is(command.DropsTags):
		pt.markTags(db, args[1:], now, held)
		return
	case cmd.IsFill(args):
		mark = pt.markFill
	}
	cmd.EachChanged(args, func(key []byte) {
		if held {
			mark(db, key, now)
			return
		}
		db.LockKey(key)
		mark(db, key, now)
		db.Unlock()
	})
}

// countDeleted keeps the bound on marks of deleted keys for one that another cluster has deleted.
func (pt *partition) countDeleted(db *store.DB, key []byte, now int64) {
	if _, found := db.Peek(key); !found && !pt.deletes.add(now) {
		db.DropMark(key)
	}
}

// markTags marks those tags that this partition is to tell of: every partition hears of all.
func (pt *partition) markTags(db *store.DB, tags [][]byte, now int64, held bool) {
	if pt.mirrors.Load() == nil {
		return
	}
	defer db.Select(db.Index())
	db.Select(db.Databases())
	for _, tag := range tags {
		if pt.log.partOf(tag) != pt.p {
			continue
		}
		if !held {
			db.LockKey(tag)
		}
		was, _ := db.Mark(tag)
		m := pt.nextMark(was, now)
		if pt.deletes.add(now) {
			db.SetMark(tag, m, now+deletedFor)
		} else {
			pt.lost.Store(m.Order)
		}
		pt.announce(db, tag, m, now)
		if !held {
			db.Unlock()
		}
	}
}

func (pt *partition) nextMark(was store.Mark, now int64) store.Mark {
	n := pt.changes.Load() + 1
	return store.Mark{Stamp: max(now, was.Stamp+1), Writer: pt.log.ClusterNumber(), Order: n, Wrong: n}
}

// announce reports a change to the mirrors: see Options.Marked.
func (pt *partition) announce(db *store.DB, key []byte, m store.Mark, goneAt int64) {
	if f := pt.log.o.Marked; f != nil && pt.leads.Load() {
		f(pt.p, db.Index(), key, m, goneAt)
	}
	pt.changes.Store(m.Order) // who sees it knows that Marked was told of all up to it
}

// markFill is markKey for a value that was loaded: where only names are sent nobody need hear of it.
func (pt *partition) markFill(db *store.DB, key []byte, now int64) {
	list := pt.mirrors.Load()
	if list == nil || !slices.ContainsFunc(*list, func(m Mirror) bool { return !m.Names && m.Covers(key) }) {
		return
	}
	was, _ := db.Mark(key)
	m := pt.nextMark(was, now)
	m.Wrong = was.Wrong
	pt.keepMark(db, key, m, now)
}

// markKey notes that a key was changed here, if other clusters have a copy of it, or had one from
// another.
func (pt *partition) markKey(db *store.DB, key []byte, now int64) {
	mirrored := pt.mirrored(key)
	if !mirrored && !pt.others {
		return
	}
	if was, there := db.Mark(key); there || mirrored {
		pt.keepMark(db, key, pt.nextMark(was, now), now)
	}
}

// expectMark notes that a command may bring a mark from another cluster.
func (pt *partition) expectMark(cmd *command.Command, args [][]byte) {
	if cmd.Is(command.Marks) {
		cmd.EachChanged(args, pt.noteMark)
	}
}

// noteMark notes that a key may have a mark.
func (pt *partition) noteMark(key []byte) {
	pt.marked, pt.others = true, pt.others || !pt.mirrored(key)
}

// keepMark gives a key its mark, for as long as that is needed.
func (pt *partition) keepMark(db *store.DB, key []byte, m store.Mark, now int64) {
	v, found := db.Peek(key)
	goneAt := now
	switch {
	case found:
		goneAt = v.ExpireAt()
		until := pt.markExpiry(db, key, m.Order, goneAt, now)
		m.Outlives = until != goneAt
		db.SetMark(key, m, until)
	case pt.deletes.add(now):
		m.Outlives = true
		db.SetMark(key, m, now+deletedFor)
	default:
		pt.lost.Store(m.Order)
		db.DropMark(key)
	}
	pt.announce(db, key, m, goneAt)
}

// markExpiry is when the mark of a key expires that was changed and expires at expireAt. As a rule it is
// the same time. But a change that shortens a key's life is like a deletion: until it is sent the copy
// would outlive the key. So the mark stays as long as that copy, and no longer than that of a deleted key.
func (pt *partition) markExpiry(db *store.DB, key []byte, order uint64, expireAt, now int64) int64 {
	if expireAt == 0 || expireAt >= now+deletedFor {
		return expireAt
	}
	was, until, there := db.MarkWithExpiry(key)
	if until == 0 || until > now+deletedFor {
		until = now + deletedFor
	}
	switch {
	case !there:
		pt.unmarked.noteShortLived(order, expireAt)
		return expireAt
	case until <= expireAt:
		return expireAt
	case was.Outlives || pt.deletes.add(now):
		return until
	}
	pt.lost.Store(order)
	return expireAt
}

// mirrored tells whether any mirror covers a key.
func (pt *partition) mirrored(key []byte) bool {
	list := pt.mirrors.Load()
	return list != nil && slices.ContainsFunc(*list, func(m Mirror) bool { return m.Covers(key) })
}

// markEffects marks what an entry's effects have changed, whether they were replayed or were there
// already. d reads them.
func (pt *partition) markEffects(e *entry, d pack.Reader) {
	if !pt.marked {
		return
	}
	db := pt.call.DB
	for d.More() {
		was, err := protocol.DecodeEntry(d.Bytes())
		if err != nil {
			return // redo has looked at it
		}
		db.Select(int(was.DB))
		db.Begin(e.now, true)
		for _, args := range was.Commands {
			if was.Now == 0 { // evicted: the copies stay
				db.LockKey(args[1])
				db.DropMark(args[1])
				db.Unlock()
				continue
			}
			if cmd, err := pt.log.o.Table.Resolve(args); err == nil {
				pt.markCommand(db, cmd, args, e.now, false)
			}
		}
	}
}

// entry kindMirrors has one of these.
const (
	mirrorsAre    = 1 // how many, (name, version, names, how many, prefix*)*: others are none any more
	mirrorHasCome = 2 // name, order, time, peer
)

// applyMirrors takes in what an entry says of mirrors.
func (pt *partition) applyMirrors(d *pack.Reader) {
	var was []Mirror
	if list := pt.mirrors.Load(); list != nil {
		was = *list
	}
	named := func(name string) int { return slices.IndexFunc(was, func(m Mirror) bool { return m.Name == name }) }
	switch d.Byte() {
	case mirrorsAre:
		var now []Mirror
		for range d.Uvarint() {
			m := readMirror(d)
			if d.Bad {
				return
			}
			if i := named(m.Name); i >= 0 && was[i].Version == m.Version {
				m.Cursor = was[i].Cursor
			}
			now = append(now, m)
		}
		pt.setMirrors(now)
	case mirrorHasCome:
		name, c := d.Text(), Cursor{Order: d.Uvarint(), Time: int64(d.Uvarint()), Peer: d.U64()}
		if i := named(name); i >= 0 && !d.Bad {
			was = slices.Clone(was)
			was[i].Cursor = c
			pt.setMirrors(was)
			slowest := slices.MinFunc(was, func(a, b Mirror) int { return cmp.Compare(a.Cursor.Order, b.Cursor.Order) })
			pt.unmarked.confirm(slowest.Cursor.Order)
		}
	}
}

func (pt *partition) setMirrors(list []Mirror) {
	was := pt.mirrors.Load()
	if len(list) == 0 {
		pt.mirrors.Store(nil)
	} else {
		pt.marked = true
		pt.mirrors.Store(&list)
		pt.log.engine.BeforeWrite(pt.log.findUnmarked)
	}
	if was == nil {
		return
	}
	for _, m := range *was {
		for _, prefix := range m.Prefixes {
			pt.noteMark([]byte(prefix)) // its keys keep their marks
		}
	}
}

func readMirror(d *pack.Reader) (m Mirror) {
	m.Name, m.Version, m.Names = d.Text(), d.Uvarint(), d.Byte() != 0
	for range d.Uvarint() {
		m.Prefixes = append(m.Prefixes, d.Text())
		if d.Bad {
			break
		}
	}
	return m
}

func (m *Mirror) append(b []byte) []byte {
	b = binary.AppendUvarint(pack.AppendBytes(b, m.Name), m.Version)
	b = pack.AppendFlag(b, m.Names)
	b = binary.AppendUvarint(b, uint64(len(m.Prefixes)))
	for _, prefix := range m.Prefixes {
		b = pack.AppendBytes(b, prefix)
	}
	return b
}

func (c *Cursor) append(b []byte) []byte {
	b = binary.AppendUvarint(b, c.Order)
	b = binary.AppendUvarint(b, uint64(c.Time))
	return binary.LittleEndian.AppendUint64(b, c.Peer)
}

// appendMarks encodes the state but for the marks themselves; nothing, if there was never any mirror:
//
//	changes | lost | emptied | minute | count of deletes* | how many mirrors, (mirror, cursor)*
func (pt *partition) appendMarks(b []byte) []byte {
	list := pt.mirrors.Load()
	if list == nil && pt.changes.Load() == 0 {
		return b
	}
	b = binary.AppendUvarint(b, pt.changes.Load())
	b = binary.AppendUvarint(b, pt.lost.Load())
	b = binary.AppendUvarint(b, pt.emptied.Load())
	b = binary.AppendUvarint(b, uint64(pt.deletes.minute))
	for _, n := range pt.deletes.byAge {
		b = binary.AppendUvarint(b, uint64(n))
	}
	if list == nil {
		return binary.AppendUvarint(b, 0)
	}
	b = binary.AppendUvarint(b, uint64(len(*list)))
	for i := range *list {
		m := &(*list)[i]
		b = m.Cursor.append(m.append(b))
	}
	return b
}

// readMarks decodes what appendMarks has encoded.
func (pt *partition) readMarks(d *pack.Reader) error {
	pt.changes.Store(d.Uvarint())
	pt.lost.Store(d.Uvarint())
	pt.emptied.Store(d.Uvarint())
	pt.deletes = deletedMarks{minute: int64(d.Uvarint())}
	for i := range pt.deletes.byAge {
		n := uint32(d.Uvarint())
		pt.deletes.byAge[i] = n
		pt.deletes.present += n
	}
	var list []Mirror
	for range d.Uvarint() {
		m := readMirror(d)
		m.Cursor = Cursor{Order: d.Uvarint(), Time: int64(d.Uvarint()), Peer: d.U64()}
		if d.Bad {
			break
		}
		list = append(list, m)
	}
	if d.Bad {
		return errMalformed
	}
	pt.setMirrors(list)
	return nil
}

// forgetMarks makes the state one without mirrors.
func (pt *partition) forgetMarks() {
	pt.mirrors.Store(nil)
	pt.changes.Store(0)
	pt.lost.Store(0)
	pt.emptied.Store(0)
	pt.unmarked.confirm(math.MaxUint64)
	pt.marked, pt.others, pt.deletes = false, false, deletedMarks{}
}

// loadMark takes a mark of a snapshot.
func (pt *partition) loadMark(n int, key []byte, m store.Mark, expireAt int64) error {
	db := pt.db
	if n > db.Databases() { // the last is that of tags
		return pt.hasDatabase(n)
	}
	db.Select(n)
	db.Begin(0, false)
	db.LockKey(key)
	defer db.Unlock()
	db.SetMark(key, m, expireAt)
	pt.marked = true
	if n < db.Databases() {
		pt.noteMark(key)
	}
	return nil
}

// ClusterNumber is the cluster in its marks.
func (l *Log) ClusterNumber() uint64 { return l.lives.Load() }
