package store

import (
	"encoding/binary"
	"errors"
	"os"
	"sync/atomic"

	"github.com/cachedserver/cached/internal/spool"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/value"
)

// Evicting a key that a snapshot has not read only turns the key into a copy. If a protected write needs that memory,
// the snapshot spills its copies to a temporary file, and reads them back after its walk. From then on it spills
// further copies as they appear, so that eviction does not pause for it again.

const (
	spillBlock = 256 << 10 // the records that are read back at a time
	spillStep  = 512 << 10 // the new copies that start another pass
)

var errSpillLimit = errors.New("the temporary files of snapshots have reached their limit")

// spills is the state that the snapshots of a keyspace share.
type spills struct {
	running atomic.Bool  // a pass is running
	nextAt  atomic.Int64 // the SnapshotCopies that start the next pass
	bytes   atomic.Int64 // in all files
}

// spillFile holds the spilled records of one snapshot. Snapshot.mu guards it, except for used.
type spillFile struct {
	used   atomic.Bool
	file   *os.File
	size   int64
	blocks []spool.Block // not yet read back
}

// YieldToProtectedWrites frees the memory that snapshots keep from a protected write. It does not block. Call it
// again while the write waits.
func (ks *Keyspace) YieldToProtectedWrites() { ks.startSpill(true) }

// keepSpilling starts a pass if the snapshot has spilled before, and new copies have accumulated.
func (sn *Snapshot) keepSpilling() {
	if sn.watch != nil && sn.watch.spill.used.Load() && sn.ks.SnapshotCopies() > sn.ks.snapshots.spills.nextAt.Load() {
		sn.ks.startSpill(false)
	}
}

// startSpill spills copies in the background. An urgent pass includes the snapshots that have not spilled before,
// and aborts those whose remaining copies still delay writes.
func (ks *Keyspace) startSpill(urgent bool) {
	all := &ks.snapshots.spills
	if !all.running.CompareAndSwap(false, true) {
		return
	}

	go func() {
		defer all.running.Store(false)

		var holders []*Snapshot
		var held int64
		buffer := make([]byte, 32<<10)
		for _, sn := range ks.OpenSnapshots() {
			if !urgent && !sn.watch.spill.used.Load() {
				continue
			}
			if left := sn.spill(buffer); left > 0 && (!sn.watch.essential.Load() || sn.ofCache()) {
				holders, held = append(holders, sn), held+left
			}
		}
		all.nextAt.Store(ks.SnapshotCopies() + spillStep)

		_, paused := ks.Pacer().State()
		if urgent && held > spillStep && (paused || ks.copiesDelayWrites()) {
			for _, sn := range holders {
				sn.Abort(ErrOutrun)
			}
		}
	}()
}

// ofCache reports whether the snapshot reads a cache partition. No cached value may reach a file, so such a snapshot
// is aborted instead, and its resync restarts.
func (sn *Snapshot) ofCache() bool { return sn.ks.stripes[sn.lo].inCache() }

// spill moves the snapshot's unread records to its file. It returns the bytes that stay in memory, because a value is
// too large to be read back in one piece or the file cannot be written.
func (sn *Snapshot) spill(buffer []byte) (left int64) {
	sn.mu.Lock()
	defer sn.mu.Unlock()
	if sn.closed || sn.Err() != nil {
		return 0
	}
	sn.takeCopies()

	largest := max(reserve.BackupCopies.Of(sn.ks.MaxMemory()), drainAt)
	var staying, block []Record
	var size int64
	failed := sn.ofCache()
	for i, r := range sn.records {
		if failed || r.size() > largest {
			staying = append(staying, r)
		} else {
			block, size = append(block, r), size+r.size()
		}

		if size >= spillBlock || size > 0 && i == len(sn.records)-1 {
			if failed = sn.writeBlock(block, buffer) != nil; failed {
				staying = append(staying, block...)
			}
			block, size = block[:0], 0
		}
		sn.records[i] = Record{} // lets the garbage collector free the copy
	}
	sn.records = staying

	for i := range staying {
		left += staying[i].kept + staying[i].keptChunks()
	}
	if sn.last != nil {
		left += sn.last.keptChunks()
	}
	return left
}

// size returns the bytes of a record's key and whole value.
func (r *Record) size() int64 {
	if r.chunks != nil {
		return r.bytes() + value.Charged(r.payload)
	}
	return r.bytes()
}

// keptChunks returns the bytes of a collection that only the snapshot needs.
func (r *Record) keptChunks() (bytes int64) {
	if r.chunks != nil {
		r.View(func() { bytes = r.chunks.bytes + r.chunks.removedBytes })
	}
	return bytes
}

// writeBlock appends records to the snapshot's file, and releases them if that succeeds.
func (sn *Snapshot) writeBlock(records []Record, buffer []byte) (err error) {
	f, all := &sn.watch.spill, &sn.ks.snapshots.spills
	if all.bytes.Load() > reserve.SpilledCopies.Of(sn.ks.MaxMemory()) {
		return errSpillLimit
	}
	if f.file == nil {
		if f.file, err = spool.Create(sn.ks.tempDir(), "snapshot-*.tmp"); err != nil {
			return err
		}
		f.used.Store(true)
	}

	w := spool.NewWriter(f.file, f.size, buffer)
	for i := range records {
		records[i].spillTo(w)
	}
	block, err := w.Flush()
	if err != nil {
		return err
	}

	f.blocks, f.size = append(f.blocks, block), f.size+block.Size
	all.bytes.Add(block.Size)
	for i := range records {
		sn.release(&records[i])
	}
	return nil
}

func (ks *Keyspace) tempDir() string {
	if ks.o.TempDir == nil {
		return ""
	}
	return ks.o.TempDir()
}

// spillTo writes the record's fields, its uncompressed payload, and the handle and bytes of each of its chunks.
func (r *Record) spillTo(w *spool.Writer) {
	payload := r.payload
	if r.dictionary != nil {
		payload = decompress(nil, payload, r.leased, r.dictionary)
	}
	var handles []uint32
	if r.chunks != nil {
		r.View(func() {
			value.Remap(payload, r.Memory(), func(h uint32) uint32 {
				handles = append(handles, h)
				return h
			})
		})
	}

	b := pack.AppendUvarints(make([]byte, 0, 128), uint64(r.DB), uint64(r.Kind), uint64(r.ExpireAt), uint64(r.Created), uint64(r.enc), uint64(len(handles)))
	b = pack.AppendFlag(pack.AppendFlag(pack.AppendFlag(b, r.leased), r.dead), r.chunks != nil)
	b = binary.AppendUvarint(pack.AppendBytes(b, r.Key), uint64(len(payload)))
	w.Append(b)
	w.Append(payload)

	for _, h := range handles {
		// The chunk is copied, so that the stripe is not locked during a write to the file.
		r.View(func() { b = pack.AppendBytes(binary.AppendUvarint(b[:0], uint64(h)), r.chunks.original(h)) })
		w.Append(b)
	}
}

// readSpilled loads the records of one block. It returns false if there is none, or if the snapshot has failed.
func (sn *Snapshot) readSpilled() bool {
	if sn.watch == nil || len(sn.watch.spill.blocks) == 0 {
		return false
	}
	f := &sn.watch.spill
	data, err := f.blocks[0].Load(0)
	if err != nil {
		sn.Abort(err)
		return false
	}
	f.blocks = f.blocks[1:]

	for in := (pack.Reader{Rest: data}); in.More(); {
		r := Record{DB: int(in.Uvarint()), Kind: Kind(in.Uvarint()), ExpireAt: int64(in.Uvarint()), Created: uint32(in.Uvarint()), enc: uint8(in.Uvarint())}
		chunks := in.Uvarint()
		r.leased, r.dead = in.Byte() != 0, in.Byte() != 0
		chunked := in.Byte() != 0
		r.Key, r.payload = in.Bytes(), in.Bytes()

		if chunked { // all of its chunks are copies, so any view will do
			r.view = &sn.views[0]
			r.chunks = &snapshotTree{p: r.view}
		}
		for range chunks {
			r.chunks.setOld(uint32(in.Uvarint()), keptChunk{bytes: in.Bytes()})
		}

		r.kept = r.bytes()
		sn.charge(r.kept, r.heapBytes())
		sn.records = append(sn.records, r)
	}
	return true
}

// discardSpilled frees the snapshot's file. sn.mu must be held.
func (sn *Snapshot) discardSpilled() {
	if sn.watch == nil || sn.watch.spill.file == nil {
		return
	}
	f := &sn.watch.spill
	spool.Discard(f.file)
	sn.ks.snapshots.spills.bytes.Add(-f.size)
	f.file, f.size, f.blocks = nil, 0, nil
}
