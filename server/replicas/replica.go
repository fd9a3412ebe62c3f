package replicas

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/persist"
	"github.com/cachedserver/cached/server/replicate"
)

// Capabilities are what a replica says of itself by REPLCONF before it becomes one.
type Capabilities struct {
	Port    int    // where it listens
	IP      string // "" for the address that it comes from
	Own     bool   // it is a cached
	EOF     bool   // it takes a snapshot of unknown size
	RDBOnly bool   // it wants the snapshot alone
}

// Replica is a client that changes are sent to, or that may be about to ask for them. Its
// capabilities belong to the connection's thread until Start; then a goroutine of its own sends.
type Replica struct {
	Capabilities
	set  *Set
	conn *network.Conn

	taken    atomic.Bool // Start was called
	psync    bool        // by PSYNC: it acknowledges, and hears of offsets
	ctx      context.Context
	stop     context.CancelFunc
	reader   *replicate.Reader
	phase    atomic.Int32 // one of the phases below
	online   atomic.Bool  // what changes is sent
	answered chan struct{}
	acked    atomic.Int64 // offset
	heard    atomic.Int64 // s

	syncedEnd atomic.Int64 // the offset that it has on disk, plus 1; 0 until it reports one

	backlogState
}

// NewReplica returns a connection's replica, which is sent nothing yet.
func (d *Set) NewReplica(c *network.Conn) *Replica {
	r := &Replica{set: d, conn: c, answered: make(chan struct{}, 1)}
	r.ctx, r.stop = context.WithCancel(d.ctx)
	return r
}

// phases of a replica, under Redis's names.
const (
	phaseWait = iota
	phaseBulk
	phaseOnline
)

var phaseNames = [...]string{"wait_bgsave", "send_bulk", "online"}

// Reasons to close the connection of a replica.
var (
	errFollowing = errors.New("this node is no longer a master")
	errSilent    = errors.New("the replica did not respond within repl-timeout")
	errLags      = errors.New("the replica is too far behind and has exceeded client-output-buffer-limit")
)

// language is which feed the replica gets.
func (r *Replica) language() int {
	if r.Own {
		return inOwn
	}
	return inRedis
}

// name is how others know the replica.
func (r *Replica) name() string { return net.JoinHostPort(r.host(), strconv.Itoa(r.Port)) }

func (r *Replica) host() string {
	if r.IP != "" {
		return r.IP
	}
	host, _, _ := net.SplitHostPort(r.conn.RemoteAddr())
	return host
}

// NoteSynced records the offset that a replica has on disk. Redis reports -1 while it has none.
func (r *Replica) NoteSynced(offset int64) { r.syncedEnd.Store(offset + 1) }

// Acknowledge notes how far a replica is.
func (r *Replica) Acknowledge(offset int64) {
	if !r.taken.Load() {
		return
	}
	r.acked.Store(max(offset, r.acked.Load()))
	r.heard.Store(time.Now().Unix())
	select {
	case r.answered <- struct{}{}:
	default:
	}
	r.set.acknowledged()
}

// Start has the replica sent what changes, from a position on if it can be, else all. From here on
// nothing is replied to it: what it is sent, a goroutine sends.
func (r *Replica) Start(from replicate.Position, psync bool, now time.Time) {
	r.psync = psync
	r.taken.Store(true)
	r.conn.SetClass(network.Replica)
	r.heard.Store(time.Now().Unix())
	r.set.add(r, now)
	r.set.work.Go(func() { r.serve(from) })
}

// Stream is Start for a caller that produces the stream itself, with Send. The client does not count as
// a replica of this node. ctx ends with the connection, which is closed when send returns. If send
// returns an error, unsent output is dropped.
func (r *Replica) Stream(send func(ctx context.Context) error) {
	r.taken.Store(true)
	r.conn.SetClass(network.Replica)
	r.set.work.Go(func() {
		if err := send(r.ctx); err != nil {
			r.conn.Kill(err)
			return
		}
		r.conn.Post(func(c *network.Conn) { c.CloseAfterFlush() })
	})
}

// Started tells whether Start was called. Any goroutine may ask.
func (r *Replica) Started() bool { return r != nil && r.taken.Load() }

// Left is told when the connection has closed.
func (r *Replica) Left() {
	r.stop()
	if r.taken.Load() {
		r.set.remove(r)
	}
}

// serve brings a replica up to date and keeps it so, until the connection ends.
func (r *Replica) serve(from replicate.Position) {
	err := r.begin(from)
	if err == nil && r.reader != nil {
		err = r.keepUp()
	}
	if r.reader != nil {
		r.reader.Detach()
		r.resumeEviction()
	}
	switch {
	case r.ctx.Err() != nil:
		r.set.o.Logger.Info("replica disconnected", "replica", r.name())
	case err != nil:
		r.disconnect(err)
	default: // it wanted the snapshot alone
		r.conn.Post(func(c *network.Conn) { c.CloseAfterFlush() })
	}
}

func (r *Replica) disconnect(err error) {
	r.set.o.Logger.Warn("disconnecting a replica", "replica", r.name(), "err", err)
	r.conn.Kill(err)
}

// begin goes on where the replica stopped, or sends it all.
func (r *Replica) begin(from replicate.Position) error {
	d := r.set
	if f := d.feeds[r.language()].Load(); f != nil && from.ID != "" {
		if reader, ok := f.Resume(from); ok {
			d.syncs.resumed.Add(1)
			r.set.o.Logger.Info("replica resumed with a partial resync", "replica", r.name(), "offset", from.Offset)
			r.reader = reader
			r.acked.Store(from.Offset)
			return r.put(fmt.Appendf(nil, "+CONTINUE %s\r\n", f.Position().ID))
		}
	}
	if from.ID != "" && from.ID != "?" {
		d.syncs.refused.Add(1)
	}
	return r.sendAll()
}

// sendAll sends a snapshot, from whose mark on the feed is the replica's.
func (r *Replica) sendAll() error {
	sn, giveBack, err := r.set.o.Disk.Lend(r.ctx)
	if err != nil {
		return err
	}
	defer giveBack()
	r.set.syncs.full.Add(1)
	msg := "starting a full resync of a replica: sending a snapshot, then streaming writes"
	if r.RDBOnly {
		msg = "sending a snapshot to a client that requested only the RDB file"
	}
	r.set.o.Logger.Info(msg, "replica", r.name(), "snapshot_alone", r.RDBOnly)
	var at replicate.Position
	r.resyncing = true
	sn.OnAbort = r.disconnect
	sn.Resync = !r.RDBOnly
	sn.Plain = !r.Own && !r.RDBOnly
	sn.AtMark = func() {
		if r.RDBOnly {
			return
		}
		r.reader, at = r.set.feedIn(r.language()).Attach()
	}
	if r.EOF {
		err = r.stream(sn, &at)
	} else {
		err = r.file(sn, &at)
	}
	if err != nil {
		return err
	}
	r.acked.Store(at.Offset)
	return r.hear()
}

// hear waits for the first answer of one that must load what it got: before that it
// reads nothing else. Tools do not answer.
func (r *Replica) hear() error {
	if !r.psync || !r.EOF || r.RDBOnly {
		return nil
	}
	for began := time.Now(); ; {
		select {
		case <-r.answered:
			return nil
		case <-r.ctx.Done():
			return r.ctx.Err()
		case <-time.After(resyncStall):
			if err := r.checkBacklog(time.Since(began) > r.set.o.Config.Duration("repl-timeout", time.Second)); err != nil {
				return err
			}
		}
	}
}

// greet tells a replica that all comes, and from where on it has the rest.
func (r *Replica) greet(at *replicate.Position) error {
	r.phase.Store(phaseBulk)
	if !r.psync {
		return nil
	}
	id := at.ID
	if id == "" {
		id = r.set.o.RunID
	}
	return r.put(fmt.Appendf(nil, "+FULLRESYNC %s %d\r\n", id, at.Offset))
}

// stream sends the snapshot as it is made, with a mark at its end.
func (r *Replica) stream(sn *persist.Snapshot, at *replicate.Position) error {
	mark := replicate.NewID()
	_, err := sn.Stream(r.ctx, r.set.o.Keyspace, func() (io.Writer, error) {
		if err := r.greet(at); err != nil {
			return nil, err
		}
		return r, r.put([]byte("$EOF:" + mark + "\r\n"))
	})
	if err != nil {
		return err
	}
	return r.put([]byte(mark))
}

// createScratch creates a temporary file in dir. A node without persistence may have a
// read-only dir, and then uses the system's temporary directory.
func createScratch(dir string) (*os.File, error) {
	const pattern = "sync-*.tmp"
	f, err := os.CreateTemp(dir, pattern)
	if err == nil {
		return f, nil
	}
	if f, err := os.CreateTemp("", pattern); err == nil {
		return f, nil
	}
	return nil, fmt.Errorf("cannot create a temporary file for the snapshot: %w. Set dir to a writable directory", err)
}

// file makes the snapshot a file first, for one that must know its size.
func (r *Replica) file(sn *persist.Snapshot, at *replicate.Position) error {
	f, err := createScratch(r.set.o.Config.String("dir"))
	if err != nil {
		return err
	}
	if os.Remove(f.Name()) != nil { // Windows refuses this until the file is closed
		defer os.Remove(f.Name())
	}
	defer f.Close()
	keys := r.set.o.Keys
	out := keys.NewWriter(f)
	done, err := sn.Stream(r.ctx, r.set.o.Keyspace, func() (io.Writer, error) { return lagLimited{r, out}, nil })
	if err == nil {
		err = out.Close()
	}
	if err == nil {
		_, err = f.Seek(0, io.SeekStart)
	}
	if err == nil {
		err = r.greet(at)
	}
	if err == nil {
		err = r.put(fmt.Appendf(nil, "$%d\r\n", done.Bytes))
	}
	if err != nil {
		return err
	}
	text, err := keys.NewReader(f, f.Name())
	if err == nil {
		_, err = io.CopyBuffer(struct{ io.Writer }{r}, struct{ io.Reader }{text}, make([]byte, sendChunk))
	}
	return err
}

// lagLimited is a writer that fails once the replica's backlog exceeds its limit.
type lagLimited struct {
	replica *Replica
	io.Writer
}

func (w lagLimited) Write(b []byte) (int, error) {
	if err := w.replica.checkBacklog(false); err != nil {
		return 0, err
	}
	return w.Writer.Write(b)
}

// Write sends a copy of b.
func (r *Replica) Write(b []byte) (int, error) {
	return len(b), r.put(append([]byte(nil), b...))
}

// What is on its way to a replica at one time: enough for the network, little to
// hold. The rest waits in the feed.
const (
	sendWindow = 1 << 20
	sendChunk  = 256 << 10
	sendLook   = 500 * time.Microsecond
)

func (r *Replica) put(b []byte) error { return r.Send(r.ctx, b) }

// Send sends b, which must not change any more, when there is room. It gives up when ctx ends.
func (r *Replica) Send(ctx context.Context, b []byte) error {
	conn, began := r.conn, time.Now()
	for looks := 0; ; looks++ {
		if looks%4 == 0 {
			if err := r.checkBacklog(time.Since(began) > resyncStall); err != nil {
				return err
			}
		}
		if conn.OutputSize() <= sendWindow && !conn.OutputPressed() {
			break
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		time.Sleep(sendLook)
	}
	conn.Send(b)
	return ctx.Err()
}

// keepUp sends what changes.
func (r *Replica) keepUp() error {
	r.phase.Store(phaseOnline)
	r.online.Store(true)
	r.heard.Store(time.Now().Unix())
	r.set.o.Logger.Info("replica is online; streaming writes to it", "replica", r.name())
	for {
		b, err := r.reader.Next()
		if err != nil {
			return err
		}
		if b != nil {
			if err := r.put(b); err != nil {
				return err
			}
			continue
		}
		r.resyncing = false
		select {
		case <-r.reader.Wake():
		case <-r.ctx.Done():
			return r.ctx.Err()
		}
	}
}
