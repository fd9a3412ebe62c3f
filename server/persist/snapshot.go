package persist

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/cluster/syncdir"
	"github.com/cachedserver/cached/internal/atomicfile"
	"github.com/cachedserver/cached/internal/writeback"
	"github.com/cachedserver/cached/server/rdb"
	"github.com/cachedserver/cached/server/store"
)

// RedisVersion is the redis-ver field of RDB files. Every release recognizes the files of cached by this value
// together with the format version, so it does not follow the version that clients are told.
const RedisVersion = "7.2.4"

// Snapshot is how a snapshot is written.
type Snapshot struct {
	Path     string
	Keys     *atrest.Ring // that the file is encrypted with; nil: it is in the clear
	Compress bool         // strings are packed
	Checksum bool
	Steadily bool // write to the disk in steps instead of all at the end
	Version  string
	Memory   int64           // bytes in use, noted in the file
	Library  func() [][]byte // code of functions; nil: there are none
	Logged   bool            // it is the base of an AOF
	Resync   bool            // it is for the full resync of a replica
	Plain    bool            // it is for a Redis up to 7.2, which knows no expiring fields
	Part     string          // which part of a cluster's data it is, noted in the file; "": all
	Cluster  bool            // a cluster node writes it, which is noted in the file
	Port     int             // of the node that writes it, noted in the file; 0: none
	Past     int64           // ms: what has expired by then is left out; 0: all is written

	// Origin is set on a node that follows a master: it calls mark while nothing of the
	// master's is applied, and returns up to where all of it was.
	Origin func(mark func()) Origin

	// AtMark is called at the instant whose state is written, while nothing can
	// change; it must be quick. nil: nobody wants to know.
	AtMark func()

	// OnAbort, if set, is called when a full node gives up a stalled snapshot. It should unblock the writer.
	OnAbort func(error)

	origin Origin // of the state that is written

	pace     func(*store.Snapshot) (stop func()) // makes eviction keep pace with the snapshot; may be nil
	progress *atomic.Int64                       // counts writes to the file; may be nil

	// Original is set when the snapshot took the place of one that keepOriginal preserves: where that is now.
	Original string

	Done  atomic.Int64 // keys written
	Total atomic.Int64 // keys to be written, known once they are marked
}

// Written tells what a snapshot came to.
type Written struct {
	Keys  int
	Bytes int64
	Kept  int64 // most bytes that were kept in memory for it
	Took  time.Duration
}

// Write writes the keyspace as it is now. When ctx ends it gives up.
func (s *Snapshot) Write(ctx context.Context, ks *store.Keyspace) (Written, error) {
	began := time.Now()
	sn, err := s.mark(ks)
	if err != nil {
		return Written{}, err
	}
	var f *os.File
	var out io.WriteCloser
	bytes, err := s.send(ctx, sn, func() (_ io.Writer, err error) {
		if f, err = createTemp(s.Path); err == nil {
			out = s.Keys.NewWriter(s.fileWriter(f))
		}
		return out, err
	})
	if out == nil {
		return Written{}, err
	}
	if err == nil {
		err = out.Close()
	}
	if err == nil {
		s.Original, err = s.keepOriginal()
	}
	if err = s.publish(f, err); err != nil {
		return Written{}, err
	}
	return Written{int(s.Done.Load()), bytes, sn.Kept(), time.Since(began)}, nil
}

// Stream writes the keyspace as it is now to out, which is asked for when the mark
// is made. Nothing of it goes to a disk.
func (s *Snapshot) Stream(ctx context.Context, ks *store.Keyspace, out func() (io.Writer, error)) (Written, error) {
	began := time.Now()
	sn, err := s.mark(ks)
	if err != nil {
		return Written{}, err
	}
	bytes, err := s.send(ctx, sn, out)
	return Written{int(s.Done.Load()), bytes, sn.Kept(), time.Since(began)}, err
}

// StreamMarked writes keys that were marked before to out, and ends the mark.
func (s *Snapshot) StreamMarked(ctx context.Context, sn *store.Snapshot, out io.Writer) (Written, error) {
	began := time.Now()
	bytes, err := s.send(ctx, sn, func() (io.Writer, error) { return out, nil })
	return Written{int(s.Done.Load()), bytes, sn.Kept(), time.Since(began)}, err
}

// mark takes the state that is written, and notes where in a master's history it is.
func (s *Snapshot) mark(ks *store.Keyspace) (sn *store.Snapshot, err error) {
	if s.Origin == nil {
		return ks.SnapshotAt(s.AtMark)
	}
	s.origin = s.Origin(func() { sn, err = ks.SnapshotAt(s.AtMark) })
	return sn, err
}

// send writes sn to the writer that open returns, and closes sn.
func (s *Snapshot) send(ctx context.Context, sn *store.Snapshot, open func() (io.Writer, error)) (int64, error) {
	if s.pace != nil {
		defer s.pace(sn)()
	}
	defer sn.Close()
	if sn.OnAbort(s.OnAbort); s.Resync {
		sn.ForResync()
	}
	out, err := open()
	if err != nil {
		return 0, err
	}
	return s.put(ctx, sn.Watch(out), sn)
}

// put writes a snapshot's file.
func (s *Snapshot) put(ctx context.Context, out io.Writer, sn *store.Snapshot) (bytes int64, err error) {
	s.Total.Store(int64(sn.Keys()))
	w := rdb.NewWriter(out, rdb.Options{Compress: s.Compress, Checksum: s.Checksum, Plain: s.Plain})
	s.notes(w, time.Now())
	if err = s.keys(ctx, w, sn); err == nil {
		err = w.Close()
	}
	return w.Bytes(), err
}

// auxPart is the name under which a snapshot notes that it is a part.
const auxPart = "cached-part"

// auxCluster marks a snapshot that a cluster node wrote.
const auxCluster = "cached-cluster"

// auxPort notes the port of the node that wrote a snapshot.
const auxPort = "cached-port"

// notes are what Redis notes in its files, under its names.
func (s *Snapshot) notes(w *rdb.Writer, now time.Time) {
	w.Aux("redis-ver", s.Version)
	w.Aux("redis-bits", "64")
	w.AuxInt("ctime", now.Unix())
	w.AuxInt("used-mem", s.Memory)
	if s.Logged {
		w.AuxInt("aof-base", 1)
	} else {
		w.AuxInt("aof-base", 0)
	}
	if s.Part != "" {
		w.Aux(auxPart, s.Part)
	}
	if s.Cluster {
		w.AuxInt(auxCluster, 1)
	}
	if s.Port != 0 {
		w.AuxInt(auxPort, int64(s.Port))
	}
	s.origin.write(w)
	if s.Library == nil {
		return
	}
	for _, code := range s.Library() { // read behind the mark: journals have what changes from there on
		w.Function(code)
	}
}

func (s *Snapshot) keys(ctx context.Context, w *rdb.Writer, sn *store.Snapshot) error {
	sn.EachLedger(w.Ledger)
	for n := 1; ; n++ {
		if n%yieldEach == 0 {
			runtime.Gosched()
		}
		r, err := sn.Next()
		switch {
		case err != nil:
			return err
		case r == nil:
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		}
		if err := s.record(w, r); err != nil {
			return err
		}
	}
}

// record writes a key unless it has expired.
func (s *Snapshot) record(w *rdb.Writer, r *store.Record) error {
	if r.ExpireAt != 0 && r.ExpireAt <= s.Past {
		return nil
	}
	if err := w.Record(r); err != nil {
		return fmt.Errorf("key %s: %w", strconv.Quote(string(r.Key[:min(len(r.Key), 100)])), err)
	}
	s.Done.Add(1)
	return nil
}

// yieldEach is after how many keys who has other work goes first: a loop that answers clients
// would wait for 10 ms, till the runtime takes the processor away.
const yieldEach = 64

// publish syncs the file and gives it its name, or takes it away after a fault.
func (s *Snapshot) publish(f *os.File, err error) error {
	if err := atomicfile.Finish(f, s.Path, err); err != nil {
		return err
	}
	return syncdir.Sync(filepath.Dir(s.Path))
}

// fileWriter returns the writer for the snapshot's file.
func (s *Snapshot) fileWriter(f *os.File) io.Writer {
	if s.Steadily {
		return progressWriter{writeback.NewWriter(f), s.progress}
	}
	return progressWriter{f, s.progress}
}

// progressWriter counts its writes, unless progress is nil.
type progressWriter struct {
	w        io.Writer
	progress *atomic.Int64
}

func (p progressWriter) Write(b []byte) (int, error) {
	n, err := p.w.Write(b)
	if p.progress != nil {
		p.progress.Add(1)
	}
	return n, err
}
