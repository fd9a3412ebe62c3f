// Package load stores keys in running servers: cached, Redis, or all masters of a Redis Cluster.
// cached restore, import-rdb and migrate all use it.
//
// A Loader turns each value of an RDB file or DUMP payload into one command, and sends the commands
// in batches. It sends a value that is too long for one command in parts, so its memory does not
// depend on the size of a collection. A Target routes commands by slot and retries them.
package load

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/internal/errcode"
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/internal/respconn"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/rdb"
)

// Options are fixed for the life of a Loader.
type Options struct {
	Server      Server        // the kind of target
	Databases   Databases     // renumbers the databases of all keys; File also skips those that are not chosen
	Namespaces  Namespaces    // moves the tags of read-through values
	Connections int           // to each server, for batches; at least two are used
	Replace     bool          // overwrite existing keys
	Missing     bool          // do not overwrite existing keys with read-through values either
	Stored      *atomic.Int64 // if not nil, counts the stored keys while the Loader runs

	// UseSet stores all strings with SET, which is faster than RESTORE because no replica has to
	// verify and decompress a payload. It needs Redis 6.2. Without it, only short strings for
	// cached use SET, and the others remain compressed in transit.
	UseSet bool

	// Writing, if not nil, is called before a key is sent.
	Writing func(Key)

	// FieldExpires, if not nil, is called with the expiry time of each hash field that has one.
	FieldExpires func(key string, at int64)

	// Refused is called, from any goroutine, for a key that the target rejects or already has.
	// Loading continues if it returns nil. Without it, an existing key is counted and left
	// alone, and a rejection is an error.
	Refused func(key Key, reply respconn.ReplyError) error
}

// Key says where a value belongs and when it expires.
type Key struct {
	DB       int
	Name     string
	ExpireAt int64 // ms; 0: never
}

// Count is what became of the keys.
type Count struct {
	Keys      int64 // that were stored
	There     int64 // left alone, because the target has them
	Expired   int64 // left out
	Libraries int64
}

// Add adds o to c.
func (c *Count) Add(o Count) {
	c.Keys, c.There, c.Expired, c.Libraries = c.Keys+o.Keys, c.There+o.There, c.Expired+o.Expired, c.Libraries+o.Libraries
}

// Loader stores keys in a target, in any order. One goroutine uses it.
type Loader struct {
	o       Options
	ctx     context.Context
	fail    context.CancelCauseFunc
	to      *Target        // for the commands that are not batched
	convert *rdb.Converter // nil until it is needed
	buf     []byte
	parts   longValue // reused by Entry, which rarely needs it
	out     protocol.Writer

	setDenied  atomic.Bool             // the user may not run SET, so short strings use RESTORE too
	insteadSet func(set []byte) []byte // restoreInstead, or nil with UseSet

	pending [slotRanges]batch
	batches chan batch
	workers sync.WaitGroup

	keys, there        atomic.Int64
	expired, libraries int64
}

// batch holds the commands for one range of hash slots. A cluster stores a batch faster if it
// spans few partitions, because each partition needs its own log entry.
type batch struct {
	db       int
	commands []*command
	bytes    int
}

const (
	// LongValue is the length in a file above which a value is sent in parts.
	LongValue = 16 << 20

	shortString    = 1 << 10 // bytes in a file
	convertBytes   = 1 << 20 // a longer value is sent in parts instead of being converted in memory
	unbatchedBytes = 4 << 20 // only one longer command is in memory at a time
	pendingBytes   = batchBytes / 2
	slotRanges     = 16
	eagerCommands  = batchCommands / 8 // an idle connection does not wait for a longer batch
	minConnections = 2                 // so that the server has work while the replies of a batch are read
)

// New starts a Loader. The caller must call Close, and must not use the target until then.
func New(ctx context.Context, to *Target, o Options) *Loader {
	if o.Writing == nil {
		o.Writing = func(Key) {}
	}
	l := &Loader{o: o, to: to, batches: make(chan batch)}
	l.ctx, l.fail = context.WithCancelCause(ctx)
	if !o.UseSet {
		l.insteadSet = l.restoreInstead
	}
	for range max(o.Connections, minConnections) {
		t := NewTarget(to.dial, to.addrs...)
		t.slots = to.slots
		l.workers.Go(func() { l.work(t) })
	}
	return l
}

// Close waits until all keys are stored, and returns the first error.
func (l *Loader) Close() (Count, error) {
	for i := range l.pending {
		l.dispatch(&l.pending[i])
	}
	close(l.batches)
	l.workers.Wait()
	if l.convert != nil {
		l.convert.Close()
	}
	defer l.fail(nil)
	return Count{l.keys.Load(), l.there.Load(), l.expired, l.libraries}, context.Cause(l.ctx)
}

// Entry stores the value of the entry that rd.Next returned.
func (l *Loader) Entry(key Key, rd *rdb.Reader, e *rdb.Entry) error {
	limit := LongValue
	switch kind, _ := e.Type.Kind(); {
	case kind == rdb.String && l.o.UseSet:
		return rd.Value(stringSink{take: func(text []byte) error { return l.set(key, text) }})
	case kind == rdb.Bloom: // no command adds a part to a filter
		limit = math.MaxInt >> 1
	}
	l.parts = longValue{l: l, key: key}
	p, err := rd.Capture(l.buf, limit, &l.parts)
	if p.Body == nil {
		return l.parts.finish(err)
	}
	if cap(p.Body) <= batchBytes {
		l.buf = p.Body
	}
	return l.Payload(key, p)
}

// Payload stores a value that is in memory. It converts the value if the target may not read its format.
func (l *Loader) Payload(key Key, p rdb.Payload) (err error) {
	t, version := p.Type(), p.Version()
	kind, supported := t.Kind()
	read := func(s rdb.Sink) error { return p.Read(rdb.Limits{}, s) }
	if t.HasFieldExpiry() && l.o.FieldExpires != nil {
		if err := read(fieldSink{l: l, key: key.Name}); err != nil && !errors.Is(err, rdb.ErrEmpty) {
			return err
		}
	}
	var payload []byte
	switch {
	case !supported:
		return rdb.ErrNoType
	case kind == rdb.String && (l.o.UseSet || l.o.Server.Cached != "" && len(p.Body) <= shortString && !l.setDenied.Load()):
		return read(stringSink{take: func(text []byte) error { return l.set(key, text) }})
	case t.Portable():
		payload = rdb.Seal(p.Body, uint16(min(version, rdb.Version)))
	case version <= rdb.Version && !t.HasFieldExpiry(), version <= rdb.VersionFields && l.o.Server.Cached != "":
		payload = rdb.Seal(p.Body, uint16(version))
	case len(p.Body) <= convertBytes || kind == rdb.Bloom:
		if payload, err = l.converted(key, read); errors.Is(err, rdb.ErrEmpty) {
			return nil
		} else if err != nil {
			return err
		}
	}
	if kind != rdb.Bloom && (payload == nil || len(payload) > LongValue || l.o.Server.Valkey != "" && rdb.Newer(payload)) {
		parts := &longValue{l: l, key: key}
		return parts.finish(read(parts))
	}
	return l.restore(key, payload, min(version, rdb.VersionFields))
}

// converted returns a value in the oldest format that can hold it.
func (l *Loader) converted(key Key, read func(rdb.Sink) error) (payload []byte, err error) {
	if l.convert == nil {
		if l.convert, err = rdb.NewConverter(); err != nil {
			return nil, err
		}
	}
	return l.convert.PayloadOf(nil, []byte(key.Name), read)
}

func (l *Loader) writeRestore(out *protocol.Writer, key Key, payload []byte) {
	out.Grow(len(key.Name) + len(payload) + 96)
	out.Array(5 + bit(l.o.Replace))
	out.BulkString("RESTORE")
	out.BulkString(key.Name)
	out.BulkInt(key.ExpireAt)
	out.Bulk(payload)
	out.BulkString("ABSTTL")
	if l.o.Replace {
		out.BulkString("REPLACE")
	}
}

func (l *Loader) restore(key Key, payload []byte, version int) error {
	l.writeRestore(&l.out, key, payload)
	return l.add(key, nil, func(r protocol.Reply, again bool) error {
		err := l.settle(key, refusalIn(r), again)
		if err != nil && l.o.Refused == nil && errcode.Has(string(r.Str), errcode.BadPayload) {
			return fmt.Errorf("%w. The file uses RDB version %d, which the server may not support", err, version)
		}
		return err
	})
}

// set replaces a key only with Replace, so that a delayed duplicate cannot overwrite later writes.
func (l *Loader) set(key Key, text []byte) error {
	if len(text) > LongValue {
		parts := &longValue{l: l, key: key}
		return parts.finish(parts.String(text))
	}
	out := &l.out
	out.Grow(len(key.Name) + len(text) + 96)
	out.Array(3 + bit(!l.o.Replace) + 2*bit(key.ExpireAt != 0))
	out.BulkString("SET")
	out.BulkString(key.Name)
	out.Bulk(text)
	if !l.o.Replace {
		out.BulkString("NX")
	}
	if key.ExpireAt != 0 {
		out.BulkString("PXAT")
		out.BulkInt(key.ExpireAt)
	}
	return l.add(key, l.insteadSet, func(r protocol.Reply, again bool) error {
		if len(r.Str) == 0 {
			return l.settle(key, errExists, again)
		}
		return l.settle(key, refusalIn(r), again)
	})
}

// restoreInstead turns a denied SET into a RESTORE, because a user for imports may have only that command.
// Any goroutine may call it.
func (l *Loader) restoreInstead(set []byte) []byte {
	l.setDenied.Store(true)
	_, args, _ := new(protocol.Parser).Next(set, nil, nil) // Loader.set wrote it
	key := Key{Name: string(args[1])}
	if last := len(args) - 1; last > 3 { // PXAT comes last
		key.ExpireAt, _ = protocol.ParseInt(args[last])
	}

	var out protocol.Writer
	l.writeRestore(&out, key, rdb.AppendText(nil, args[2]))
	return takeFrame(&out)
}

const errExists = respconn.ReplyError("BUSYKEY Target key name already exists.")

// refusalIn returns the text of an error reply, and "" for any other reply.
func refusalIn(r protocol.Reply) respconn.ReplyError {
	if r.Kind != protocol.ErrorKind {
		return ""
	}
	return respconn.ReplyError(r.Str)
}

// settle counts a key or reports its refusal. again means that an earlier attempt may have stored the key.
func (l *Loader) settle(key Key, refusal respconn.ReplyError, again bool) error {
	switch exists := strings.HasPrefix(string(refusal), "BUSYKEY"); {
	case refusal == "" || exists && again:
		l.keys.Add(1)
		if l.o.Stored != nil {
			l.o.Stored.Add(1)
		}
	case l.o.Refused != nil:
		return l.o.Refused(key, refusal)
	case exists:
		l.there.Add(1)
	default:
		return fmt.Errorf("the server rejected %s: %w", about(key.Name), refusal)
	}
	return nil
}

// add queues the command that was written to l.out.
func (l *Loader) add(key Key, instead func(denied []byte) []byte, done func(r protocol.Reply, again bool) error) error {
	l.o.Writing(key)
	c := &command{key: key.Name, slot: slotOf(key.Name), frame: takeFrame(&l.out), done: done, instead: instead}
	if len(c.frame) > unbatchedBytes {
		l.send(l.to, batch{db: key.DB, commands: []*command{c}})
		return context.Cause(l.ctx)
	}
	b := &l.pending[layout.New(slotRanges).OfSlot(c.slot)]
	if b.db != key.DB {
		l.dispatch(b)
	}
	b.db, b.commands, b.bytes = key.DB, append(b.commands, c), b.bytes+len(c.frame)
	switch n := len(b.commands); {
	case n >= batchCommands || b.bytes >= pendingBytes:
		l.dispatch(b)
		return context.Cause(l.ctx)
	case n >= eagerCommands:
		l.offer(b)
	}
	return nil
}

// offer dispatches a batch if a connection is idle. All slot ranges fill at the same rate, so
// with full batches only, the server and the parser would take turns instead of running together.
func (l *Loader) offer(b *batch) {
	select {
	case l.batches <- *b:
		b.reset()
	default:
	}
}

func (l *Loader) dispatch(b *batch) {
	if len(b.commands) == 0 {
		return
	}
	select {
	case l.batches <- *b:
	case <-l.ctx.Done():
	}
	b.reset()
}

func (b *batch) reset() { *b = batch{commands: make([]*command, 0, len(b.commands))} }

func (l *Loader) work(t *Target) {
	defer t.Close()
	for b := range l.batches {
		l.send(t, b)
	}
}

func (l *Loader) send(t *Target, b batch) {
	if l.ctx.Err() != nil {
		return
	}
	err := t.Select(l.o.Databases.Target(b.db))
	t.queue = b.commands
	if err = cmp.Or(err, t.Flush()); err != nil {
		l.fail(err)
	}
}

func about(key string) string { return "key " + strconv.Quote(key[:min(len(key), 100)]) }

func slotOf(key string) int { return int(protocol.Slot([]byte(key))) }

func bit(b bool) int {
	if b {
		return 1
	}
	return 0
}

// stringSink is the sink for a value that must be a string.
type stringSink struct {
	rdb.Sink // nil, because a reader calls only String for a string
	take     func(text []byte) error
}

// String implements rdb.Sink.
func (s stringSink) String(text []byte) error { return s.take(text) }

// fieldSink is the sink that reports the expiry times of a hash's fields.
type fieldSink struct {
	rdb.Sink // nil, because a reader calls only Begin and Field for a hash
	l        *Loader
	key      string
}

// Begin implements rdb.Sink.
func (fieldSink) Begin(rdb.Kind, int) error { return nil }

// Field implements rdb.Sink.
func (s fieldSink) Field(_, _ []byte, expireAt int64) error {
	s.l.fieldExpires(s.key, expireAt)
	return nil
}

func (l *Loader) fieldExpires(key string, at int64) {
	if at != 0 && l.o.FieldExpires != nil {
		l.o.FieldExpires(key, at)
	}
}
