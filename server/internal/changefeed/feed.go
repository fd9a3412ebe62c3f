package changefeed

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/replicate"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/shard/fsm"
	"github.com/cachedserver/cached/server/store"
)

const (
	pingInterval = time.Second
	// drainTimeout is how long the reader of an ended feed has to read the buffered commands and the error.
	drainTimeout = 10 * time.Second
	// limitInterval is how many bytes a feed may grow by between checks of the memory limit.
	limitInterval = 64 << 10
)

// Client is the connection that reads a feed.
type Client interface {
	// Send sends b when the connection has room for it. b must not change afterwards.
	Send(ctx context.Context, b []byte) error
}

// feed buffers the changes of a partition for one client. It implements fsm.Observer.
type feed struct {
	source    *Source
	partition int
	id        string
	commands  *replicate.Feed
	reader    *replicate.Reader

	open  context.Context // canceled, with the reason, when the feed accepts no more changes
	end   context.CancelCauseFunc
	abort func() // drops the buffered commands of an ended feed

	largest   atomic.Int64                   // bytes of the largest record so far
	unchecked atomic.Int64                   // bytes appended since the last check of the limit
	snapshot  atomic.Pointer[store.Snapshot] // nil unless it is being sent
}

// serve sends a feed to a client until the feed or ctx ends. It returns nil if the client was told why.
func (s *Source) serve(ctx context.Context, partition int, expected admin.ExpectedLayout, client Client) error {
	ctx, abort := context.WithCancel(ctx)
	defer abort()
	f := s.newFeed(ctx, abort, partition)
	defer f.close()
	sn, err := s.subscribe(ctx, f, expected)
	if err != nil {
		return client.Send(ctx, errorLine(err))
	}
	s.o.Logger.Info("started streaming a partition's changes to a client (FEED SYNC)", "partition", partition, "keys", sn.Keys())
	if err = f.sendSnapshot(sn, client); err == nil {
		err = f.sendCommands(ctx, client)
	}
	f.End(err)
	s.o.Logger.Info("stopped streaming a partition's changes to a client (FEED SYNC)", "partition", partition, "why", f.reason())
	return err
}

// subscribe starts a feed in the layout that its client expects. From then on, the subscription postpones a split.
func (s *Source) subscribe(ctx context.Context, f *feed, expected admin.ExpectedLayout) (*store.Snapshot, error) {
	pass, ok := s.o.Shards.Enter()
	if !ok {
		return nil, errUnavailable(f.partition)
	}
	defer pass.Leave()
	if err := s.checkLayout(f.partition, expected); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	sn, err := s.o.Shards.Subscribe(ctx, f.partition, f)
	if err != nil {
		return nil, errUnavailable(f.partition)
	}
	return sn, nil
}

func (s *Source) checkLayout(partition int, expected admin.ExpectedLayout) error {
	return expected.Check(partition, s.o.Shards.Layout().Durable().Count(), s.o.Member.Node().Meta().Split != nil, s.o.Shards.Colocation().Version)
}

func (s *Source) newFeed(ctx context.Context, abort func(), partition int) *feed {
	f := &feed{source: s, partition: partition, abort: abort}
	f.open, f.end = context.WithCancelCause(ctx)
	f.commands = replicate.NewFeed(replicate.FeedOptions{
		Plain:  s.plain,
		Keep:   func() int64 { return 0 },
		Charge: s.o.Keyspace.Account(reserve.Feeds),
	})
	reader, start := f.commands.Attach()
	f.reader, f.id = reader, start.ID
	s.add(f)
	return f
}

// plain rewrites a command as standalone replication does. It keeps the commands that Redis 7.2 lacks,
// because only the client knows whether its target has them.
func (s *Source) plain(args [][]byte, now int64) (plain [][]byte, foreign bool) {
	if cmd, err := s.o.Table.Resolve(args); err == nil {
		args, _ = command.PlainAtSource(cmd, args, now)
	}
	return args, false
}

// Observe implements fsm.Observer.
func (f *feed) Observe(c fsm.Change) {
	if c.Kind == fsm.Interrupted {
		f.End(c.Err)
	}
	if f.open.Err() != nil {
		return
	}
	size := int64(len(c.Record))
	f.largest.Store(max(f.largest.Load(), size))
	f.commands.Append(c.Record)
	if f.unchecked.Add(size) >= limitInterval || f.snapshot.Load() != nil {
		f.unchecked.Store(0)
		f.source.enforceLimit()
	}
}

// End stops the feed. Only the first reason counts.
func (f *feed) End(why error) { f.end(why) }

// tell adds a command that does not come from the partition.
func (f *feed) tell(args ...[]byte) {
	f.source.mu.Lock() // keeps close from freeing the buffer in between
	defer f.source.mu.Unlock()
	if f.open.Err() == nil {
		f.commands.Tell(args...)
	}
}

// backlog returns the bytes that count against the memory limit: the unsent commands and the values that
// the snapshot has preserved. The largest record is exempt, so that any write fits.
func (f *feed) backlog() int64 {
	if f.open.Err() != nil {
		return 0
	}
	n := f.reader.Lag() - f.largest.Load()
	if sn := f.snapshot.Load(); sn != nil {
		n += sn.Copies()
	}
	return max(n, 0)
}

// err returns the reply that explains why the feed has ended, or nil if it is open.
func (f *feed) err() error {
	if f.open.Err() == nil {
		return nil
	}
	return errEnded(f.partition, f.reason())
}

func (f *feed) reason() error {
	if why := context.Cause(f.open); why != context.Canceled {
		return why
	}
	return errDisconnected
}

func (f *feed) close() {
	f.End(nil)
	f.source.o.Shards.Unsubscribe(f.partition, f)
	f.source.remove(f)
	f.commands.Close()
}

// sendSnapshot sends and closes the snapshot. It includes expired keys, whose deletions follow in the feed.
func (f *feed) sendSnapshot(sn *store.Snapshot, client Client) error {
	f.snapshot.Store(sn)
	defer f.snapshot.Store(nil)
	out, mark := clientWriter{f.open, client}, replicate.NewID()
	if _, err := fmt.Fprintf(out, "+FULLRESYNC %s 0\r\n$EOF:%s\r\n", f.id, mark); err != nil {
		sn.Close()
		return err
	}
	part := fmt.Sprintf("partition %d of %d", f.partition, f.source.o.Shards.Layout().Durable().Count())
	if _, err := f.source.o.Disk.SnapshotOfPart(part).StreamMarked(f.open, sn, out); err != nil {
		return err
	}
	_, err := out.Write([]byte(mark))
	return err
}

// sendCommands sends the commands as they arrive. When the feed ends, it sends the remaining commands
// and then the error, which must not interrupt a command.
func (f *feed) sendCommands(ctx context.Context, client Client) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(f.open, func() { time.AfterFunc(drainTimeout, cancel) })()
	ping := time.NewTicker(pingInterval)
	defer ping.Stop()
	for f.open.Err() == nil {
		if err := f.flush(ctx, client); err != nil {
			return err
		}
		select {
		case <-f.reader.Wake():
		case <-f.open.Done():
		case <-ping.C:
			f.tell([]byte("PING"))
		}
	}
	if err := f.flush(ctx, client); err != nil {
		return err
	}
	return client.Send(ctx, errorLine(f.err()))
}

// flush sends the buffered commands. They always end with a complete record.
func (f *feed) flush(ctx context.Context, client Client) error {
	for {
		b, err := f.reader.Next()
		if b == nil {
			return err
		}
		if err := client.Send(ctx, b); err != nil {
			return err
		}
	}
}

// offset returns the end of the feed, after the writes that began before the call have reached it.
func (f *feed) offset() (int64, error) {
	ctx, cancel := context.WithTimeout(f.open, waitTimeout)
	defer cancel()
	waitErr := f.source.o.Shards.AwaitPublished(ctx, f.partition)
	offset := f.commands.Position().Offset
	if err := f.err(); err != nil {
		return 0, err
	}
	if waitErr != nil {
		return 0, errUnavailable(f.partition)
	}
	return offset, nil
}

// clientWriter adapts a Client to io.Writer.
type clientWriter struct {
	ctx    context.Context
	client Client
}

func (w clientWriter) Write(b []byte) (int, error) {
	return len(b), w.client.Send(w.ctx, slices.Clone(b))
}
