package network

import (
	"log/slog"
	"net"
	"net/netip"
	"runtime"
	"time"
)

// Options are fixed when a server is made, except for Limits.
type Options struct {
	// Loops is the number of event loops; 0: chosen by GOMAXPROCS. Systems
	// without loops ignore it.
	Loops int
	// Goroutines serves every connection by a goroutine of its own, as is
	// done where there are no loops.
	Goroutines bool
	// Listen, if set, is called instead of binding an address. It implies Goroutines.
	Listen func() net.Listener
	// HandedOver is called by loops at the end of each iteration, if other goroutines do
	// much of the work: they get it then. It returns how much they have been given
	// since the start: while that grows, a loop with nothing to do leaves its processor
	// to them at once. nil: loops do nearly everything themselves.
	HandedOver func() (given uint64)
	// Prefetch is called by a loop with the bytes that several of its connections have sent, right before they
	// are served. It must not change them, or wait. nil: connections are read one by one.
	Prefetch func(loop int, inputs [][]byte)
	// Throttled reports whether the handler is likely to park a connection instead of serving it. Loops then read
	// only ThrottledRead bytes of a new request at first, so that the rest stays in the socket. It may be nil.
	Throttled func() bool
	// Limits are those at the start; [Server.SetLimits] changes them.
	Limits Limits
	// Charge is told of every change in bytes of buffers that connections
	// own, from any goroutine; nil: nobody counts.
	Charge func(delta int64)
	// Commit is called before replies are sent, because they may reveal writes that must be on disk first. It may
	// wait: after 20 to 40 ms, a loop holds the replies and continues. It may be nil.
	Commit func()
	// Committed reports whether Commit has nothing to do. It must not wait, and may be nil.
	Committed func() bool
	// HandshakeFailed is called for each TLS handshake that fails, unless the client has only hung up.
	HandshakeFailed func(from netip.Addr, err error)
	// Log gets what an operator should know; nil: slog.Default().
	Log *slog.Logger
	// Now is the clock; nil: time.Now.
	Now func() time.Time
	// Millis converts a result of Now to the time of commands, in Unix milliseconds; nil: Time.UnixMilli.
	Millis func(time.Time) int64
}

// Limits bound what clients may take. They may change while a server runs.
// Zero means no limit unless the field says otherwise.
type Limits struct {
	MaxClients int
	// Idle closes connections that sent nothing for so long ("timeout").
	// Parked and pub/sub connections and replicas are exempt.
	Idle time.Duration
	// KeepAlive is the time of silence after which TCP probes the peer.
	KeepAlive time.Duration
	// QueryBuffer bounds the bytes of a command that is not yet complete, and of a backlog;
	// 0: 1 GiB ("client-query-buffer-limit").
	QueryBuffer int
	// Output bounds unread replies, by Class ("client-output-buffer-limit").
	Output [classes]OutputLimit
	// Unread is how many bytes of replies a client may leave unread before no
	// further command of its pipeline is executed; 0: 8 MiB. It holds while
	// all clients together left less than UnreadTotal, 0: 64 MiB; above it no
	// client that has unread replies is served. Neither closes a connection.
	Unread, UnreadTotal int
	// CloseStalled reports whether memory is too short to buffer more for stalled subscribers. They are then
	// closed once all clients together exceed UnreadTotal or OverflowTotal. nil: only Output closes them.
	CloseStalled func() bool
	// BufferTotal limits the memory of all buffers while MemoryFull, which may be nil, returns true. Above it,
	// publishers and clients with unread replies wait. Above OverflowTotal, incomplete requests wait too, and
	// stalled clients and lagging subscribers are closed.
	BufferTotal, OverflowTotal int
	MemoryFull                 func() bool
	// Backlogs returns the memory that is kept for replicas, change feeds and snapshots. It shares OverflowTotal with
	// the buffers. expected reports whether a replica or feed exists. Backlogs may be nil.
	Backlogs func() (bytes int64, expected bool)
	// CopiesInput makes input count twice against both totals, because the handler copies a request to run it.
	CopiesInput bool
	// MayClose reports whether OverflowTotal may close a stalled client of class Normal. If it is nil, none is closed.
	MayClose func(*Conn) bool
	// PartialTotal bounds the buffers of incomplete commands and backlogs of all clients
	// together; over it, the client with the largest is cut. 0: 1 GiB.
	PartialTotal int
	// Handshake bounds the time of a TLS handshake; 0: 10 s.
	Handshake time.Duration
	// AcceptsPerCycle is the number of sockets that a listener accepts in a row before other work runs; 0: 10.
	// HandshakesPerCycle is the same for TLS handshakes; 0: 1.
	AcceptsPerCycle, HandshakesPerCycle int
	// Coalesce lets a loop that many clients keep busy pause for some 60 us between short
	// iterations, so that each finds more requests ("io-coalescing").
	Coalesce bool
}

// OutputLimit closes a connection with more than Hard bytes of unread
// replies, or with more than Soft bytes for SoftTime. Zero: no limit.
type OutputLimit struct {
	Hard, Soft int
	SoftTime   time.Duration
}

// Class says which output limit holds for a connection.
type Class uint8

// The classes of redis.conf's client-output-buffer-limit.
const (
	Normal Class = iota
	Replica
	PubSub
	classes
)

// DefaultLimits are redis.conf's.
func DefaultLimits() Limits {
	return Limits{
		MaxClients: 10000,
		KeepAlive:  300 * time.Second,
		Output: [classes]OutputLimit{
			Replica: {Hard: 256 << 20, Soft: 64 << 20, SoftTime: 60 * time.Second},
			PubSub:  {Hard: 32 << 20, Soft: 8 << 20, SoftTime: 60 * time.Second},
		},
	}
}

func (o Options) withDefaults() Options {
	if o.Loops <= 0 {
		o.Loops = defaultLoops(runtime.GOMAXPROCS(0))
	}
	if o.Log == nil {
		o.Log = slog.Default()
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Millis == nil {
		o.Millis = time.Time.UnixMilli
	}
	if o.Charge == nil {
		o.Charge = func(int64) {}
	}
	if o.HandshakeFailed == nil {
		o.HandshakeFailed = func(netip.Addr, error) {}
	}
	if o.Committed == nil {
		always := o.Commit == nil
		o.Committed = func() bool { return always }
	}
	if o.Commit == nil {
		o.Commit = func() {}
	}
	o.Limits = o.Limits.withDefaults()
	return o
}

func (l Limits) withDefaults() Limits {
	orDefault(&l.QueryBuffer, 1<<30)
	orDefault(&l.Unread, 8<<20)
	orDefault(&l.UnreadTotal, 64<<20)
	orDefault(&l.PartialTotal, 1<<30)
	orDefault(&l.AcceptsPerCycle, 10)
	orDefault(&l.Handshake, 10*time.Second)
	return l
}

func orDefault[T int | time.Duration](v *T, def T) {
	if *v == 0 {
		*v = def
	}
}

// defaultLoops leaves threads for workers and the collector on large machines.
func defaultLoops(procs int) int { return max(1, procs/2) }
