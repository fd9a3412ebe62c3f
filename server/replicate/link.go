package replicate

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/internal/errtext"
	"github.com/cachedserver/cached/protocol"
)

// Follower is where a link brings what its master sends. Its methods are called
// by one goroutine. Their errors end the connection.
type Follower interface {
	// Load replaces all that there is by the snapshot that in holds. It returns the
	// database that the stream behind the snapshot begins in: a master that follows
	// another passes on its master's stream, which does not select it again.
	Load(ctx context.Context, in io.Reader) (db int, err error)

	// Apply runs a command on a database; several happen at one instant. The
	// arguments are good during the call only.
	Apply(db int, commands [][][]byte) error
}

// Options are fixed for the life of a link.
type Options struct {
	Dial     func(ctx context.Context) (net.Conn, error)
	User     string // "" with a password: the default one
	Password string
	Port     int    // where this node listens, as told to the master
	Announce string // address told to the master, "" for that of the connection
	Timeout  func() time.Duration
	Limits   protocol.Limits
	To       Follower
	Log      *slog.Logger

	// Fsync, if set, gets the applied commands onto disk, and reports whether it succeeded.
	Fsync func() bool

	// Request replaces PSYNC, for a master that replies to another command in the same way.
	Request []string

	// Observer marks a follower that cannot take over from the master. It never acknowledges its
	// real offset, so FAILOVER does not choose it and WAIT does not count it.
	Observer bool

	// Refresh, if set, updates User, Password, Port and Announce before each handshake.
	Refresh func(*Options)
}

// Link is a connection to a master that is made again whenever it breaks.
type Link struct {
	o      Options
	cancel context.CancelCauseFunc
	done   chan struct{}

	state   atomic.Int32
	read    atomic.Int64 // bytes of the stream that came
	heard   atomic.Int64 // ms, when the master was last heard of
	down    atomic.Int64 // ms, since when the link is not up
	full    atomic.Int64 // snapshots that were taken
	partial atomic.Int64 // times that the link went on where it stopped
	ending  atomic.Bool  // it shall take what has come and end

	applying sync.Mutex // held while a command is applied and at moves past it; before mu

	mu   sync.Mutex // guards what follows
	conn net.Conn   // nil: none
	at   Position   // up to where the master's history was applied
	last error      // why the link last broke
}

// State is what a link is at.
type State int32

// The states, in the order in which they follow each other.
const (
	Connect State = iota // waits to try again
	Connecting
	Syncing // takes a snapshot
	Connected
)

// String returns Redis's word for the state, as ROLE shows it.
func (s State) String() string {
	return [...]string{"connect", "connecting", "sync", "connected"}[s]
}

// Position is a place in a master's history. A master that goes on from there does
// not repeat which database is selected, so a follower has to know it.
type Position struct {
	ID     string // "": unknown
	Offset int64
	DB     int // selected by the stream up to here; masters need not know it
}

const (
	retry      = time.Second     // between two attempts
	retryMost  = 8 * time.Second // the same if the snapshot cannot be taken
	ackPeriod  = time.Second
	quiet      = 50 * time.Millisecond // of silence: all that was on the way has come
	patience   = 2 * time.Second       // with a master that goes on sending
	dialLimit  = 5 * time.Second
	readBuffer = 64 << 10
)

// Follow makes a link, which begins at a position, or with a snapshot.
func Follow(o Options, from Position) *Link {
	ctx, cancel := context.WithCancelCause(context.Background())
	l := &Link{o: o, cancel: cancel, done: make(chan struct{}), at: from}
	l.down.Store(time.Now().UnixMilli())
	go l.run(ctx)
	return l
}

// End ends the link. With take, what the master has sent and is on the way is
// applied before; it returns when that is done.
func (l *Link) End(take bool) {
	if take && l.State() == Connected {
		l.ending.Store(true)
		l.hurry()
		select {
		case <-l.done:
		case <-time.After(2 * patience):
		}
	}
	l.cancel(errEnded)
	l.hangUp()
	<-l.done
}

// errCopy is wrapped by what fails of taking a snapshot.
var errCopy = errors.New("cannot load the master's snapshot")

var errEnded = errors.New("the replication link was closed")

var errFeedEnded = errors.New("this node has stopped serving replicas")

// hurry has a reader that waits look at ending.
func (l *Link) hurry() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conn != nil {
		l.conn.SetReadDeadline(time.Now().Add(quiet))
	}
}

// Break closes the connection if there is one that fits. The link then makes another.
func (l *Link) Break(fits func(remote, local string) bool) bool {
	if s := l.State(); s != Syncing && s != Connected {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !fits(l.conn.RemoteAddr().String(), l.conn.LocalAddr().String()) {
		return false
	}
	l.conn.Close()
	return true
}

func (l *Link) hangUp() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conn != nil {
		l.conn.Close()
	}
}

// State is what the link is at.
func (l *Link) State() State { return State(l.state.Load()) }

// Position is up to where the master's history was applied.
func (l *Link) Position() Position {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.at
}

// Still calls f with the position while nothing of the master's is applied.
func (l *Link) Still(f func(Position)) {
	l.applying.Lock()
	defer l.applying.Unlock()
	f(l.Position())
}

// moveTo notes how far the master's history was applied.
func (l *Link) moveTo(p Position) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.at = p
}

// Figures are what INFO shows of a link.
type Figures struct {
	State         State
	Heard         int64 // ms, when the master was last heard of; 0: never
	Down          int64 // ms, since when the link is down; 0: it is up
	Bytes         int64 // of the stream that came
	Full, Partial int64 // syncs
	Broken        error // why it last broke
}

// Figures are the link's.
func (l *Link) Figures() Figures {
	l.mu.Lock()
	defer l.mu.Unlock()
	return Figures{
		State: l.State(), Heard: l.heard.Load(), Down: l.down.Load(), Bytes: l.read.Load(),
		Full: l.full.Load(), Partial: l.partial.Load(), Broken: l.last,
	}
}

func (l *Link) run(ctx context.Context) {
	defer close(l.done)
	wait := retry
	for ctx.Err() == nil {
		copies, err := l.full.Load(), l.once(ctx)
		if wait = min(2*wait, retryMost); !errors.Is(err, errCopy) && !errors.Is(err, ErrUnread) || l.full.Load() > copies {
			wait = retry // a copy that fails is dear to the master, and what is not known stays so
		}
		l.down.CompareAndSwap(0, time.Now().UnixMilli())
		l.state.Store(int32(Connect))
		if ctx.Err() != nil || l.ending.Load() {
			return
		}
		l.broke(err)
		select {
		case <-ctx.Done():
		case <-time.After(wait):
		}
	}
}

// broke notes why the link broke, and says so unless it has just said the same.
func (l *Link) broke(err error) {
	l.mu.Lock()
	again := l.last != nil && l.last.Error() == err.Error()
	l.last = err
	l.mu.Unlock()
	if !again {
		l.o.Log.Error("cannot replicate from the master; retrying", "err", err)
	}
}

// session is one connection of a link.
type session struct {
	*Link
	conn    net.Conn
	in      *bufio.Reader
	sending sync.Mutex // one writer at a time: acknowledgements come from two sides
}

// once is the life of one connection.
func (l *Link) once(ctx context.Context) error {
	l.state.Store(int32(Connecting))
	dial, stop := context.WithTimeout(ctx, dialLimit)
	defer stop()
	conn, err := l.o.Dial(dial)
	if err != nil {
		return fmt.Errorf("cannot connect: %w", err)
	}
	defer conn.Close()
	l.mu.Lock()
	l.conn = conn
	l.mu.Unlock()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	s := &session{Link: l, conn: conn, in: bufio.NewReaderSize(patient{conn, l}, readBuffer)}
	if err := s.greet(); err != nil {
		return err
	}
	if err := s.sync(ctx); err != nil {
		return err
	}
	l.state.Store(int32(Connected))
	l.down.Store(0)
	l.mu.Lock()
	l.last = nil
	l.mu.Unlock()
	over := make(chan struct{})
	defer close(over)
	go s.acknowledge(over)
	return s.stream()
}

// patient reads from a master that may be silent for a time.
type patient struct {
	conn net.Conn
	l    *Link
}

// Read reads what comes, and gives up when nothing does for too long, or shall any
// more.
func (p patient) Read(b []byte) (int, error) {
	wait := p.l.o.Timeout()
	if p.l.ending.Load() {
		wait = quiet
	}
	p.conn.SetReadDeadline(time.Now().Add(wait))
	n, err := p.conn.Read(b)
	if errors.Is(err, os.ErrDeadlineExceeded) && p.l.ending.Load() && wait != quiet {
		p.conn.SetReadDeadline(time.Now().Add(quiet))
		n, err = p.conn.Read(b) // it was told to end while it waited
	}
	if n > 0 {
		p.l.heard.Store(time.Now().UnixMilli())
	}
	if errors.Is(err, os.ErrDeadlineExceeded) && !p.l.ending.Load() {
		err = errtext.Reword(err, "no data received for %gs", wait.Seconds())
	}
	return n, err
}
