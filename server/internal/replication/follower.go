// Package replication implements Redis replication for a node: it follows a master, and it serves
// the commands that replicas and operators send (REPLICAOF, PSYNC, WAIT and so on).
//
// The master may be Redis, Valkey or another cached. It sends a snapshot and then a stream of
// writes, which a [Follower] applies in order. As in Redis, only the master expires and evicts keys.
// An expired key stays until the master deletes it, although readers do not see it. Writes are applied
// at time 0, when nothing has expired, and with absolute deadlines, so the result depends on no clock.
//
// Package replicate implements the wire protocol, and package replicas feeds this node's replicas.
package replication

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/argv"
	"github.com/cachedserver/cached/server/internal/membership"
	"github.com/cachedserver/cached/server/persist"
	"github.com/cachedserver/cached/server/replicas"
	"github.com/cachedserver/cached/server/replicate"
	"github.com/cachedserver/cached/server/script"
	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/tracking"
)

// Dispatcher is the part of command dispatch that the master's commands need.
type Dispatcher interface {
	// IsLocal reports whether cmd is handled by the server instead of the engine.
	IsLocal(cmd *command.Command) bool
	// RunLocal runs such a command without a client.
	RunLocal(c *engine.Call)
	// Record adds a finished data command to the statistics.
	Record(c *engine.Call, ns int64, failed bool)
}

// Node is the node that becomes a replica.
type Node interface {
	// Settings returns the current settings of data commands.
	Settings() *command.Settings
	// EvictToLimit evicts keys until the node is within maxmemory.
	EvictToLimit(now int64)
	// UnblockClients ends all blocking commands.
	UnblockClients()
}

// Options are the dependencies of a Follower.
type Options struct {
	Config     *config.Config
	Engine     *engine.Engine
	Table      *command.Table
	Disk       *persist.Disk
	Replicas   *replicas.Set // the replicas of this node
	Scripts    *script.Interpreter
	Tracking   *tracking.Table
	Cluster    *membership.Membership // nil on a standalone node
	Logger     *slog.Logger
	Dispatcher Dispatcher
	Node       Node

	Dial func(ctx context.Context, addr string) (net.Conn, error)
	Now  func() time.Time
}

// Follower manages a node's link to its master and applies the master's writes.
type Follower struct {
	active atomic.Bool // a master is set

	o    Options
	ks   *store.Keyspace
	mode mode

	changeMu     sync.Mutex         // serializes changes of master; locked before mu
	lastPosition replicate.Position // guarded by changeMu; end of the last link, or origin of the loaded snapshot

	mu   sync.Mutex // guards link, host and port; writers also hold changeMu
	link *replicate.Link
	host string
	port int

	failures      atomic.Int64 // commands of the master that failed on this node
	skipped       atomic.Int64 // failures allowed by replica-skip-unknown-commands
	lastFailure   atomic.Pointer[string]
	halted        atomic.Bool // a failure has stopped replication
	memoryWarning sync.Once

	// The link's goroutine owns these fields.
	call        engine.Call
	out         protocol.Writer
	unsupported error // set if a command of the current batch is not supported
	replaying   bool  // the commands come from an append-only file, not from a master
}

// New returns a Follower that has no master.
func New(o Options) *Follower {
	f := &Follower{o: o, ks: o.Engine.Keyspace(), mode: standalone{}}
	if o.Cluster != nil {
		f.mode = clustered{o.Cluster}
	}
	f.call = engine.Call{Call: command.Call{DB: f.ks.View(), Out: &f.out, NoWait: true, NoTouch: true}}
	return f
}

// Active reports whether the node has a master. Every command calls it, so it must stay inlinable.
func (f *Follower) Active() bool { return f.active.Load() }

// ReadOnly reports whether the node is a replica that refuses writes from clients.
func (f *Follower) ReadOnly() bool { return f.Active() && f.o.Config.Bool("replica-read-only") }

// MasterDown reports whether the node must refuse to serve data because its link is down.
func (f *Follower) MasterDown() bool {
	return f.Active() && !f.o.Config.Bool("replica-serve-stale-data") && f.State() != replicate.Connected
}

// Link returns the link to the master, or nil if there is no master.
func (f *Follower) Link() *replicate.Link {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.link
}

// State returns the state of the link, or replicate.Connect if there is no master.
func (f *Follower) State() replicate.State {
	if l := f.Link(); l != nil {
		return l.State()
	}
	return replicate.Connect
}

// Master returns the address of the current or most recent master.
func (f *Follower) Master() (host string, port int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.host, f.port
}

// Failures returns the number of commands from the master that failed on this node.
func (f *Follower) Failures() int64 { return f.failures.Load() }

// LastFailure describes the most recent failure. It returns "" if there was none.
func (f *Follower) LastFailure() string {
	if text := f.lastFailure.Load(); text != nil {
		return *text
	}
	return ""
}

// Offset returns the replication offset of a link, or -1 before its first sync.
func Offset(l *replicate.Link) int64 {
	if p := l.Position(); p.ID != "" {
		return p.Offset
	}
	return -1
}

// Configured reports whether the replicaof setting names a master.
func (f *Follower) Configured() bool { return f.configuredMaster() != nil }

func (f *Follower) configuredMaster() []string {
	words := f.o.Config.Words("replicaof")
	if len(words) != 2 || argv.Is([]byte(words[0]), "NO") {
		return nil
	}
	return words
}

// Start follows the configured master, if any. from is the origin of the data that was loaded from
// disk; unless it is zero, the first link tries to resume there.
func (f *Follower) Start(from persist.Origin) error {
	if from != (persist.Origin{}) {
		f.lastPosition = replicate.Position{ID: from.ID, Offset: from.Offset, DB: from.DB}
	}
	words := f.configuredMaster()
	if words == nil {
		return nil
	}
	port, err := strconv.Atoi(words[1])
	if err != nil {
		return fmt.Errorf("invalid port %q in replicaof", words[1])
	}
	_, err = f.follow(words[0], port)
	return err
}

// follow makes the node a replica of the given master. The master's data replaces the node's,
// unless the master can resume from the last position.
func (f *Follower) follow(host string, port int) (already bool, err error) {
	f.changeMu.Lock()
	defer f.changeMu.Unlock()
	link := f.Link()
	if link != nil && f.host == host && f.port == port {
		return true, nil
	}
	if link != nil {
		link.End(false)
		f.lastPosition = link.Position()
	}
	f.active.Store(true)
	f.o.Node.UnblockClients()
	f.o.Replicas.Drop()
	f.failures.Store(0)
	f.skipped.Store(0)
	f.lastFailure.Store(nil)
	f.halted.Store(false)
	f.setMaster(host, port)
	f.setLink(replicate.Follow(f.linkOptions(), f.lastPosition))
	f.o.Logger.Warn("replicating from a master; its data will replace the data on this node", "master", f.address())
	return false, f.o.Config.Put("replicaof", host, strconv.Itoa(port))
}

// promote stops replication. When it returns, everything received from the master has been applied.
func (f *Follower) promote() error {
	f.changeMu.Lock()
	defer f.changeMu.Unlock()
	link := f.Link()
	if link == nil {
		return nil
	}
	loading := link.State() == replicate.Syncing
	link.End(true)
	at := link.Position()
	f.lastPosition = replicate.Position{}
	f.setLink(nil)
	f.active.Store(false)
	log := f.o.Logger.Info
	if n := f.failures.Load(); n > 0 || loading {
		log = f.o.Logger.Error
	}
	log("replication stopped; this node now accepts writes", "master", f.address(), "offset", at.Offset,
		"failed_commands", f.failures.Load(), "snapshot_cut_off", loading)
	return f.o.Config.Put("replicaof", "no", "one")
}

// Close ends the link, without changing the configuration.
func (f *Follower) Close() {
	f.changeMu.Lock()
	defer f.changeMu.Unlock()
	if link := f.Link(); link != nil {
		link.End(false)
	}
}

func (f *Follower) setMaster(host string, port int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.host, f.port = host, port
}

func (f *Follower) setLink(l *replicate.Link) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.link = l
}

// address returns the master's address. The caller holds changeMu.
func (f *Follower) address() string { return net.JoinHostPort(f.host, strconv.Itoa(f.port)) }

func (f *Follower) linkOptions() replicate.Options {
	cfg := f.o.Config
	addr := f.address()
	return replicate.Options{
		Dial:    func(ctx context.Context) (net.Conn, error) { return f.o.Dial(ctx, addr) },
		Refresh: f.readHandshakeSettings,
		Timeout: func() time.Duration { return time.Duration(cfg.Int("repl-timeout")) * time.Second },
		Limits:  f.limits(),
		To:      f,
		Fsync:   f.o.Disk.Flush,
		Log:     f.o.Logger.With("master", addr),
	}
}

// readHandshakeSettings runs for each connection, so that a retry uses values changed by CONFIG SET.
func (f *Follower) readHandshakeSettings(o *replicate.Options) {
	cfg := f.o.Config
	o.User, o.Password = cfg.String("masteruser"), cfg.String("masterauth")
	o.Announce, o.Port = cfg.String("replica-announce-ip"), int(cmp.Or(cfg.Int("replica-announce-port"), cfg.Int("port")))
}

// minBulkLimit is the argument size that a master may always send, even if clients may not.
const minBulkLimit = 512 << 20

func (f *Follower) limits() protocol.Limits {
	return protocol.Limits{MaxBulk: int(max(f.o.Config.Int("proto-max-bulk-len"), minBulkLimit))}
}
