// Package backup keeps copies of keys while they are read piece by piece, for cached backup.
//
// A copy is a file that nobody stores: Begin starts a writer, which is a few pieces ahead of
// its reader and waits for it, so that a copy of any size takes the same memory. Next hands out
// one piece after the other. A copy that nobody reads ends, and so does the mark that it was made
// from: while it stands the keyspace keeps what is overwritten.
//
// It leaves to others what is written (persist), when it is marked (store, shard), and how a
// piece comes to whoever asked for it (server).
//
// cached backup reads each partition as an RDB file, piece by piece, by commands of its own: any
// node is asked and passes on what the partition's leader copies, so one reachable address is
// enough, and a slow reader delays writes only on a full standalone node. PSYNC was rejected for it: it takes over
// the connection, and a node behind another address cannot be reached. The leader confirms its
// lead before it marks, so all acknowledged writes are in the copy. A copy rests as long as it
// works. Price: half the speed on a machine with nothing else to do.
//
// A point-in-time backup of a cluster reads one Stream per node instead of one copy per partition.
package backup

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"
)

const (
	// PieceSize is how long a piece is, but for the last one of a copy. There is room for a
	// byte behind it, for whoever sends it on.
	PieceSize = 256 << 10

	ahead    = 2 // pieces that wait for the reader
	patience = 30 * time.Second
)

// ErrGone is of a copy that there is not, or not any more.
var ErrGone = errors.New("no such snapshot. A snapshot is discarded once it has been fully read or has been idle for 30 s. A node restart also discards it")

// Mark is what is known of a copy when it begins: what BACKUP BEGIN answers.
type Mark struct {
	Node      string `json:"node,omitempty"` // that has the copy; "": the one that was asked, which is alone
	Copy      uint64 `json:"copy"`           // its number there
	Partition int    `json:"partition"`
	Keys      int64  `json:"keys"` // those that have expired and were not removed yet included
	Time      int64  `json:"time"` // ms since the epoch: when the keys were as the copy has them

	Partitions int    `json:"partitions,omitempty"` // the count at that time; set only with "partitions auto"
	Rules      uint64 `json:"rules,omitempty"`      // the version of the colocation rules at that time
}

// Copies are those that are being read from a node. Safe for any number of goroutines.
type Copies struct {
	charge func(int64) // is told what the pieces take
	work   sync.WaitGroup

	mu     sync.Mutex // guards what follows
	last   uint64     // number of the last copy
	all    map[uint64]*reading
	closed bool
}

// reading is one copy.
type reading struct {
	pieces chan []byte // closed by the writer when it ends
	err    error       // of the writer; read after pieces is closed
	stop   context.CancelFunc
	idle   *time.Timer // ends the copy
}

// New returns a set without copies. The numbers of its copies go on from first, so that they are
// none of another life of the node.
func New(first uint64, charge func(int64)) *Copies {
	return &Copies{charge: charge, last: first, all: map[uint64]*reading{}}
}

// Begin has write write a copy, and returns its number. write ends early when ctx does.
func (c *Copies) Begin(write func(ctx context.Context, out io.Writer) error) (number uint64, err error) {
	return c.BeginUrgent(func() bool { return false }, write)
}

// BeginUrgent is like Begin, but the writer does not pause between pieces while urgent returns true.
func (c *Copies) BeginUrgent(urgent func() bool, write func(ctx context.Context, out io.Writer) error) (number uint64, err error) {
	ctx, stop := context.WithCancel(context.Background())
	r := &reading{pieces: make(chan []byte, ahead), stop: stop}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		stop()
		return 0, ErrGone
	}
	c.last++
	number = c.last
	c.all[number] = r
	r.idle = time.AfterFunc(patience, func() { c.End(number) })
	c.charge((ahead + 1) * PieceSize)
	c.work.Go(func() {
		defer c.charge(-(ahead + 1) * PieceSize)
		defer close(r.pieces)
		out := pieceWriter{ctx: ctx, out: r.pieces, urgent: urgent, since: time.Now()}
		if r.err = write(ctx, &out); r.err == nil {
			r.err = out.flush()
		}
	})
	return number, nil
}

// Next returns the next piece of a copy, which is the caller's; nil at its end. It waits until
// there is one.
func (c *Copies) Next(number uint64) ([]byte, error) {
	c.mu.Lock()
	r := c.all[number]
	c.mu.Unlock()
	if r == nil {
		return nil, ErrGone
	}
	r.idle.Stop()
	piece, more := <-r.pieces
	if more {
		r.idle.Reset(patience)
		return piece, nil
	}
	c.End(number)
	return nil, r.err
}

// End ends a copy, if there is one of that number.
func (c *Copies) End(number uint64) {
	c.mu.Lock()
	r := c.all[number]
	delete(c.all, number)
	c.mu.Unlock()
	if r != nil {
		r.idle.Stop()
		r.stop()
	}
}

// Close ends all copies, and waits until nothing reads the keyspace for them.
func (c *Copies) Close() {
	c.mu.Lock()
	c.closed = true
	numbers := make([]uint64, 0, len(c.all))
	for number := range c.all { // order: all are ended
		numbers = append(numbers, number)
	}
	c.mu.Unlock()
	for _, number := range numbers {
		c.End(number)
	}
	c.work.Wait()
}

// pieceWriter cuts what is written to it into pieces. Between them it rests for as long as it has
// worked, so that a copy takes half a processor at most, and less where clients keep them busy.
type pieceWriter struct {
	ctx    context.Context
	out    chan<- []byte
	urgent func() bool
	next   []byte
	since  time.Time // when the work at the next piece began
}

// Write adds a copy of b.
func (w *pieceWriter) Write(b []byte) (int, error) {
	for rest := b; len(rest) > 0; {
		if w.next == nil {
			w.next = make([]byte, 0, PieceSize+1)
		}
		n := min(len(rest), PieceSize-len(w.next))
		w.next = append(w.next, rest[:n]...)
		rest = rest[n:]
		if len(w.next) == PieceSize {
			if err := w.flush(); err != nil {
				return 0, err
			}
		}
	}
	return len(b), nil
}

// flush hands the present piece out.
func (w *pieceWriter) flush() error {
	if len(w.next) == 0 {
		return w.ctx.Err()
	}
	done := time.Now()
	select {
	case w.out <- w.next:
		w.next = nil
	case <-w.ctx.Done():
		return w.ctx.Err()
	}
	pause := done.Sub(w.since) - time.Since(done) // it may have waited for the reader already
	if w.urgent() {
		pause = 0
	}
	select {
	case <-time.After(pause):
	case <-w.ctx.Done():
		return w.ctx.Err()
	}
	w.since = time.Now()
	return nil
}
