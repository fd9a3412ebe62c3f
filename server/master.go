package server

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/argv"
	"github.com/cachedserver/cached/server/persist"
	"github.com/cachedserver/cached/server/replicas"
	"github.com/cachedserver/cached/server/replicate"
)

// redisReplication is the node's part in Redis's replication.
type redisReplication struct {
	master   masterLink    // to the node that this one follows
	replicas *replicas.Set // that follow this node
}

// masterLink is how a node follows a master, Redis, Valkey or another cached: the
// link brings a snapshot and then writes, which are applied here in their order.
//
// The master alone chooses what expires and what is evicted, as in Redis: until it
// says so, expired keys stay, though no reader sees them. Writes of the master are
// applied as of time 0, at which nothing has expired, with times told as points: so
// the outcome depends on nobody's clock.
type masterLink struct {
	srv *Server
	on  atomic.Bool // there is a master

	replicaofMu  sync.Mutex         // REPLICAOF comes one at a time; before mu
	lastPosition replicate.Position // guarded by turn; where the last link ended or the snapshot read at start was taken

	mu   sync.Mutex // guards what follows; held for moments
	link *replicate.Link
	host string
	port int

	faults  atomic.Int64           // commands of the master that failed here
	fault   atomic.Pointer[string] // the last one
	halted  atomic.Bool            // a fault ended the following (stops)
	unread  error                  // guarded by the link; a command of the batch at hand that was not understood
	leftOut atomic.Int64           // commands among the faults that were left out on request

	call engine.Call // of the link's goroutine, as all below
	out  protocol.Writer
	sess *session // for the server's own commands
}

// isReplica tells whether the node has a master.
func (srv *Server) isReplica() bool { return srv.master.on.Load() }

// readOnlyReplica tells whether the master alone writes here.
func (srv *Server) readOnlyReplica() bool {
	return srv.isReplica() && srv.config.Bool("replica-read-only")
}

// masterDown tells whether the node is to serve no data since it does not hear its master.
func (srv *Server) masterDown() bool {
	return srv.isReplica() && !srv.config.Bool("replica-serve-stale-data") && srv.master.state() != replicate.Connected
}

// current is the link, if there is one.
func (f *masterLink) current() *replicate.Link {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.link
}

func (f *masterLink) state() replicate.State {
	if l := f.current(); l != nil {
		return l.State()
	}
	return replicate.Connect
}

// replicateFrom has the node follow a master from now on. What it holds is replaced, unless
// the master goes on from where a link to it, or to one with its history, broke.
func (srv *Server) replicateFrom(host string, port int) (already bool, err error) {
	f := &srv.master
	f.replicaofMu.Lock()
	defer f.replicaofMu.Unlock()
	link := f.current()
	if link != nil && f.host == host && f.port == port {
		return true, nil
	}
	if link != nil {
		link.End(false)
		f.lastPosition = link.Position()
	}
	f.on.Store(true)
	srv.unblockAll()
	srv.replicas.Drop()
	f.faults.Store(0)
	f.leftOut.Store(0)
	f.fault.Store(nil)
	f.halted.Store(false)
	f.name(host, port)
	f.put(replicate.Follow(srv.linkOptions(), f.lastPosition))
	srv.logger.Warn("replicating from a master; its data will replace the data on this node", "master", f.master())
	return false, srv.config.Put("replicaof", host, strconv.Itoa(port))
}

func (f *masterLink) name(host string, port int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.host, f.port = host, port
}

func (f *masterLink) put(l *replicate.Link) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.link = l
}

func (f *masterLink) master() string { return net.JoinHostPort(f.host, strconv.Itoa(f.port)) }

// promote ends the following. What the master has sent is applied when it returns.
func (srv *Server) promote() error {
	f := &srv.master
	f.replicaofMu.Lock()
	defer f.replicaofMu.Unlock()
	link := f.current()
	if link == nil {
		return nil
	}
	loading := link.State() == replicate.Syncing
	link.End(true)
	at := link.Position()
	f.lastPosition = replicate.Position{}
	f.put(nil)
	f.on.Store(false)
	log := srv.logger.Info
	if n := f.faults.Load(); n > 0 || loading {
		log = srv.logger.Error
	}
	log("replication stopped; this node now accepts writes", "master", f.master(), "offset", at.Offset,
		"failed_commands", f.faults.Load(), "snapshot_cut_off", loading)
	return srv.config.Put("replicaof", "no", "one")
}

// closeMasterLink ends the link with the node.
func (srv *Server) closeMasterLink() {
	f := &srv.master
	f.replicaofMu.Lock()
	defer f.replicaofMu.Unlock()
	if link := f.current(); link != nil {
		link.End(false)
	}
}

func (srv *Server) linkOptions() replicate.Options {
	cfg := srv.config
	addr := srv.master.master()
	port := int(cfg.Int("replica-announce-port"))
	if port == 0 {
		port = int(cfg.Int("port"))
	}
	return replicate.Options{
		Dial:     func(ctx context.Context) (net.Conn, error) { return srv.certs.Dial(ctx, addr) },
		User:     cfg.String("masteruser"),
		Password: cfg.String("masterauth"),
		Port:     port,
		Announce: cfg.String("replica-announce-ip"),
		Timeout:  func() time.Duration { return time.Duration(cfg.Int("repl-timeout")) * time.Second },
		Limits:   protocol.Limits{MaxBulk: int(max(cfg.Int("proto-max-bulk-len"), mostOfMaster))},
		To:       &srv.master,
		Log:      srv.logger.With("master", addr),
	}
}

// mostOfMaster is the longest argument that a master may send, whatever clients may.
const mostOfMaster = 512 << 20

// openMasterLink makes what the link's goroutine needs.
func (srv *Server) openMasterLink() {
	f := &srv.master
	f.srv = srv
	f.sess = &session{srv: srv}
	f.sess.identity.Store(srv.nobody)
	f.sess.set(authenticated)
	f.call = engine.Call{Call: command.Call{DB: srv.ks.View(), Out: &f.out, NoWait: true, NoTouch: true}}
}

// configuredMaster is the master that the configuration names; nil: none.
func (srv *Server) configuredMaster() []string {
	words := srv.config.Words("replicaof")
	if len(words) != 2 || argv.Is([]byte(words[0]), "NO") {
		return nil
	}
	return words
}

// replicateAtStart follows the master that the configuration names.
func (srv *Server) replicateAtStart() error {
	words := srv.configuredMaster()
	if words == nil {
		return nil
	}
	port, err := strconv.Atoi(words[1])
	if err != nil {
		return fmt.Errorf("server: replicaof: %w", err)
	}
	_, err = srv.replicateFrom(words[0], port)
	return err
}

// Load replaces all that the node holds by the master's snapshot. Clients get
// LOADING meanwhile.
func (f *masterLink) Load(ctx context.Context, in io.Reader) (db int, err error) {
	at, err := f.srv.disk.Replace(ctx, in, f.clear, f.limitMemory)
	return at.DB, err
}

// Replay runs what Redis has logged, as if a master had sent it. Nothing is served without
// a command that fails.
func (f *masterLink) Replay(in io.Reader) (whole int64, err error) {
	limits := protocol.Limits{MaxBulk: int(max(f.srv.config.Int("proto-max-bulk-len"), mostOfMaster))}
	whole, err = replicate.Replay(bufio.NewReaderSize(in, 1<<20), &limits, f.applyAll)
	if n := f.faults.Load() - f.leftOut.Load(); err == nil && n > 0 {
		err = fmt.Errorf("%d commands failed during replay, so the data is incomplete; last failure: %s", n, *f.fault.Load())
	}
	return whole, err
}

// Origin is how a snapshot of this node learns its place in the master's history; nil:
// it has none, for the node follows nobody or is no faithful copy.
func (f *masterLink) Origin() func(mark func()) persist.Origin {
	link := f.current()
	if link == nil || f.faults.Load() > 0 {
		return nil
	}
	return func(mark func()) (o persist.Origin) {
		link.Still(func(at replicate.Position) {
			mark()
			o = persist.Origin{ID: at.ID, Offset: at.Offset, DB: at.DB, SourceMajor: f.srv.disk.SourceMajor()}
		})
		return o
	}
}

// clear empties the node, and has its memory given back before more is taken.
func (f *masterLink) clear() {
	f.call.DB.Begin(0, true)
	f.call.DB.FlushAll(false)
	f.srv.scripts.UndefineAll()
	f.srv.tracking.Flushed()
	for f.srv.ks.Maintain(64) {
	}
}

// limitMemory makes sure that memory is bounded while the master fills this node.
// Eviction is the master's, unless replica-ignore-maxmemory says no.
func (f *masterLink) limitMemory() error {
	srv := f.srv
	over := srv.ks.Over()
	if over <= 0 {
		return nil
	}
	if !srv.config.Bool("replica-ignore-maxmemory") {
		srv.evictToLimit(time.Now().UnixMilli())
		return nil
	}
	bound := srv.ks.MaxMemory()
	if over > bound/beyondShare {
		return fmt.Errorf("server: the master's data does not fit: it is %d bytes over maxmemory (%d bytes). Either raise maxmemory, or let this node evict keys by setting replica-ignore-maxmemory no", over, bound)
	}
	srv.warnOnce("the master's data exceeds maxmemory on this node; replication will stop if the data exceeds maxmemory by more than 10 percent")
	return nil
}

// beyondShare is by what part of maxmemory a master may make a node larger.
const beyondShare = 10

// Apply runs what the master has run: several commands at one instant.
func (f *masterLink) Apply(db int, commands [][][]byte) error {
	if f.halted.Load() {
		return fmt.Errorf("server: replication stopped because a command from the master failed: %s; run REPLICAOF again to resync", *f.fault.Load())
	}
	if err := f.limitMemory(); err != nil {
		return err
	}
	if f.out.Cap() > maxIdleInput {
		f.out.Reset(nil)
	}
	return f.applyAll(db, commands)
}

// applyAll runs commands whatever the memory that they take.
func (f *masterLink) applyAll(db int, commands [][][]byte) error {
	if db >= f.srv.ks.Databases() {
		return f.beyond(db)
	}
	f.call.DB.Select(db)
	f.unread = nil
	if first := commands[0]; len(first) == 2 && string(first[0]) == replicate.Record {
		err := f.applyRecord(first[1])
		return cmp.Or(err, f.unread)
	}
	commands, err := f.understand(commands)
	switch {
	case err != nil:
		return err
	case len(commands) == 1:
		f.applyCommand(commands[0], nil)
	case len(commands) > 1:
		f.applyBatch(commands)
	}
	return f.unread
}

func (f *masterLink) beyond(db int) error {
	return fmt.Errorf("server: the master writes to database %d, but this node has only %d databases: raise the databases setting", db, f.srv.ks.Databases())
}
