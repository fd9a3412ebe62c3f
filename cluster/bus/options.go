package bus

import (
	"crypto/tls"
	"log/slog"
	"net/netip"
	"time"

	"github.com/cachedserver/cached/cluster/boottime"
	"github.com/cachedserver/cached/cluster/secret"
)

// NodeID names a node for good; its addresses and incarnations change.
type NodeID = string

// Passwords are those of users who may do everything as clients, as what proves them.
type Passwords interface {
	// Own is what this node proves, with the user's name; nil: it cannot.
	Own() (user string, proof *secret.Secret)
	// Of are those of a user. There may be several.
	Of(user string) []*secret.Secret
}

// HasPassword reports whether p, which may be nil, has a password to present at the moment.
func HasPassword(p Passwords) bool {
	if p == nil {
		return false
	}
	_, proof := p.Own()
	return proof != nil
}

// Options of a bus, a field for each setting. Zero fields take the defaults told.
type Options struct {
	Self        NodeID // required; must not hold '#'
	Incarnation uint64 // of this process's life; a peer that meant another is refused
	Listen      string // "host:port" for TCP and UDP; port 0 takes a free one
	ClusterName string // must be the same on all
	ClusterID   string // "": none yet (see SetClusterID)

	TLS *tls.Config // nil: plain. Used for both sides: give ClientAuth, ClientCAs, RootCAs, Certificates
	// Secrets are the cluster's: connections have to prove that both sides know one. nil: none.
	// With TLS it is not used. AllowClear puts that off until RequireSecret is called, for a
	// member of a cluster of which not all nodes know the secret.
	Secrets    secret.Ring
	AllowClear bool
	// Passwords let in nodes that do not know the secret yet, and prove this node as long as
	// it knows none. nil: none do.
	Passwords Passwords
	// Admits tells whether an address may connect, or send datagrams; nil: all may.
	Admits  func(from netip.Addr) bool
	Log     *slog.Logger
	Network Network // nil: System
	Faults  Faults  // nil: none
	// Now is a clock that never runs backwards and counts while the machine
	// sleeps; nil: CLOCK_BOOTTIME. Send times told to lease observers are of it.
	Now func() time.Duration

	DialTimeout time.Duration // dial and handshake together; 2 s
	CallTimeout time.Duration // of CallAsync when it gives none; 10 s
	RaftTimeout time.Duration // of votes, and of appends beside their bytes' time; 2 s
	// HeartbeatTimeout is how long a heartbeat's answer is waited for. Raft sends
	// the next one only then, so it is shorter than an election; 400 ms.
	HeartbeatTimeout time.Duration
	// Silence is how long a peer may answer nothing before its connections are given up
	// and calls go by another node; 600 ms, < 0: for ever.
	Silence      time.Duration
	SnapshotRate int64         // bytes a second of all outgoing snapshot streams together, and half of what is read of those that come in; 0: no limit (see SetSnapshotRate)
	StreamStall  time.Duration // a snapshot stream that moves no byte so long is broken; 15 s
	MaxMessage   int           // longest call, answer or append; 1 GiB
	MaxQueued    int           // bytes that may wait for one peer before ErrBusy (the message that crosses it still goes); 64 MiB
	MaxAppend    int           // bytes of entries in one AppendEntries, but always one entry; 16 MiB
	MaxPipeline  int           // appends in flight to one replica; 64
	MaxPipelined int           // bytes of them; 32 MiB
}

func (o Options) withDefaults() Options {
	duration := func(d *time.Duration, def time.Duration) {
		if *d == 0 {
			*d = def
		}
	}
	number := func(n *int, def int) {
		if *n == 0 {
			*n = def
		}
	}
	duration(&o.DialTimeout, 2*time.Second)
	duration(&o.CallTimeout, 10*time.Second)
	duration(&o.RaftTimeout, 2*time.Second)
	duration(&o.HeartbeatTimeout, 400*time.Millisecond)
	duration(&o.Silence, 600*time.Millisecond)
	duration(&o.StreamStall, 15*time.Second)
	number(&o.MaxMessage, 1<<30)
	number(&o.MaxQueued, 64<<20)
	number(&o.MaxAppend, 16<<20)
	number(&o.MaxPipeline, 64)
	number(&o.MaxPipelined, 32<<20)
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Network == nil {
		o.Network = System{}
	}
	if o.Now == nil {
		o.Now = boottime.Now
	}
	return o
}
