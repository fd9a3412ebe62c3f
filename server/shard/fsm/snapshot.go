package fsm

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/rdb"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/store"
)

// A partition's snapshot:
//
//	"CPS" version u8 | length u32 | highest Now u64 | replies | transactions | marks | an RDB file of the keys
//
// length covers the fields before the RDB file. Version 2 omits transactions and marks, version 3 omits marks, and
// version 4 prefixes the transactions with their length. The lowest sufficient version is written. The file has no
// checksum, because package group checksums its frames and CRC64 would take a third of a resync.
//
// Version 5 follows the replies with the held replies, and with the version u8 that describes the remaining fields.
// Version 6 follows the replies with the settled attempt and the colocation rules, and with such a version too.

const (
	snapshotMagic        = "CPS"
	snapshotVersion      = 2
	snapshotVersionTx    = 3
	snapshotVersionMarks = 4
	snapshotVersionHeld  = 5
	snapshotVersionRules = 6
)

const (
	// A snapshot that delays the writes of a full node must start again if it stalls for stallTimeout.
	stallTimeout = time.Second
	// maxStallDoublings is how often consecutive restarts double the timeout, so that a slow replica can catch up.
	maxStallDoublings = 2
	// maxYields is how many consecutive restarts protected writes may cause on a node that cannot spill a snapshot's
	// copies. Without a limit, a replica might never resync, and the WAL would fill the disk.
	maxYields = 8
)

// Snapshot is the state of a machine at one position of its log. It implements cluster.Snapshot.
type Snapshot struct {
	*store.Snapshot
	head    []byte
	ages    store.KeyAges
	outruns *atomic.Int32 // see Machine.outrunSnapshots
}

// Snapshot returns the state, which can be read while the machine changes. No speculation may be open.
func (m *Machine) Snapshot() (*Snapshot, error) {
	sn, err := m.snapshotKeys()
	if err != nil {
		return nil, err
	}
	head := append([]byte(snapshotMagic), snapshotVersion, 0, 0, 0, 0)
	head = binary.LittleEndian.AppendUint64(head, uint64(m.Time()))
	head = m.replies.append(head)
	versionAt := len(snapshotMagic)
	if settled, rules := m.settled.Load(), m.db.Layout().Rules(); settled != 0 || rules != nil {
		head = append(AppendMove(head, settled, rules), snapshotVersion)
		head[versionAt], versionAt = snapshotVersionRules, len(head)-1
	}
	if held := m.replies.held.encode(); held != nil {
		head = append(append(head, held...), snapshotVersion)
		head[versionAt], versionAt = snapshotVersionHeld, len(head)-1
	}
	tx, marks := m.appendTx(nil), m.marks.Append(nil)
	switch {
	case len(marks) > 0:
		head = append(pack.AppendBytes(head, tx), marks...)
		head[versionAt] = snapshotVersionMarks
	case len(tx) > 0:
		head = append(head, tx...)
		head[versionAt] = snapshotVersionTx
	}
	binary.LittleEndian.PutUint32(head[4:], uint32(len(head)-8))
	s := &Snapshot{Snapshot: sn, head: head, ages: m.keys.KeyAges(m.p), outruns: &m.outrunSnapshots}
	restarts := s.outruns.Load()
	sn.PaceEviction(stallTimeout<<min(restarts, maxStallDoublings), restarts >= maxYields)
	return s, nil
}

// snapshotKeys takes a snapshot of the keys and their mirror marks.
func (m *Machine) snapshotKeys() (*store.Snapshot, error) {
	sn, err := m.keys.SnapshotOf(m.p)
	if err != nil {
		return nil, err
	}
	sn.WithMarks = true
	return sn, nil
}

// WriteTo writes the snapshot, once.
func (s *Snapshot) WriteTo(w io.Writer) (int64, error) {
	w = s.Watch(w)
	n, err := w.Write(s.head)
	if err != nil {
		return int64(n), err
	}
	out := rdb.NewWriter(w, rdb.Options{FlushAt: 4 << 10, Created: true}) // w is buffered, and yields to clients between writes
	out.KeyAges(s.ages)
	s.EachLedger(out.Ledger)
	_, err = writeSomeKeys(out, s.Snapshot, math.MaxInt64)
	if err == nil {
		s.outruns.Store(0)
	} else if s.Err() != nil {
		s.outruns.Add(1)
	}
	return int64(n) + out.Bytes(), err
}

// writeSomeKeys writes a snapshot's next keys, about limit bytes of them, and ends the RDB file.
func writeSomeKeys(out *rdb.Writer, sn *store.Snapshot, limit int64) (more bool, err error) {
	for out.Bytes() < limit {
		r, err := sn.Next()
		if err != nil {
			return false, err
		}
		if r == nil {
			return false, out.Close()
		}
		if sn.IsStage(r) {
			out.Stage(r)
			err = out.Err()
		} else if n, isMark := sn.MarkedDatabase(r.DB); isMark {
			out.Mark(n, r)
			err = out.Err()
		} else {
			err = out.Record(r)
		}
		if err != nil {
			return false, err
		}
	}
	return true, out.Close()
}

// urgentCopies is the size of a snapshot's copies of overwritten and evicted values above which
// it no longer yields to clients. On a full node, these copies cause further evictions.
const urgentCopies = 1 << 20

// Urgent reports whether the snapshot must be written at full speed.
func (s *Snapshot) Urgent() bool { return s.Copies() > urgentCopies }

// Restore loads a snapshot into a machine that is new or has been reset. ages is an estimate for a snapshot of an earlier
// release, which has none.
func (m *Machine) Restore(from io.Reader, ages store.KeyAges) error {
	in := bufio.NewReaderSize(from, 1<<16)
	var fixed [8]byte
	if _, err := io.ReadFull(in, fixed[:]); err != nil {
		return fmt.Errorf("cannot load the snapshot of partition %d: %w", m.p, err)
	}
	version := fixed[3]
	if string(fixed[:3]) != snapshotMagic || version < snapshotVersion {
		return fmt.Errorf("the snapshot of partition %d has an invalid header", m.p)
	}
	if version > snapshotVersionRules {
		return fmt.Errorf("the snapshot of partition %d has format version %d, but this release supports only versions up to %d; upgrade this node", m.p, version, snapshotVersionRules)
	}
	head := make([]byte, binary.LittleEndian.Uint32(fixed[4:]))
	if _, err := io.ReadFull(in, head); err != nil {
		return fmt.Errorf("cannot load the snapshot of partition %d: %w", m.p, err)
	}
	d := pack.Reader{Rest: head}
	high := int64(d.U64())
	if m.replies.read(&d); version == snapshotVersionRules {
		settled, rules := m.readMove(&d)
		m.db.SetRules(rules)
		m.settled.Store(settled)
		version = d.Byte()
	}
	if version == snapshotVersionHeld {
		m.replies.held.read(&d)
		version = d.Byte()
	}
	if d.Bad {
		return wire.ErrMalformed
	}
	if err := m.readExtensions(&d, version); err != nil {
		return err
	}
	m.time.Store(high)
	m.keys.BeginRestore(m.p, ages)
	defer m.keys.EndRestore(m.p)
	if err := m.load(in); err != nil {
		return fmt.Errorf("cannot load the snapshot of partition %d: %w", m.p, err)
	}
	return nil
}

// readExtensions decodes the transactions and mirrors, if the snapshot's version has them.
func (m *Machine) readExtensions(d *pack.Reader, version uint8) error {
	switch version {
	case snapshotVersionTx:
		return m.readTx(d)
	case snapshotVersionMarks:
		if tx := (pack.Reader{Rest: d.Bytes()}); tx.More() {
			if err := m.readTx(&tx); err != nil {
				return err
			}
		}
		return m.marks.Decode(d)
	}
	return nil
}

// load reads the keys.
func (m *Machine) load(in io.Reader) error {
	rd, err := rdb.NewReader(in, rdb.Limits{String: int(m.node.Settings().ForStoredData().MaxString), Carried: true})
	if err != nil {
		return err
	}
	rd.Aside = rdb.Aside{
		Ledger: func(state []byte) error { return m.keys.RestoreLedger(m.p, state) },
		Hidden: m.loadHidden,
		Mark:   m.loadMark,
		Stage:  m.loadStage,

		KeyAges: func(ages store.KeyAges) { m.keys.BeginRestore(m.p, ages) },
	}
	s := m.node.Settings()
	l := rdb.Loader{DB: m.db, Packing: rdb.Packing{Hash: s.Hash, Set: s.Set, ZSet: s.ZSet, List: s.List, Stream: s.Stream}}
	for n := 0; ; n++ {
		e, err := rd.Next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		if err := m.checkDatabase(e.DB); err != nil {
			return err
		}
		l.DB.Select(e.DB)
		l.DB.Begin(0, false)
		l.DB.SetCreated(uint32(max(e.Idle, 0)))
		err = l.Load(rd, e)
		l.DB.SetCreated(0)
		if err != nil && !errors.Is(err, rdb.ErrEmpty) {
			return err
		}
		if n%1024 == 0 {
			m.keys.Maintain(4) // frees the memory of the previous data
		}
	}
}

// checkDatabase refuses a database that this node does not have.
func (m *Machine) checkDatabase(n int) error {
	if n >= m.db.Databases() {
		return fmt.Errorf("a key is in database %d, but this node has only %d databases; raise the databases setting", n, m.db.Databases())
	}
	return nil
}

// loadHidden restores a key that only the read-through commands see.
func (m *Machine) loadHidden(n int, key, payload []byte) error {
	if err := m.checkDatabase(n); err != nil {
		return err
	}
	m.db.Select(n)
	m.db.Begin(0, false)
	m.db.LockKey(key)
	defer m.db.Unlock()
	m.db.RestoreLeased(key, payload)
	return nil
}

// loadStage restores a piece of a stage from a snapshot.
func (m *Machine) loadStage(name, piece []byte, first bool, expireAt int64) error {
	m.db.Begin(0, false)
	m.db.LockKey(name)
	defer m.db.Unlock()
	if !m.db.Stage(name, piece, first, expireAt) {
		return wire.ErrMalformed
	}
	return nil
}

// loadMark restores a mirror mark.
func (m *Machine) loadMark(n int, key []byte, mark store.Mark, expireAt int64) error {
	db := m.db
	if n > db.Databases() { // one extra database holds the marks of tags
		return m.checkDatabase(n)
	}
	db.Select(n)
	db.Begin(0, false)
	db.LockKey(key)
	defer db.Unlock()
	db.SetMark(key, mark, expireAt)
	m.marks.StartMarking()
	if n < db.Databases() {
		m.marks.NoteMark(key)
	}
	return nil
}

// appendTx encodes the state of cross-partition transactions. It appends nothing if there is none.
//
//	count, (partition, transaction)* | (length, prepare entry), empty if none is prepared
func (m *Machine) appendTx(b []byte) []byte {
	if len(m.decided) == 0 && m.prepared == nil {
		return b
	}
	b = binary.AppendUvarint(b, uint64(len(m.decided)))
	for _, p := range slices.Sorted(maps.Keys(m.decided)) {
		b = m.decided[p].Append(binary.AppendUvarint(b, uint64(p)))
	}
	return pack.AppendBytes(b, m.prepared)
}

// readTx decodes what appendTx has encoded.
func (m *Machine) readTx(d *pack.Reader) error {
	committed := map[int]wire.TxID{}
	for range d.Uvarint() {
		p := int(d.Uvarint())
		if committed[p] = wire.ReadTxID(d); d.Bad {
			return wire.ErrMalformed
		}
	}
	if raw := d.Bytes(); len(raw) > 0 {
		e, err := wire.ReadEntry(slices.Clone(raw))
		if err != nil && !errors.Is(err, wire.ErrMalformed) {
			return fmt.Errorf("%w: %w", wire.ErrMalformed, err)
		}
		if err != nil || e.Kind != wire.KindPrepare {
			return wire.ErrMalformed
		}
		m.prepared = e.Raw
	}
	m.decidedMu.Lock()
	defer m.decidedMu.Unlock()
	m.decided = committed
	return nil
}
