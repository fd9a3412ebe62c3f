package load

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/internal/respconn"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/rdb"
)

// CopierOptions are fixed for the life of a Copier.
type CopierOptions struct {
	Dial   Dial
	Addrs  []string
	Valkey bool          // see Loader
	Copied *atomic.Int64 // counts the keys that were stored

	// Refused is called, from any goroutine, for a key that the target rejects. The copy
	// continues if it returns nil.
	Refused func(key Key, reply respconn.ReplyError) error
}

// Key says where a value belongs and when it expires.
type Key struct {
	DB       int
	Name     string
	ExpireAt int64 // ms; 0: never
}

// Copier stores new keys over several connections. Unlike a Loader, it does not need to know in
// advance which values are long, and it holds at most one string of a long value in memory.
// It converts values into a form that Redis 7.0 reads. One goroutine uses it.
type Copier struct {
	o       CopierOptions
	ctx     context.Context
	fail    context.CancelCauseFunc
	convert *rdb.Converter
	long    *Target // for values that are sent in parts

	pending [slotRanges]pendingBatch
	batches chan []dumped
	workers sync.WaitGroup
}

// dumped is a key with its payload for RESTORE.
type dumped struct {
	Key
	payload  []byte
	isString bool // payload is the value itself, for SET
}

// pendingBatch collects the keys of one range of hash slots. A cluster stores a batch faster if it
// spans few partitions, because each partition needs its own log entry.
type pendingBatch struct {
	keys  []dumped
	bytes int
}

const (
	copierWorkers = 4
	slotRanges    = 16
	pendingBytes  = batchBytes / 2
)

// NewCopier starts a Copier. The caller must call Close.
func NewCopier(ctx context.Context, o CopierOptions) (*Copier, error) {
	convert, err := rdb.NewConverter()
	if err != nil {
		return nil, err
	}
	c := &Copier{o: o, convert: convert, long: NewTarget(o.Dial, o.Addrs...), batches: make(chan []dumped)}
	c.ctx, c.fail = context.WithCancelCause(ctx)
	for range copierWorkers {
		c.workers.Go(c.work)
	}
	return c, nil
}

// Close waits until all keys are stored, and returns the first error.
func (c *Copier) Close() error {
	for i := range c.pending {
		c.dispatch(&c.pending[i])
	}
	close(c.batches)
	c.workers.Wait()
	c.long.Close()
	c.convert.Close()
	defer c.fail(nil)
	return context.Cause(c.ctx)
}

// Entry copies the value of the entry that rd.Next returned.
func (c *Copier) Entry(key Key, rd *rdb.Reader, e *rdb.Entry) error {
	if kind, _ := e.Type.Kind(); kind == rdb.String {
		return rd.Value(stringCopier{copier: c, key: key})
	}
	if !e.Type.Portable() {
		return c.Value(key, rd.Value)
	}
	payload, err := rd.RawPortable(nil)
	if err != nil {
		return err
	}
	if len(payload) <= LongValue {
		return c.add(dumped{Key: key, payload: payload})
	}
	p, err := rdb.Open(payload)
	if err != nil {
		return err
	}
	return c.Value(key, func(s rdb.Sink) error { return p.Read(rdb.Limits{}, s) })
}

// stringCopier is the sink that copies a string with SET. RESTORE would make every replica verify a checksum.
type stringCopier struct {
	nowhere
	copier *Copier
	key    Key
}

// String implements rdb.Sink.
func (s stringCopier) String(text []byte) error {
	if len(text) > LongValue {
		return s.copier.Value(s.key, func(to rdb.Sink) error { return to.String(text) })
	}
	return s.copier.add(dumped{Key: s.key, payload: bytes.Clone(text), isString: true})
}

// Value copies the value that read passes to a sink.
func (c *Copier) Value(key Key, read func(rdb.Sink) error) error {
	if err := c.long.Select(key.DB); err != nil {
		return err
	}
	v := &unsizedValue{ctx: c.ctx, parts: longValue{to: c.long, key: key.Name}}
	err := read(v)
	if errors.Is(err, rdb.ErrEmpty) {
		return nil
	} else if err != nil {
		return err
	}
	if !v.long {
		payload, err := c.convert.PayloadOf(nil, []byte(key.Name), v.replay)
		if err != nil {
			return err
		}
		if !c.o.Valkey || !rdb.Newer(payload) {
			return c.add(dumped{Key: key, payload: payload})
		}
	}
	return c.stored(key, v.finish(key.ExpireAt))
}

// stored counts a key or reports its rejection.
func (c *Copier) stored(key Key, err error) error {
	var reply respconn.ReplyError
	if errors.As(err, &reply) {
		return c.o.Refused(key, reply)
	} else if err != nil {
		return fmt.Errorf("cannot copy %s: %w", about(key.Name), err)
	}
	c.o.Copied.Add(1)
	return nil
}

func (c *Copier) add(d dumped) error {
	b := &c.pending[slotOf(d.Name)*slotRanges/protocol.Slots]
	b.keys, b.bytes = append(b.keys, d), b.bytes+len(d.Name)+len(d.payload)
	if len(b.keys) < batchCommands && b.bytes < pendingBytes {
		return nil
	}
	c.dispatch(b)
	return context.Cause(c.ctx)
}

func (c *Copier) dispatch(b *pendingBatch) {
	select {
	case c.batches <- b.keys:
	case <-c.ctx.Done():
	}
	*b = pendingBatch{keys: make([]dumped, 0, len(b.keys))}
}

func (c *Copier) work() {
	t := NewTarget(c.o.Dial, c.o.Addrs...)
	defer t.Close()
	for batch := range c.batches {
		if err := c.restore(t, batch); err != nil {
			c.fail(err)
			return
		}
	}
}

func (c *Copier) restore(t *Target, batch []dumped) error {
	for i := range batch {
		d := &batch[i]
		if err := t.Select(d.DB); err != nil {
			return fmt.Errorf("%s: %w", about(d.Name), err)
		}
		d.encode(&t.out)
		t.add(&command{about: "RESTORE", slot: -1, done: func(r protocol.Reply, again bool) error {
			if len(r.Str) == 0 { // SET NX found the key
				r = protocol.Reply{Kind: protocol.ErrorKind, Str: []byte("BUSYKEY Target key name already exists.")}
			}
			if again && bytes.HasPrefix(r.Str, []byte("BUSYKEY")) { // the first attempt succeeded
				return c.stored(d.Key, nil)
			}
			return c.stored(d.Key, failure("RESTORE", r))
		}})
	}
	return t.Flush()
}

// encode writes a command that never replaces a key, so that a delayed duplicate cannot overwrite later writes.
func (d *dumped) encode(out *protocol.Writer) {
	out.Grow(len(d.Name) + len(d.payload) + 96)
	if !d.isString {
		out.Array(5)
		out.BulkString("RESTORE")
		out.BulkString(d.Name)
		out.BulkInt(d.ExpireAt)
		out.Bulk(d.payload)
		out.BulkString("ABSTTL")
		return
	}
	out.Array(4 + 2*bit(d.ExpireAt != 0))
	out.BulkString("SET")
	out.BulkString(d.Name)
	out.Bulk(d.payload)
	out.BulkString("NX")
	if d.ExpireAt != 0 {
		out.BulkString("PXAT")
		out.BulkInt(d.ExpireAt)
	}
}
