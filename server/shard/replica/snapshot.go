package replica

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

	"github.com/cachedserver/cached/cluster"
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

// snapshot implements cluster.Snapshot.
type snapshot struct {
	*store.Snapshot
	head    []byte
	ages    store.KeyAges
	outruns *atomic.Int32 // see Replica.outrunSnapshots
}

func (r *Replica) snapshot() (cluster.Snapshot, error) {
	r.applyMu.Lock()
	defer r.applyMu.Unlock()
	sn, err := r.snapshotCommitted(r.snapshotKeys)
	if err != nil {
		return nil, err
	}
	head := append([]byte(snapshotMagic), snapshotVersion, 0, 0, 0, 0)
	head = binary.LittleEndian.AppendUint64(head, uint64(r.Clock.Committed()))
	head = r.exec.replies.append(head)
	versionAt := len(snapshotMagic)
	if settled, rules := r.settled.Load(), r.exec.db.Layout().Rules(); settled != 0 || rules != nil {
		head = append(appendMove(head, settled, rules), snapshotVersion)
		head[versionAt], versionAt = snapshotVersionRules, len(head)-1
	}
	if held := r.exec.replies.held.encode(); held != nil {
		head = append(append(head, held...), snapshotVersion)
		head[versionAt], versionAt = snapshotVersionHeld, len(head)-1
	}
	tx, marks := r.ledger.appendTx(nil), r.Marks.Append(nil)
	switch {
	case len(marks) > 0:
		head = append(pack.AppendBytes(head, tx), marks...)
		head[versionAt] = snapshotVersionMarks
	case len(tx) > 0:
		head = append(head, tx...)
		head[versionAt] = snapshotVersionTx
	}
	binary.LittleEndian.PutUint32(head[4:], uint32(len(head)-8))
	s := &snapshot{Snapshot: sn, head: head, ages: r.host.Keyspace.KeyAges(r.p), outruns: &r.outrunSnapshots}
	restarts := s.outruns.Load()
	sn.PaceEviction(stallTimeout<<min(restarts, maxStallDoublings), restarts >= maxYields)
	return s, nil
}

// snapshotKeys takes a snapshot of the keys and their mirror marks.
func (r *Replica) snapshotKeys() (*store.Snapshot, error) {
	sn, err := r.host.Keyspace.SnapshotOf(r.p)
	if err != nil {
		return nil, err
	}
	sn.WithMarks = true
	return sn, nil
}

// WriteTo writes the snapshot, once.
func (s *snapshot) WriteTo(w io.Writer) (int64, error) {
	w = s.Watch(w)
	n, err := w.Write(s.head)
	if err != nil {
		return int64(n), err
	}
	out := rdb.NewWriter(w, rdb.Options{FlushAt: 4 << 10}) // w is buffered, and yields to clients between writes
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
func (s *snapshot) Urgent() bool { return s.Copies() > urgentCopies }

// Restore replaces a partition's state.
func (r *Replica) Restore(from io.Reader) error {
	if err := r.host.AdoptSeed(); err != nil {
		return err
	}
	r.applyMu.Lock()
	defer r.applyMu.Unlock()
	r.Observers.interrupt(errResynced)
	r.reset()
	in := bufio.NewReaderSize(from, 1<<16)
	var fixed [8]byte
	if _, err := io.ReadFull(in, fixed[:]); err != nil {
		return fmt.Errorf("cannot load the snapshot of partition %d: %w", r.p, err)
	}
	version := fixed[3]
	if string(fixed[:3]) != snapshotMagic || version < snapshotVersion {
		return fmt.Errorf("the snapshot of partition %d has an invalid header", r.p)
	}
	if version > snapshotVersionRules {
		return fmt.Errorf("the snapshot of partition %d has format version %d, but this release supports only versions up to %d; upgrade this node", r.p, version, snapshotVersionRules)
	}
	head := make([]byte, binary.LittleEndian.Uint32(fixed[4:]))
	if _, err := io.ReadFull(in, head); err != nil {
		return fmt.Errorf("cannot load the snapshot of partition %d: %w", r.p, err)
	}
	d := pack.Reader{Rest: head}
	high := int64(d.U64())
	if r.exec.replies.read(&d); version == snapshotVersionRules {
		settled, rules := r.readMove(&d)
		r.exec.db.SetRules(rules)
		r.settled.Store(settled)
		version = d.Byte()
	}
	if version == snapshotVersionHeld {
		r.exec.replies.held.read(&d)
		version = d.Byte()
	}
	if d.Bad {
		return wire.ErrMalformed
	}
	if err := r.readExtensions(&d, version); err != nil {
		return err
	}
	r.Clock.latestEntryTime.Store(high)
	r.host.Keyspace.BeginRestore(r.p, r.reportedKeyAges()) // for a snapshot of an earlier release, which has no ages
	defer r.host.Keyspace.EndRestore(r.p)
	if err := r.exec.load(in); err != nil {
		return fmt.Errorf("cannot load the snapshot of partition %d: %w", r.p, err)
	}
	r.generation.Add(1)
	return nil
}

// readExtensions decodes the transactions and mirrors, if the snapshot's version has them.
func (r *Replica) readExtensions(d *pack.Reader, version uint8) error {
	switch version {
	case snapshotVersionTx:
		return r.readTx(d)
	case snapshotVersionMarks:
		if tx := (pack.Reader{Rest: d.Bytes()}); tx.More() {
			if err := r.readTx(&tx); err != nil {
				return err
			}
		}
		return r.Marks.Decode(d)
	}
	return nil
}

// load reads the keys.
func (ex *executor) load(in io.Reader) error {
	rd, err := rdb.NewReader(in, rdb.Limits{String: int(ex.host.Settings().ForStoredData().MaxString), Carried: true})
	if err != nil {
		return err
	}
	rd.Aside = rdb.Aside{
		Ledger: func(state []byte) error { return ex.host.Keyspace.RestoreLedger(ex.p, state) },
		Hidden: ex.loadHidden,
		Mark:   ex.loadMark,
		Stage:  ex.loadStage,

		KeyAges: func(ages store.KeyAges) { ex.host.Keyspace.BeginRestore(ex.p, ages) },
	}
	s := ex.host.Settings()
	l := rdb.Loader{DB: ex.db, Packing: rdb.Packing{Hash: s.Hash, Set: s.Set, ZSet: s.ZSet, List: s.List, Stream: s.Stream}}
	for n := 0; ; n++ {
		e, err := rd.Next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		if err := ex.checkDatabase(e.DB); err != nil {
			return err
		}
		l.DB.Select(e.DB)
		l.DB.Begin(0, false)
		if err := l.Load(rd, e); err != nil && !errors.Is(err, rdb.ErrEmpty) {
			return err
		}
		if n%1024 == 0 {
			ex.host.Keyspace.Maintain(4) // frees the memory of the previous data
		}
	}
}

// checkDatabase refuses a database that this node does not have.
func (ex *executor) checkDatabase(n int) error {
	if n >= ex.db.Databases() {
		return fmt.Errorf("a key is in database %d, but this node has only %d databases; raise the databases setting", n, ex.db.Databases())
	}
	return nil
}

// loadHidden restores a key that only the read-through commands see.
func (ex *executor) loadHidden(n int, key, payload []byte) error {
	if err := ex.checkDatabase(n); err != nil {
		return err
	}
	ex.db.Select(n)
	ex.db.Begin(0, false)
	ex.db.LockKey(key)
	defer ex.db.Unlock()
	ex.db.RestoreLeased(key, payload)
	return nil
}

// loadStage restores a piece of a stage from a snapshot.
func (ex *executor) loadStage(name, piece []byte, first bool, expireAt int64) error {
	ex.db.Begin(0, false)
	ex.db.LockKey(name)
	defer ex.db.Unlock()
	if !ex.db.Stage(name, piece, first, expireAt) {
		return wire.ErrMalformed
	}
	return nil
}

// loadMark restores a mirror mark.
func (ex *executor) loadMark(n int, key []byte, m store.Mark, expireAt int64) error {
	db := ex.db
	if n > db.Databases() { // one extra database holds the marks of tags
		return ex.checkDatabase(n)
	}
	db.Select(n)
	db.Begin(0, false)
	db.LockKey(key)
	defer db.Unlock()
	db.SetMark(key, m, expireAt)
	ex.marks.StartMarking()
	if n < db.Databases() {
		ex.marks.NoteMark(key)
	}
	return nil
}

// appendTx encodes the replicated state. It appends nothing if there is none.
//
//	count, (partition, transaction)* | (length, prepare entry), empty if none is prepared
func (ledger *txLedger) appendTx(b []byte) []byte {
	ledger.txMu.Lock()
	defer ledger.txMu.Unlock()
	if len(ledger.committed) == 0 && ledger.prepared.Load() == nil {
		return b
	}
	b = binary.AppendUvarint(b, uint64(len(ledger.committed)))
	for _, p := range slices.Sorted(maps.Keys(ledger.committed)) {
		b = ledger.committed[p].Append(binary.AppendUvarint(b, uint64(p)))
	}
	if x := ledger.prepared.Load(); x != nil {
		return pack.AppendBytes(b, x.entry)
	}
	return pack.AppendBytes(b, []byte(nil))
}

// readTx decodes what appendTx has encoded.
func (r *Replica) readTx(d *pack.Reader) error {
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
		r.keepPrepared(&e, nil)
	}
	r.ledger.txMu.Lock()
	defer r.ledger.txMu.Unlock()
	r.ledger.committed = committed
	return nil
}
