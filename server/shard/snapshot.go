package shard

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/rdb"
	"github.com/cachedserver/cached/server/store"

	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/shard/wire"
)

// A partition's snapshot:
//
//	"CPS" version u8 | length u32 | highest Now u64 | replies | transactions | marks | an RDB file of the keys
//
// where length is that of what stands before the file. Version 2 has nothing of transactions over several
// partitions (appendTx) and of mirrors (appendMarks), version 3 nothing of mirrors: they are written where there is
// nothing. In version 4 a length stands before the transactions. It is carried in frames that have a
// sum (package group), so the file has none of its own: CRC64 was a third of a fill.

const (
	snapshotVersion      = 2
	snapshotVersionTx    = 3
	snapshotVersionMarks = 4
)

var snapshotMagic = [4]byte{'C', 'P', 'S', snapshotVersion}

type snapshot struct {
	head []byte
	ages store.KeyAges
	sn   *store.Snapshot
}

// Snapshot marks a partition's state. It is read while others change it.
//
// What was speculated is rolled back for it, and done again when its entry comes: the replica
// that is to be filled may be the one that the entry needs for its majority.
func (l *Log) Snapshot(p int) (cluster.Snapshot, error) {
	pt := l.parts[p]
	s, err := pt.snapshot()
	pt.advanceLater() // somebody may have found applyMu held
	if err != nil {
		if !errors.Is(err, store.ErrBusy) {
			pt.breakDown(err)
		}
		return nil, err
	}
	return s, nil
}

func (pt *partition) snapshot() (*snapshot, error) {
	pt.applyMu.Lock()
	defer pt.applyMu.Unlock()
	sn, err := pt.markCommitted(pt.mark)
	if err != nil {
		return nil, err
	}
	head := append([]byte(nil), snapshotMagic[:]...)
	head = append(head, 0, 0, 0, 0)
	head = binary.LittleEndian.AppendUint64(head, uint64(pt.latestEntryTime.Load()))
	head = pt.replies.append(head)
	tx, marks := pt.appendTx(nil), pt.appendMarks(nil)
	switch {
	case len(marks) > 0:
		head = append(pack.AppendBytes(head, tx), marks...)
		head[3] = snapshotVersionMarks
	case len(tx) > 0:
		head = append(head, tx...)
		head[3] = snapshotVersionTx
	}
	binary.LittleEndian.PutUint32(head[4:], uint32(len(head)-8))
	return &snapshot{head, pt.log.host.Keyspace.KeyAges(pt.p), sn}, nil
}

// markCommitted marks what is committed of the partition's keys: what was speculated is rolled
// back before. Called with applyMu held.
func (pt *partition) markCommitted(mark func() (*store.Snapshot, error)) (*store.Snapshot, error) {
	if s := pt.speculated.Load(); s != nil {
		if err := pt.rollBackTo(s); err != nil {
			return nil, err
		}
		pt.hideUnapplied()
		pt.openGate(ranAhead)
	}
	return mark()
}

// mark marks the partition's state, marks of mirrored keys included.
func (pt *partition) mark() (*store.Snapshot, error) {
	sn, err := pt.log.host.Keyspace.SnapshotOf(pt.p)
	if err != nil {
		return nil, err
	}
	sn.WithMarks = true
	return sn, nil
}

// WriteTo writes the snapshot, once.
func (s *snapshot) WriteTo(w io.Writer) (int64, error) {
	n, err := w.Write(s.head)
	if err != nil {
		return int64(n), err
	}
	out := rdb.NewWriter(w, rdb.Options{FlushAt: 4 << 10}) // w is buffered, and yields to clients between writes
	out.KeyAges(s.ages)
	err = writeKeys(out, s.sn)
	return int64(n) + out.Bytes(), err
}

// writeKeys writes the RDB file of a snapshot.
func writeKeys(out *rdb.Writer, sn *store.Snapshot) error {
	sn.EachLedger(out.Ledger)
	_, err := writeSomeKeys(out, sn, math.MaxInt64)
	return err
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
		} else if n, marks := sn.MarkedDatabase(r.DB); marks {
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
func (s *snapshot) Urgent() bool { return s.sn.Copies() > urgentCopies }

// Progress returns the share of the keys that have been written.
func (s *snapshot) Progress() float64 { return s.sn.Progress() }

// ForResync records that the snapshot is sent to a replica.
func (s *snapshot) ForResync() { s.sn.ForResync() }

// Close ends the snapshot.
func (s *snapshot) Close() { s.sn.Close() }

// Restore replaces a partition's state.
func (l *Log) Restore(p int, r io.Reader) error {
	if err := l.host.AdoptSeed(); err != nil {
		return err
	}
	pt := l.parts[p]
	pt.applyMu.Lock()
	defer pt.applyMu.Unlock()
	pt.Observers.interrupt(errResynced)
	pt.follower.setIncomplete()
	pt.dropSpeculation(pt.speculated.Load())
	l.host.Keyspace.Clear(p)
	pt.reset()
	in := bufio.NewReaderSize(r, 1<<16)
	var fixed [8]byte
	if _, err := io.ReadFull(in, fixed[:]); err != nil {
		return fmt.Errorf("cannot load the snapshot of partition %d: %w", p, err)
	}
	version := fixed[3]
	if fixed[3] = snapshotVersion; [4]byte(fixed[:4]) != snapshotMagic || version < snapshotVersion {
		return fmt.Errorf("the snapshot of partition %d has an invalid header", p)
	}
	if version > snapshotVersionMarks {
		return fmt.Errorf("the snapshot of partition %d has format version %d, but this release supports only versions up to %d; upgrade this node", p, version, snapshotVersionMarks)
	}
	head := make([]byte, binary.LittleEndian.Uint32(fixed[4:]))
	if _, err := io.ReadFull(in, head); err != nil {
		return fmt.Errorf("cannot load the snapshot of partition %d: %w", p, err)
	}
	d := pack.Reader{Rest: head}
	high := int64(d.U64())
	pt.replies.read(&d)
	if d.Bad {
		return wire.ErrMalformed
	}
	if err := pt.readAsides(&d, version); err != nil {
		return err
	}
	pt.latestEntryTime.Store(high)
	l.host.Keyspace.BeginRestore(p, l.reportedKeyAges(p)) // for a snapshot of an earlier release, which has no ages
	defer l.host.Keyspace.EndRestore(p)
	if err := pt.load(in); err != nil {
		return fmt.Errorf("cannot load the snapshot of partition %d: %w", p, err)
	}
	pt.follower.setComplete()
	return nil
}

// readAsides reads what a snapshot of a version has of transactions and mirrors.
func (pt *partition) readAsides(d *pack.Reader, version uint8) error {
	switch version {
	case snapshotVersionTx:
		return pt.readTx(d)
	case snapshotVersionMarks:
		if tx := (pack.Reader{Rest: d.Bytes()}); tx.More() {
			if err := pt.readTx(&tx); err != nil {
				return err
			}
		}
		return pt.readMarks(d)
	}
	return nil
}

// load reads the keys.
func (pt *partition) load(in io.Reader) error {
	rd, err := rdb.NewReader(in, rdb.Limits{String: int(pt.log.host.Settings().ForStoredData().MaxString), Carried: true})
	if err != nil {
		return err
	}
	rd.Aside = rdb.Aside{
		Ledger: func(state []byte) error { return pt.log.host.Keyspace.RestoreLedger(pt.p, state) },
		Hidden: pt.loadHidden,
		Mark:   pt.loadMark,
		Stage:  pt.loadStage,

		KeyAges: func(ages store.KeyAges) { pt.log.host.Keyspace.BeginRestore(pt.p, ages) },
	}
	s := pt.log.host.Settings()
	l := rdb.Loader{DB: pt.db, Packing: rdb.Packing{Hash: s.Hash, Set: s.Set, ZSet: s.ZSet, List: s.List, Stream: s.Stream}}
	for n := 0; ; n++ {
		e, err := rd.Next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		if err := pt.hasDatabase(e.DB); err != nil {
			return err
		}
		l.DB.Select(e.DB)
		l.DB.Begin(0, false)
		if err := l.Load(rd, e); err != nil && !errors.Is(err, rdb.ErrEmpty) {
			return err
		}
		if n%1024 == 0 {
			pt.log.host.Keyspace.Maintain(4) // what was there before goes back to the system meanwhile
		}
	}
}

// hasDatabase refuses a database that this node does not have.
func (pt *partition) hasDatabase(n int) error {
	if n >= pt.db.Databases() {
		return fmt.Errorf("a key is in database %d, but this node has only %d databases; raise the databases setting", n, pt.db.Databases())
	}
	return nil
}

// loadHidden takes a key that only the read-through family sees.
func (pt *partition) loadHidden(n int, key, payload []byte) error {
	db := pt.db
	if err := pt.hasDatabase(n); err != nil {
		return err
	}
	db.Select(n)
	db.Begin(0, false)
	db.LockKey(key)
	defer db.Unlock()
	db.RestoreLeased(key, payload)
	return nil
}

// loadStage restores a piece of a stage from a snapshot.
func (pt *partition) loadStage(name, piece []byte, first bool, expireAt int64) error {
	pt.db.Begin(0, false)
	pt.db.LockKey(name)
	defer pt.db.Unlock()
	if !pt.db.Stage(name, piece, first, expireAt) {
		return wire.ErrMalformed
	}
	return nil
}
