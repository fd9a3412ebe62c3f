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

	batch   []dumped
	bytes   int // in batch
	batches chan []dumped
	workers sync.WaitGroup
}

// dumped is a key with its payload for RESTORE.
type dumped struct {
	Key
	payload []byte
}

const copierWorkers = 3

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
	c.dispatch()
	close(c.batches)
	c.workers.Wait()
	c.long.Close()
	c.convert.Close()
	defer c.fail(nil)
	return context.Cause(c.ctx)
}

// Entry copies the value of the entry that rd.Next returned.
func (c *Copier) Entry(key Key, rd *rdb.Reader, e *rdb.Entry) error {
	if !e.Type.Portable() {
		return c.Value(key, rd.Value)
	}
	payload, err := rd.RawPortable(nil)
	if err != nil {
		return err
	}
	if len(payload) <= LongValue {
		return c.add(key, payload)
	}
	p, err := rdb.Open(payload)
	if err != nil {
		return err
	}
	return c.Value(key, func(s rdb.Sink) error { return p.Read(rdb.Limits{}, s) })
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
			return c.add(key, payload)
		}
	}
	return c.stored(key, v.finish(key.ExpireAt))
}

// stored counts a key or reports its rejection.
func (c *Copier) stored(key Key, err error) error {
	var reply respconn.ReplyError
	if errors.As(err, &reply) {
		return c.o.Refused(key, reply)
	} else if err == nil {
		c.o.Copied.Add(1)
	}
	return err
}

func (c *Copier) add(key Key, payload []byte) error {
	c.batch, c.bytes = append(c.batch, dumped{key, payload}), c.bytes+len(key.Name)+len(payload)
	if len(c.batch) < batchCommands && c.bytes < batchBytes {
		return nil
	}
	c.dispatch()
	return context.Cause(c.ctx)
}

func (c *Copier) dispatch() {
	select {
	case c.batches <- c.batch:
	case <-c.ctx.Done():
	}
	c.batch, c.bytes = make([]dumped, 0, len(c.batch)), 0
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

// restore omits REPLACE, so that a delayed duplicate of a RESTORE cannot overwrite later writes.
func (c *Copier) restore(t *Target, batch []dumped) error {
	for i := range batch {
		d := &batch[i]
		if err := t.Select(d.DB); err != nil {
			return fmt.Errorf("%s: %w", about(d.Name), err)
		}
		t.out.Grow(len(d.Name) + len(d.payload) + 96)
		t.out.Array(5)
		t.out.BulkString("RESTORE")
		t.out.BulkString(d.Name)
		t.out.BulkInt(d.ExpireAt)
		t.out.Bulk(d.payload)
		t.out.BulkString("ABSTTL")
		t.add(&command{about: "RESTORE", slot: -1, done: func(r protocol.Reply, again bool) error {
			if again && bytes.HasPrefix(r.Str, []byte("BUSYKEY")) { // the first attempt succeeded
				return c.stored(d.Key, nil)
			}
			return c.stored(d.Key, failure("RESTORE", r))
		}})
	}
	return t.Flush()
}
