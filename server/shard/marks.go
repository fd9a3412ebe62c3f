package shard

import (
	"cmp"
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"sync/atomic"

	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/store"
)

// Keys that other clusters have a copy of are marked when an entry that changes them is applied
// (store.Mark): on every replica alike, so that whoever leads next knows what is still to be sent.
// Package mirror sends it. What is mirrored is said by the cluster's metadata, and comes into a
// partition's state by an entry of its own (wire.KindMirrors), as does how far each mirror has come.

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
	mirrors atomic.Pointer[[]Mirror]       // by name; nil: there are none
	changes atomic.Uint64                  // order of the last change that was marked
	lost    atomic.Uint64                  // of a key deleted up to this change no mark may be left
	emptied atomic.Uint64                  // order of the last change that may have emptied any database
	flushed atomic.Pointer[map[int]uint64] // by database, the order of the last change that emptied only that one
	marked  atomic.Bool                    // a key may have a mark; changed under applyMu
	others  atomic.Bool                    // so may one that no mirror of this cluster covers

	deletes         deletedMarks  // under applyMu
	fewerTombstones atomic.Uint32 // how far the limit on deletes is below mostDeleted

	shortLived shortLivedMarks
}

// markTags marks those tags that this partition is to tell of: every partition hears of all.
func (m marker) markTags(tags [][]byte) {
	if m.mirrors.Load() == nil {
		return
	}
	defer m.db.Select(m.db.Index())
	m.db.Select(m.db.Databases())
	for _, tag := range tags {
		if m.log.host.Layout().Of(tag) != m.p {
			continue
		}
		m.lock(tag)
		was, _ := m.db.Mark(tag)
		mark := m.nextMark(was, m.now)
		if m.addTombstone(tag) {
			m.db.SetMark(tag, mark, m.now+deletedFor)
		} else {
			m.lost.Store(mark.Order)
		}
		m.announce(m.db, tag, mark)
		m.unlock()
	}
}

func (pt *partition) nextMark(was store.Mark, now int64) store.Mark {
	n := pt.changes.Load() + 1
	return store.Mark{Stamp: max(now, was.Stamp+1), Writer: pt.log.host.ClusterNumber(), Order: n, Wrong: n}
}

// announce reports a change to the mirrors: see Marked.
func (pt *partition) announce(db *store.DB, key []byte, m store.Mark) {
	if pt.Leads() {
		pt.Observers.notify(Change{Kind: Marked, DB: db.Index(), Key: key, Mark: m})
	}
	pt.changes.Store(m.Order) // who sees it knows that Marked was told of all up to it
}

// expectMark notes that a command may bring a mark from another cluster.
func (pt *partition) expectMark(cmd *command.Command, args [][]byte) {
	if cmd.Is(command.Marks) {
		cmd.EachChanged(args, pt.noteMark)
	}
}

// noteMark notes that a key may have a mark.
func (pt *partition) noteMark(key []byte) {
	pt.startMarking()
	if !pt.mirrored(key) {
		pt.others.Store(true)
	}
}

// startMarking notes that some key of the partition may have a mark.
func (pt *partition) startMarking() {
	if !pt.marked.Swap(true) {
		pt.log.host.Engine.ListChanges(pt.log.mayHaveMark)
	}
}

// mirrored tells whether any mirror covers a key.
func (pt *partition) mirrored(key []byte) bool {
	list := pt.mirrors.Load()
	return list != nil && slices.ContainsFunc(*list, func(m Mirror) bool { return m.Covers(key) })
}

// mirroredAs reports whether a mirror of one mode covers a key; see Mirror.Names.
func (pt *partition) mirroredAs(key []byte, names bool) bool {
	list := pt.mirrors.Load()
	return list != nil && slices.ContainsFunc(*list, func(m Mirror) bool { return m.Names == names && m.Covers(key) })
}

// flushedDatabases returns markState.flushed, which must not be modified.
func (pt *partition) flushedDatabases() map[int]uint64 {
	if flushed := pt.flushed.Load(); flushed != nil {
		return *flushed
	}
	return nil
}

// entry wire.KindMirrors has one of these.
const (
	mirrorsAre       = 1 // how many, (name, version, names, how many, prefix*)*: others are none any more
	mirrorHasCome    = 2 // name, order, time, peer
	mirrorTombstones = 3 // markState.fewerTombstones; since meta.FeatureRelease6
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
			pt.shortLived.confirm(slowest.Cursor.Order)
		}
	case mirrorTombstones:
		pt.fewerTombstones.Store(uint32(min(d.Uvarint(), mostDeleted)))
	}
}

func (pt *partition) setMirrors(list []Mirror) {
	was := pt.mirrors.Load()
	if len(list) == 0 {
		pt.mirrors.Store(nil)
	} else {
		pt.startMarking()
		pt.mirrors.Store(&list)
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
//	fewer tombstones | (flushed database, order)*
//
// The second line is omitted if it holds nothing, as it always does before meta.FeatureRelease6.
func (pt *partition) appendMarks(b []byte) []byte {
	var list []Mirror
	if all := pt.mirrors.Load(); all != nil {
		list = *all
	}
	fewer, flushed := pt.fewerTombstones.Load(), pt.flushedDatabases()
	if list == nil && pt.changes.Load() == 0 && fewer == 0 {
		return b
	}
	b = binary.AppendUvarint(b, pt.changes.Load())
	b = binary.AppendUvarint(b, pt.lost.Load())
	b = binary.AppendUvarint(b, pt.emptied.Load())
	b = binary.AppendUvarint(b, uint64(pt.deletes.minute))
	for _, n := range pt.deletes.byAge {
		b = binary.AppendUvarint(b, uint64(n))
	}
	b = binary.AppendUvarint(b, uint64(len(list)))
	for i := range list {
		b = list[i].Cursor.append(list[i].append(b))
	}
	if fewer == 0 && len(flushed) == 0 {
		return b
	}
	b = binary.AppendUvarint(b, uint64(fewer))
	for _, db := range slices.Sorted(maps.Keys(flushed)) {
		b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(db)), flushed[db])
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
	if d.More() {
		pt.fewerTombstones.Store(uint32(min(d.Uvarint(), mostDeleted)))
	}
	flushed := map[int]uint64{}
	for d.More() && !d.Bad {
		db := int(d.Uvarint())
		flushed[db] = d.Uvarint()
	}
	if d.Bad {
		return wire.ErrMalformed
	}
	pt.flushed.Store(&flushed)
	pt.setMirrors(list)
	pt.shortLived.note(pt.changes.Load(), 0) // any change in the snapshot may have lost its mark
	return nil
}

// forgetMarks makes the state one without mirrors.
func (pt *partition) forgetMarks() {
	pt.mirrors.Store(nil)
	pt.changes.Store(0)
	pt.lost.Store(0)
	pt.emptied.Store(0)
	pt.flushed.Store(nil)
	pt.fewerTombstones.Store(0)
	pt.shortLived.confirm(math.MaxUint64)
	pt.others.Store(false)
	pt.marked.Store(false)
	pt.deletes = deletedMarks{}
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
	pt.startMarking()
	if n < db.Databases() {
		pt.noteMark(key)
	}
	return nil
}
