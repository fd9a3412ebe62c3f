package fsm

import (
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/shard/marks"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/store"
)

// Cluster provides the facts about the cluster that entries depend on. host.Host implements it.
type Cluster interface {
	marks.Node
	Origin() uint64
	Stamp(partition uint64) uint64
}

// Node holds the resources that the machines of one node share.
type Node struct {
	Engine   *engine.Engine
	Table    *command.Table
	Settings func() *command.Settings
	Slow     SlowLog
	Cluster  Cluster

	reloading sync.Mutex // held by reload
}

// Machine is the replicated state of one partition. The package comment says which methods may run concurrently.
type Machine struct {
	node      *Node
	keys      *store.Keyspace
	p         int
	observers *Observers
	onShift   func(ms int64)

	// Besides the keys, a snapshot holds these fields.
	time      atomic.Int64 // highest time of a committed entry
	replies   replyCache
	marks     *marks.State
	settled   atomic.Uint64     // the last attempt of a move whose outcome is applied
	prepared  []byte            // the prepare entry of the unfinished transaction, or nil
	decidedMu sync.Mutex        // held to change decided, and by HasDecided
	decided   map[int]wire.TxID // the last transaction that this home committed with each partition

	speculating      bool          // a Speculation is open
	compared         uint64        // number of the last checkpoint of this data
	lastEntryVersion atomic.Uint32 // 0 before the first entry
	outrunSnapshots  atomic.Int32  // consecutive snapshots that have failed with store.ErrOutrun

	db       *store.DB
	call     engine.Call
	out      protocol.Writer
	prefetch keyPrefetch
	unread   bool // nobody waits for the answers of the current entry

	// entrySettings is nodeSettings with the limits of the current entry.
	limits        wire.Limits
	nodeSettings  *command.Settings
	entrySettings command.Settings

	// These are scratch space.
	args                 [][]byte
	answer, atomicAnswer []byte
	decoded              wire.Batch
	atomic               engine.Batch
	logged               wire.Answers
	spareEntries         []aheadEntry
}

// NewMachine returns the machine of partition p. A retime entry calls onShift while all keys are locked.
func NewMachine(n *Node, p int, mirrored *marks.State, onShift func(ms int64)) *Machine {
	keys := n.Engine.Keyspace()
	m := &Machine{node: n, keys: keys, p: p, marks: mirrored, onShift: onShift, db: keys.View()}
	m.observers = &Observers{p: p, charge: keys.Account(reserve.Feeds)}
	m.db.RestrictTo(p)
	m.call.DB, m.call.Out = m.db, &m.out
	return m
}

// Reply receives the answer of one batch in a wire.KindBatches entry.
type Reply struct {
	Client uint64 // on the batch's node of origin; 0 if unknown
	Answer []byte // its buffer is reused or released
}

// Apply executes a committed entry that is not void. replies has an element per batch, or is nil if nobody waits for
// the answers. The machine keeps e.Raw of a prepare entry. No speculation may be open, except that of the prepared
// transaction that e commits.
func (m *Machine) Apply(e *wire.Entry, replies []Reply) {
	defer m.releaseEntry()
	d := pack.Reader{Rest: e.Body}
	switch e.Kind {
	case wire.KindBatches:
		m.applyBatches(e, replies)
	case wire.KindEffects, wire.KindDecide:
		d = m.commitEffects(e)
	case wire.KindPrepare:
		m.prepared = e.Raw
	case wire.KindFinish:
		m.finish(e)
	case wire.KindMirrors:
		m.marks.Apply(m.db, e, &d)
	case wire.KindRetime:
		m.retime(e, &d)
	case wire.KindImport, wire.KindSettle:
		m.applyMove(e, &d)
	case wire.KindGuards:
		m.importGuards(e, &d)
	case wire.KindDigest:
		m.checkpoint(e, &d)
	}
	if d.Bad {
		panic(fmt.Errorf("internal error: partition %d: %w", m.p, wire.ErrMalformed))
	}
}

// Advance moves the time and the log position past a committed entry. It is the last step for every entry, whether
// that was applied, adopted or void.
func (m *Machine) Advance(e *wire.Entry) {
	m.time.Store(max(m.Time(), e.Now))
	m.node.Engine.Applied(m.p, e.Index)
}

// commitEffects records the answers and marks of an entry with effects, and replays the effects unless the open
// speculation has them. It returns the reader, which is bad if the entry is malformed.
func (m *Machine) commitEffects(e *wire.Entry) pack.Reader {
	if e.Kind == wire.KindDecide {
		m.noteDecided(e)
	}
	d := e.Answers()
	m.remember(e, &d)
	effects := d
	if !m.speculating {
		m.begin(e)
		m.replayEffects(e, &d)
	}
	if !d.Bad {
		m.marks.MarkEffects(m.db, e, effects)
	}
	return d
}

// noteDecided records the transaction that a decide entry commits, because the prepared partitions may ask for its outcome.
func (m *Machine) noteDecided(e *wire.Entry) {
	id, _, d := e.Tx()
	m.decidedMu.Lock()
	defer m.decidedMu.Unlock()
	if m.decided == nil {
		m.decided = map[int]wire.TxID{}
	}
	for range d.Uvarint() {
		if p := int(d.Uvarint()); !d.Bad && m.keys.Layout().Beside(m.p).Has(p) {
			m.decided[p] = id
		}
	}
}

// finish applies or discards the effects of the prepared transaction, if e is its finish entry.
func (m *Machine) finish(e *wire.Entry) {
	if m.prepared == nil {
		return
	}
	prepare := wire.MustReadEntry(m.prepared)
	want, _, _ := prepare.Tx()
	if id, _, d := e.Tx(); id == want {
		switch d.Byte() {
		case wire.OutcomeCommitted:
			m.commitEffects(&prepare)
		case wire.OutcomeLost:
			m.evictKeysOf(&prepare, e)
		}
		m.prepared = nil
	}
}

// CommitPrepared applies the effects of the prepared transaction, which has committed, before its finish entry. It removes
// them from the prepare entry, so neither the finish entry nor a snapshot repeats them.
func (m *Machine) CommitPrepared() {
	e := wire.MustReadEntry(m.prepared)
	m.commitEffects(&e)
	head := e.Raw[:len(e.Raw)-len(e.Answers().Rest)]
	m.prepared = binary.AppendUvarint(slices.Clone(head), 0) // no answers and no effects
}

// retime sets the time and shifts all deadlines, so keys keep their remaining TTLs and expired keys stay expired.
func (m *Machine) retime(e *wire.Entry, d *pack.Reader) {
	shift, n := binary.Varint(d.Rest)
	if n <= 0 {
		d.Fail()
		return
	}
	m.begin(e)
	m.db.LockAll()
	m.db.ShiftDeadlines(shift)
	m.onShift(shift)
	m.db.Unlock()
	m.time.Store(e.Now)
}

// importGuards applies a wire.KindGuards entry. If it was logged in a later term, writes may lie between the export
// and the entry. If this node has other colocation rules, it does not record all changes.
func (m *Machine) importGuards(e *wire.Entry, d *pack.Reader) {
	if term, stamp := d.Uvarint(), d.Uvarint(); term == e.Term && stamp == m.node.Cluster.Stamp(0) && e.Proposer != m.node.Cluster.Origin() {
		m.node.Engine.ImportGuards(m.p, d)
	}
}

// Reset deletes the keys and all other state. No speculation may be open.
func (m *Machine) Reset() {
	m.node.Engine.DropGuards(m.p)
	m.keys.Clear(m.p)
	m.settled.Store(0)
	m.db.SetRules(nil)
	m.replies.clear()
	m.time.Store(0)
	m.marks.Reset()
	m.decidedMu.Lock()
	defer m.decidedMu.Unlock()
	m.compared, m.prepared, m.decided = 0, nil, nil
}

// Split gives all machines of one kind the state of the first, while change divides its keys among them. Their reply
// caches start empty, because no request can be retried across a split.
func Split(all []*Machine, change func()) {
	parent, states := all[0], make([]*marks.State, len(all))
	for i, m := range all {
		states[i], m.compared = m.marks, 0
		m.replies.clear()
		m.lastEntryVersion.Store(parent.lastEntryVersion.Load())
		m.settled.Store(parent.Settled())
		m.time.Store(parent.Time())
	}
	marks.Split(states)
	change()
	parent.node.Engine.SplitGuards(parent.keys.Layout().KindOf(parent.p))
	for _, m := range all {
		m.db.RestrictTo(m.p)
	}
}

// Time returns the highest time of a committed entry, in ms.
func (m *Machine) Time() int64 { return m.time.Load() }

// EntryVersion returns the version of the last entry or draft, or 0 before the first.
func (m *Machine) EntryVersion() uint32 { return m.lastEntryVersion.Load() }

// Settled returns the last attempt of a move whose outcome is applied.
func (m *Machine) Settled() uint64 { return m.settled.Load() }

// Observers returns the observers of the machine's committed changes.
func (m *Machine) Observers() *Observers { return m.observers }

// Prepared returns the prepare entry of the unfinished transaction, or nil. The caller must not change it.
func (m *Machine) Prepared() []byte { return m.prepared }

// Compared returns the number of the last checkpoint, or 0 if the data has been replaced since.
func (m *Machine) Compared() uint64 { return m.compared }

// HasDecided reports whether id is the last transaction that this home has committed with partition p.
func (m *Machine) HasDecided(id wire.TxID, p int) bool {
	m.decidedMu.Lock()
	defer m.decidedMu.Unlock()
	return m.decided[p] == id
}
