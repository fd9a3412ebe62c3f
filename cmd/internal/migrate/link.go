package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cmd/internal/load"
	"github.com/cachedserver/cached/internal/errcode"
	"github.com/cachedserver/cached/internal/respconn"
	"github.com/cachedserver/cached/server/rdb"
	"github.com/cachedserver/cached/server/replicate"
	"github.com/cachedserver/cached/server/store"
)

// shard is a part of the source that has its own replication stream.
type shard struct {
	node      *node
	partition string                         // number in a cached cluster; otherwise ""
	request   []string                       // starts the stream; nil for PSYNC
	link      atomic.Pointer[replicate.Link] // nil: not opened yet
	stopAt    atomic.Pointer[int64]          // the offset at which the link waits; see recopy.go
	ledger    *store.Ledger                  // see ledgerOf

	failoverStuck bool // see watchPrimaries
}

func (sh *shard) loaded() bool {
	link := sh.link.Load()
	return link != nil && link.Figures().Full > 0
}

// follower receives the snapshot and the commands of one shard.
type follower struct {
	*attempt
	shard          *shard
	dialed, loaded bool
}

const linkTimeout = time.Minute

// openLinks opens the partitions of a cached cluster one at a time, because a node buffers the
// writes to a partition for as long as its snapshot is being read.
func (a *attempt) openLinks() {
	for _, sh := range a.source.shards {
		f := &follower{attempt: a, shard: sh}
		o := replicate.Options{
			Dial: f.dial, To: f, Observer: true, Request: sh.request, Log: slog.New(slog.DiscardHandler),
			Timeout: func() time.Duration { return linkTimeout },
		}
		sh.link.Store(replicate.Follow(o, replicate.Position{}))
		for sh.partition != "" && !sh.loaded() {
			if sleep(a.ctx, time.Millisecond) != nil {
				return
			}
		}
	}
}

func (a *attempt) closeLinks() {
	for _, sh := range a.source.shards {
		if link := sh.link.Load(); link != nil {
			link.End(false)
		}
	}
}

// checkLinks returns an error if a link broke before its snapshot was copied.
func (a *attempt) checkLinks() error {
	for _, sh := range a.source.shards {
		link := sh.link.Load()
		if link == nil {
			continue
		}
		if state := link.Figures(); state.Full == 0 && state.Broken != nil {
			if reply := errcode.Reply(state.Broken); errors.Is(state.Broken, replicate.ErrSyncRefused) && !isTransient(reply) {
				return errNoReplication(fmt.Errorf("%s replied: %s", sh.node.addr, reply))
			}
			return fmt.Errorf("the replication link to the source %s failed: %w", sh.node.addr, state.Broken)
		}
	}
	return nil
}

func (f *follower) dial(context.Context) (net.Conn, error) {
	if f.dialed && f.shard.partition != "" { // a feed cannot be resumed
		f.fail(fmt.Errorf("replication of partition %s from the source node %s was interrupted", f.shard.partition, f.shard.node.addr))
	}
	if link := f.shard.link.Load(); link != nil && isAccessError(link.Figures().Broken) {
		f.fail(permanent("the source %s refused the replication link: %w", f.shard.node.addr, link.Figures().Broken))
	}
	if f.ctx.Err() != nil {
		return nil, context.Cause(f.ctx)
	}
	if f.dialed {
		f.printf("The replication link to the source %s broke; reconnecting.", f.shard.node.addr)
	}
	f.dialed = true
	return f.From.Dial(f.shard.node.addr)
}

// Load implements replicate.Follower.
func (f *follower) Load(_ context.Context, in io.Reader) (db int, err error) {
	if f.loaded {
		err = fmt.Errorf("cannot resume replication from %s after a disconnect. If this recurs, raise repl-backlog-size and the replica client-output-buffer-limit on that server", f.shard.node.addr)
	} else {
		f.loaded = true
		err = f.withLoader(func(c *load.Loader) error { return f.copySnapshot(c, in) })
	}
	if err != nil {
		f.fail(err)
	}
	return 0, err
}

// withLoader runs copy, and waits until the target has stored all keys.
func (a *attempt) withLoader(copy func(*load.Loader) error) error {
	const connections = 4
	to := load.NewTarget(a.To.Dial, a.target.addrs...)
	defer to.Close()
	c := load.New(a.ctx, to, load.Options{
		Server: a.target.server, Databases: a.Databases, Connections: connections, UseSet: true, Stored: &a.copied,
		Writing:      func(key load.Key) { a.written.add(key.DB, key.Name) },
		FieldExpires: func(key string, at int64) { a.replay.fieldTimes.add([]byte(key), periodAt(at)) },
		Refused: func(key load.Key, reply respconn.ReplyError) error {
			if a.Scan && strings.HasPrefix(string(reply), "BUSYKEY") { // SCAN can return a key twice
				return nil
			}
			return a.rejected(key.DB, key.Name, "its value", string(reply))
		},
	})
	err := copy(c)
	_, closeErr := c.Close()
	return cmp.Or(err, closeErr)
}

func (f *follower) copySnapshot(c *load.Loader, in io.Reader) error {
	rd, err := rdb.NewReader(in, rdb.Limits{})
	if err == nil {
		rd.Aside = f.readThroughNotes(c)
	}
	for err == nil {
		var e *rdb.Entry
		if e, err = rd.Next(); err == io.EOF {
			return nil
		} else if err == nil {
			err = f.copyEntry(c, rd, e)
		}
	}
	if errors.Is(err, rdb.ErrVersion) || errors.Is(err, rdb.ErrUnknown) || errors.Is(err, rdb.ErrModule) {
		err = permanentError{err}
	}
	return fmt.Errorf("cannot copy the data from %s: %w", f.shard.node.addr, err)
}

func (f *follower) copyEntry(c *load.Loader, rd *rdb.Reader, e *rdb.Entry) error {
	if e.Function != nil {
		return f.Apply(0, [][][]byte{{[]byte("FUNCTION"), []byte("LOAD"), e.Function}})
	}
	if !f.Databases.Has(e.DB) {
		return rd.Skip()
	}
	key := load.Key{DB: e.DB, Name: string(e.Key)}
	if _, supported := e.Type.Kind(); !supported {
		if err := rd.Skip(); err != nil {
			return fmt.Errorf("key %s: %w", quote(key.Name), err)
		}
		return f.unsupported(key.DB, key.Name, "its type is not supported")
	}
	f.retention.See(f.Databases.Describe(load.KeyOf(e), e.Type, rd.IsInteger()))
	if e.Lease != nil {
		return f.copyLeased(c, key, rd, e)
	}
	if isHeld(e.ExpireAt) {
		return f.unsupported(key.DB, key.Name, reservedTimeReason)
	}
	key.ExpireAt = held(e.ExpireAt)
	return c.Entry(key, rd, e)
}

// Apply implements replicate.Follower.
func (f *follower) Apply(db int, commands [][][]byte) error {
	f.awaitRecopy()
	if f.WritersStopped {
		f.countWrites(db, commands)
	}
	return f.replay.locked(func() error { return f.replay.addAll(f.shard, db, commands) })
}

var errBehind = errors.New("timed out waiting for the target to catch up with the source")

// catchUp waits until the target has applied every write that the source acknowledged before the
// call. It returns how many bytes the links were behind.
func (a *attempt) catchUp(timeout time.Duration) (behind int64, err error) {
	began := time.Now()
	deadline := began.Add(timeout)
	ends := make([]replicate.Position, len(a.source.shards))
	for i, sh := range a.source.shards {
		if ends[i], err = sh.end(); err != nil {
			return 0, err
		}
		behind += max(ends[i].Offset-sh.link.Load().Position().Offset, 0)
	}
	for i, sh := range a.source.shards {
		for !sh.reached(ends[i]) {
			if time.Now().After(deadline) {
				return behind, errBehind
			}
			if err := sleep(a.ctx, time.Millisecond/2); err != nil {
				return behind, err
			}
		}
	}
	return behind, a.replay.locked(func() error {
		a.replay.tags.caughtUp(began)
		return a.replay.flush()
	})
}

// end returns the current end of the shard's stream.
func (sh *shard) end() (replicate.Position, error) {
	if sh.partition != "" {
		id := sh.link.Load().Position().ID
		r, err := sh.node.do("FEED", "OFFSET", sh.partition, id)
		return replicate.Position{ID: id, Offset: r.Int}, err
	}
	info, err := sh.node.info("replication")
	return replicate.Position{ID: info["master_replid"], Offset: info.int("master_repl_offset")}, err
}

func (sh *shard) reached(end replicate.Position) bool {
	at := sh.link.Load().Position()
	return at.ID == end.ID && at.Offset >= end.Offset
}
