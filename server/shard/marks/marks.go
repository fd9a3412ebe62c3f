package marks

import (
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"sync/atomic"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/store"
)

// Mirror is another cluster that gets a copy of the keys with some prefixes.
type Mirror struct {
	Name     string
	Version  uint64 // a new version resends all keys
	Prefixes []string
	Names    bool   // it receives the names of changed keys, but no values
	Cursor   Cursor // of the partition
	Current  bool   // its target understands the Tick and Touched of a mark
}

// Cursor is the progress of a mirror in a partition.
type Cursor struct {
	Order uint64 // changes up to this one are confirmed; 0: all keys are still to be sent
	Time  int64  // ms; when the mirror was last caught up
	Peer  uint64 // the incarnation of the receiving cluster, combined with the version of the colocation rules
}

// LacksWrite reports whether a mark is of a write by cluster self that the cursor has not passed.
func (c Cursor) LacksWrite(m store.Mark, self uint64) bool {
	return m.Order > c.Order && m.Writer == self && (m.Touched == 0 || m.Stamp >= c.Time)
}

// Covers reports whether the mirror gets a copy of a key.
func (m *Mirror) Covers(key []byte) bool {
	return slices.ContainsFunc(m.Prefixes, func(prefix string) bool { return len(key) >= len(prefix) && string(key[:len(prefix)]) == prefix })
}

// State is a partition's replicated mirror state, apart from the marks (store.Mark). The mirrors come from the
// cluster's metadata. They and their cursors change only through wire.KindMirrors entries.
type State struct {
	// OnMark is called for each new mark, with the key's stripe locked.
	OnMark func(db int, key []byte, m store.Mark)
	// OnConflict receives the calls of Conflict, except for writes that the logged cursors have passed.
	OnConflict func(db int, key []byte, was store.Mark)

	node        Node
	table       *command.Table
	keys        *store.Keyspace
	p           int
	listChanges func() // makes the engine list the changed keys

	mirrors atomic.Pointer[[]Mirror]       // by name; nil: there are none
	changes atomic.Uint64                  // order of the last change that was marked
	lost    atomic.Uint64                  // deletions up to this order may have no tombstone
	emptied atomic.Uint64                  // order of the last change that may have emptied any database
	flushed atomic.Pointer[map[int]uint64] // by database, the order of the last change that emptied only that one
	marked  atomic.Bool                    // a key may have a mark; changed under applyMu
	others  atomic.Bool                    // so may one that no mirror of this cluster covers

	deletes        tombstoneCounter // under applyMu
	tombstoneLimit atomic.Uint32    // of deletes; see encodeLimit

	shortLived shortLivedMarks

	holds     atomic.Bool // marks are held until they are confirmed; see held.go
	held      heldMarks
	forgotten atomic.Pointer[Forgotten] // nil: there are none
}

// Conflict implements store.MarkKeeper.
func (st *State) Conflict(db int, key []byte, was store.Mark) {
	lacks := func(m Mirror) bool { return m.Cursor.LacksWrite(was, st.node.ClusterNumber()) }
	if was.Stamp == 0 || slices.ContainsFunc(st.mirrorList(), lacks) {
		st.OnConflict(db, key, was)
	}
}

// Node provides the facts about the cluster that marks depend on. host.Host implements it.
type Node interface {
	ClusterNumber() uint64
	Epoch(p int) uint64
	Colocation() *meta.Colocation
}

// NewStates returns the states of an engine's partitions.
func NewStates(e *engine.Engine, table *command.Table, node Node) []*State {
	keys := e.Keyspace()
	all := make([]*State, keys.Layout().Limit())
	list := func() {
		e.ListChanges(func(key []byte) bool {
			l := keys.Layout().Durable() // a replica may still be applying entries from before the key moved
			if cache := keys.Layout().Cache(); cache.Count() > 0 && all[cache.Of(key)].MayHaveMark(key) {
				return true
			}
			mayMove := l.Rules().Match(key) || node.Colocation().Released != 0
			return all[l.With(nil).Of(key)].MayHaveMark(key) || mayMove && all[l.Last()].MayHaveMark(key)
		})
	}
	keepers := make([]store.MarkKeeper, len(all))
	for p := range all {
		all[p] = &State{node: node, table: table, keys: keys, p: p, listChanges: list}
		keepers[p] = all[p]
	}
	keys.SetMarkKeepers(keepers)
	return all
}

// mirrorList returns the mirrors, which must not be modified.
func (st *State) mirrorList() []Mirror {
	if list := st.mirrors.Load(); list != nil {
		return *list
	}
	return nil
}

// Active reports whether some key may have a mark.
func (st *State) Active() bool { return st.marked.Load() }

// ExpectMark notes that a command may bring a mark from another cluster.
func (st *State) ExpectMark(cmd *command.Command, args [][]byte) {
	if cmd.Is(command.Marks) {
		cmd.EachChanged(args, st.NoteMark)
	}
}

// NoteMark notes that a key may have a mark.
func (st *State) NoteMark(key []byte) {
	st.StartMarking()
	if !st.mirrored(key) {
		st.others.Store(true)
	}
}

// StartMarking notes that some key of the partition may have a mark.
func (st *State) StartMarking() {
	if !st.marked.Swap(true) {
		st.listChanges()
	}
}

// mirrored reports whether any mirror covers a key.
func (st *State) mirrored(key []byte) bool {
	return slices.ContainsFunc(st.mirrorList(), func(m Mirror) bool { return m.Covers(key) })
}

// mirroredAs reports whether a mirror of one mode covers a key; see Mirror.Names.
func (st *State) mirroredAs(key []byte, names bool) bool {
	return slices.ContainsFunc(st.mirrorList(), func(m Mirror) bool { return m.Names == names && m.Covers(key) })
}

// flushedDatabases returns st.flushed, which must not be modified.
func (st *State) flushedDatabases() map[int]uint64 {
	if flushed := st.flushed.Load(); flushed != nil {
		return *flushed
	}
	return nil
}

// The first byte of a wire.KindMirrors entry selects the update.
const (
	updateMirrors    = 1 // count, (name, version, names, count, prefix*)*; replaces all mirrors
	updateCursor     = 2 // name, order, time, peer
	updateTombstones = 3 // State.tombstoneLimit
	updateSweep      = 4 // see SweepUpdate

	updateHolds   = 5 // sets State.holds
	updateCurrent = 6 // name, Mirror.Current; also sets State.holds
	updateHeal    = 7 // database, key; see HealUpdate
)

// Apply applies the body of a wire.KindMirrors entry.
func (st *State) Apply(db *store.DB, e *wire.Entry, d *pack.Reader) {
	was, confirmed, marker := st.mirrorList(), st.confirmed(), st.marker(db, e, false)
	named := func(name string) int { return slices.IndexFunc(was, func(m Mirror) bool { return m.Name == name }) }
	switch d.Byte() {
	case updateMirrors:
		var now []Mirror
		for range d.Uvarint() {
			m := readMirror(d)
			if d.Bad {
				return
			}
			if i := named(m.Name); i >= 0 {
				m.Current = was[i].Current
				if was[i].Version == m.Version {
					m.Cursor = was[i].Cursor
				}
			}
			now = append(now, m)
		}
		st.setMirrors(now)
	case updateCursor:
		name, c := d.Text(), Cursor{Order: d.Uvarint(), Time: int64(d.Uvarint()), Peer: d.U64()}
		if i := named(name); i >= 0 && !d.Bad {
			was = slices.Clone(was)
			was[i].Cursor = c
			st.changes.Store(max(st.changes.Load(), c.Order)) // tags made the replicas of release 0.6.0 count differently
			st.setMirrors(was)
			st.shortLived.confirm(st.confirmed())
		}
	case updateSweep:
		st.lost.Store(st.changes.Add(1))
		if st.holds.Load() {
			st.forget(nil, st.changes.Load(), e.Now)
		}
	case updateTombstones:
		st.tombstoneLimit.Store(uint32(min(d.Uvarint(), maxTombstonesSingle)))
	case updateHolds:
		st.holds.Store(true)
	case updateCurrent:
		i, current := named(d.Text()), d.Byte() != 0
		if i >= 0 && !d.Bad {
			was = slices.Clone(was)
			was[i].Current = current
			st.setMirrors(was)
			st.holds.Store(true)
		}
	case updateHeal:
		n, key := int(d.Uvarint()), d.Bytes()
		if !d.Bad {
			marker.heal(n, key)
		}
	}

	if st.confirmed() > confirmed {
		marker.release()
	}
}

func (st *State) setMirrors(list []Mirror) {
	was := st.mirrorList()
	if len(list) == 0 {
		st.mirrors.Store(nil)
	} else {
		st.StartMarking()
		st.mirrors.Store(&list)
	}
	for _, m := range was {
		for _, prefix := range m.Prefixes {
			st.NoteMark([]byte(prefix)) // its keys keep their marks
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
	b = pack.AppendUvarints(b, c.Order, uint64(c.Time))
	return binary.LittleEndian.AppendUint64(b, c.Peer)
}

// endOfFlushed is not the number of any database.
const endOfFlushed = math.MaxUint32

// Append encodes the state without the marks. It appends nothing if there has never been a mirror:
//
//	changes | lost | emptied | minute | count of deletes* | how many mirrors, (mirror, cursor)*
//	tombstone limit | (flushed database, order)*
//	endOfFlushed | weight of the held marks | Forgotten | Mirror.Current of each mirror
//
// The third line is present if marks are held. Otherwise the second is omitted if it holds nothing.
func (st *State) Append(b []byte) []byte {
	list := st.mirrorList()
	limit, flushed := st.tombstoneLimit.Load(), st.flushedDatabases()
	if list == nil && st.changes.Load() == 0 && limit == 0 && !st.holds.Load() {
		return b
	}
	b = pack.AppendUvarints(b, st.changes.Load(), st.lost.Load(), st.emptied.Load(), uint64(st.deletes.minute))
	for _, n := range st.deletes.byAge {
		b = binary.AppendUvarint(b, uint64(n))
	}
	b = binary.AppendUvarint(b, uint64(len(list)))
	for i := range list {
		b = list[i].Cursor.append(list[i].append(b))
	}
	if limit == 0 && len(flushed) == 0 && !st.holds.Load() {
		return b
	}
	b = binary.AppendUvarint(b, uint64(limit))
	for _, db := range slices.Sorted(maps.Keys(flushed)) {
		b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(db)), flushed[db])
	}
	if !st.holds.Load() {
		return b
	}

	b = st.forgotten.Load().append(pack.AppendUvarints(b, endOfFlushed, uint64(st.held.weight)))
	for _, m := range list {
		b = pack.AppendFlag(b, m.Current)
	}
	return b
}

// Decode decodes what Append has encoded.
func (st *State) Decode(d *pack.Reader) error {
	st.changes.Store(d.Uvarint())
	st.lost.Store(d.Uvarint())
	st.emptied.Store(d.Uvarint())
	st.deletes = tombstoneCounter{minute: int64(d.Uvarint())}
	for i := range st.deletes.byAge {
		n := uint32(d.Uvarint())
		st.deletes.byAge[i] = n
		st.deletes.present += n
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
		st.tombstoneLimit.Store(uint32(min(d.Uvarint(), maxTombstonesSingle)))
	}
	flushed := map[int]uint64{}
	for d.More() && !d.Bad {
		db := d.Uvarint()
		if db == endOfFlushed {
			st.decodeHeld(d, list)
			break
		}
		flushed[int(db)] = d.Uvarint()
	}
	if d.Bad {
		return wire.ErrMalformed
	}
	st.flushed.Store(&flushed)
	st.setMirrors(list)
	st.shortLived.note(st.changes.Load(), 0) // any change in the snapshot may have lost its mark
	return nil
}

func (st *State) decodeHeld(d *pack.Reader, list []Mirror) {
	st.holds.Store(true)
	weight := uint32(d.Uvarint())
	st.held = heldMarks{weight: weight, incomplete: weight > 0}
	st.forgotten.Store(readForgotten(d))
	for i := range list {
		list[i].Current = d.Byte() != 0
	}
}

// Reset clears the state.
func (st *State) Reset() {
	st.mirrors.Store(nil)
	st.changes.Store(0)
	st.lost.Store(0)
	st.emptied.Store(0)
	st.flushed.Store(nil)
	st.tombstoneLimit.Store(0)
	st.shortLived.confirm(math.MaxUint64)
	st.others.Store(false)
	st.marked.Store(false)
	st.deletes = tombstoneCounter{}
	st.holds.Store(false)
	st.held = heldMarks{}
	st.forgotten.Store(nil)
}
