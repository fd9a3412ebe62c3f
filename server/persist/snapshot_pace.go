package persist

import (
	"context"
	"errors"
	"io"
	"math"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/server/store"
)

var errStalled = errors.New("aborted the snapshot because memory is full and its disk or client has stalled")

const (
	// pacedWrite is the largest write of a paced snapshot.
	pacedWrite = 256 << 10
	// writeStall is how long that write may take before the snapshot counts as stalled.
	writeStall = time.Second
)

// watchedWriter records when it last made progress.
type watchedWriter struct {
	io.Writer
	began      time.Time
	last       atomic.Int64 // duration since began
	hasStalled atomic.Bool
}

func (w *watchedWriter) Write(b []byte) (int, error) {
	w.last.Store(int64(time.Since(w.began)))
	return w.Writer.Write(b)
}

// stalled reports whether this call or an earlier one has found the writer stalled.
func (w *watchedWriter) stalled() bool {
	if time.Since(w.began)-time.Duration(w.last.Load()) > writeStall {
		w.hasStalled.Store(true)
	}
	return w.hasStalled.Load()
}

// send writes sn to the writer that open returns, and closes sn.
//
// A paced snapshot passes through a pipe. It can therefore be aborted, and free its copies, while a disk or a client
// blocks the writer.
func (s *Snapshot) send(ctx context.Context, sn *store.Snapshot, open func() (io.Writer, error)) (int64, error) {
	if s.Resync {
		sn.ForResync()
	}
	if s.pace == nil {
		defer sn.Close()
		out, err := open()
		if err != nil {
			return 0, err
		}
		return s.put(ctx, out, sn)
	}
	r, w := io.Pipe()
	out := &watchedWriter{began: time.Now()}
	stop := s.pace(sn, out.stalled, func() {
		r.CloseWithError(errStalled)
		if s.OnAbort != nil {
			go s.OnAbort(errStalled)
		}
	})
	copied := make(chan error)
	go func() {
		var err error
		if out.Writer, err = open(); err == nil {
			_, err = io.CopyBuffer(out, r, make([]byte, pacedWrite))
		}
		r.CloseWithError(err)
		copied <- err
	}()
	bytes, err := s.put(ctx, w, sn)
	w.CloseWithError(err)
	sn.Close()
	stop()
	if copyErr := <-copied; err == nil {
		err = copyErr
	}
	return bytes, err
}

// pace makes eviction keep pace with sn. A snapshot that delays writes although it makes progress is writing a very
// large value. It is not aborted, because a retry would fail in the same way.
func (d *Disk) pace(sn *store.Snapshot, stalled func() bool, abort func()) (stop func()) {
	if d.o.Room == nil {
		return d.o.Engine.PaceEvictions(sn)
	}
	return d.o.Engine.PaceEvictionsWithin(sn, func() int64 {
		if stalled() {
			return d.o.Room()
		}
		return math.MaxInt64
	}, abort)
}
