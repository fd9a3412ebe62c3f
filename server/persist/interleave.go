package persist

import (
	"context"
	"io"
	"runtime"
	"time"

	"github.com/cachedserver/cached/server/rdb"
	"github.com/cachedserver/cached/server/store"
)

// SetFile is one of the RDB files that StreamSet writes.
type SetFile struct {
	Part string // see Snapshot.Part
	Keys *store.Snapshot
	Out  io.WriteCloser // closed only if the file is complete

	w *rdb.Writer
}

// StreamSet writes one file for each snapshot of a set, and closes each snapshot that it finishes.
//
// It scans one snapshot at a time. Keys that are overwritten or evicted in the other snapshots
// are appended to their files in between, so their copies do not accumulate in memory.
func (s *Snapshot) StreamSet(ctx context.Context, set *store.SnapshotSet, files []SetFile) error {
	w := setWriter{Snapshot: s, set: set}
	for ; len(files) > 0; files = files[1:] {
		if err := w.finishFirst(ctx, files); err != nil {
			return err
		}
	}
	return nil
}

type setWriter struct {
	*Snapshot
	set     *store.SnapshotSet
	current *rdb.Writer // holds the buffers, which all files share
}

// finishFirst writes the rest of files[0].
func (w *setWriter) finishFirst(ctx context.Context, files []SetFile) error {
	f := &files[0]
	for n := 1; ctx.Err() == nil; n++ {
		if n%yieldEach == 0 {
			runtime.Gosched()
		}
		if w.set.Behind() {
			if err := w.writeCopies(files); err != nil {
				return err
			}
		}
		w.switchTo(f)
		r, err := f.Keys.Next()
		if err != nil {
			return err
		}
		if r == nil {
			f.Keys.Close()
			if err := f.w.Close(); err != nil {
				return err
			}
			return f.Out.Close()
		}
		if err := w.record(f.w, r); err != nil {
			return err
		}
	}
	return ctx.Err()
}

func (w *setWriter) writeCopies(files []SetFile) error {
	for i := range files {
		f := &files[i]
		err := f.Keys.EachCopy(func(r *store.Record) error {
			if err := f.Keys.Err(); err != nil {
				return err
			}
			w.switchTo(f)
			return w.record(f.w, r)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// switchTo gives the buffers to a file, and writes the file's header on first use.
func (w *setWriter) switchTo(f *SetFile) {
	first := f.w == nil
	if first {
		f.w = rdb.NewWriter(f.Keys.Watch(f.Out), rdb.Options{Compress: w.Compress && w.current == nil, Checksum: w.Checksum, Plain: w.Plain})
	}
	if w.current != nil && w.current != f.w {
		w.current.SwapBuffers(f.w)
	}
	w.current = f.w
	if first {
		w.Part = f.Part
		w.notes(f.w, time.Now())
		f.Keys.EachLedger(f.w.Ledger)
	}
}
