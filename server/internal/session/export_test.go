package session

import (
	"strings"
	"sync/atomic"

	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admit"
	"github.com/cachedserver/cached/server/internal/auth"
	"github.com/cachedserver/cached/server/internal/batch"
	"github.com/cachedserver/cached/server/internal/claim"
	"github.com/cachedserver/cached/server/internal/monitor"
	"github.com/cachedserver/cached/server/internal/outage"
	"github.com/cachedserver/cached/server/internal/pause"
	"github.com/cachedserver/cached/server/internal/replication"
	"github.com/cachedserver/cached/server/internal/scripting"
	"github.com/cachedserver/cached/server/internal/throttle"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/persist"
	"github.com/cachedserver/cached/server/pubsub"
	"github.com/cachedserver/cached/server/stats"
	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/tracking"
)

// This file gives the external tests, which run whole nodes, access to private state.

type (
	Session    = session
	WaitReason = waitReason
)

const (
	NotWaiting     = notWaiting
	ForJoining     = forJoining
	ForLogin       = forLogin
	ForScript      = forScript
	ForLayout      = forLayout
	ForOverload    = forOverload
	ForRedirect    = forRedirect
	ForLock        = forLock
	ForPause       = forPause
	ForBuffers     = forBuffers
	ForReply       = forReply
	ForMemory      = forMemory
	ForReplication = forReplication
	ForWorker      = forWorker
	ForPeers       = forPeers
	ForReplicas    = forReplicas
	ForBlocked     = forBlocked
	WaitReasons    = waitReasons

	ClaimTime       = claimTime
	MinDrains       = minDrains
	OnePiece        = onePiece
	RefusalLifetime = refusalLifetime
	DeferAfterMs    = deferAfterMs
	CostPerCPU      = costPerCPU
	QueueStep       = claim.QueueStep
	ErrHelloNoAuth  = errHelloNoAuth
	ErrDebugOff     = errDebugOff
	ErrNowReplica   = errNowReplica
	ErrReadOnly     = errReadOnly
	ErrMasterDown   = errMasterDown
	ErrAuthUnset    = errAuthUnset
)

var IsRedirection = isRedirection

// NewTable returns the table of all commands.
func NewTable() (*command.Table, error) {
	commands, err := NewCommands()
	if err != nil {
		return nil, err
	}
	return commands.Table(), nil
}

// LocalNames returns the names of the commands that need a session, with their subcommands.
func LocalNames() (names []string) {
	for _, c := range locals() {
		names = append(names, strings.ToLower(c.Name))
		for _, s := range c.sub {
			names = append(names, strings.ToLower(c.Name+"|"+s.Name))
		}
	}
	return names
}

// Internals are the parts of a Service.
type Internals struct {
	Config   *config.Config
	Settings *atomic.Pointer[command.Settings]
	Clock    *clock.Clock
	Table    *command.Table
	Keyspace *store.Keyspace
	Engine   *engine.Engine
	Log      engine.Log
	Cluster  *Cluster
	Disk     *persist.Disk
	Master   *replication.Follower
	Network  *network.Server
	Auth     *auth.Authority
	Scripts  *scripting.Scheduler
	Hub      *pubsub.Hub
	Tracking *tracking.Table
	Monitors *monitor.Feed
	Counters *stats.Stats
	Readers  *engine.Workers

	Joining, SplitPause *admit.Barrier
	Pauses              *pause.Gate
	Throttle            *throttle.Gate
	Outages             *outage.Tracker
	Isolation           *outage.Isolation

	HeldByClients, Blocked *atomic.Int64
	PauseCron              func(paused bool)
}

func (srv *Service) Internals() Internals {
	var cluster *Cluster
	if m := srv.cluster; m != nil {
		cluster = &Cluster{Shards: m.shards, Metadata: m.replicated, Relay: m.relay, Parts: m.parts, Wakeups: m.wakeups}
	}
	return Internals{
		Config: srv.config, Settings: srv.settings, Clock: srv.clock, Table: srv.table, Keyspace: srv.ks, Engine: srv.engine,
		Log: srv.log, Cluster: cluster, Disk: srv.disk, Master: srv.master, Network: srv.net, Auth: srv.auth,
		Scripts: srv.scripts, Hub: srv.pubsub, Tracking: srv.tracking, Monitors: &srv.monitors, Counters: srv.stats, Readers: srv.readers,
		Joining: srv.joining, SplitPause: &srv.splitPause, Pauses: srv.pauses, Throttle: &srv.throttle, Outages: srv.outages, Isolation: &srv.isolation,
		HeldByClients: &srv.clientMemory.held, Blocked: &srv.blocked.n, PauseCron: srv.node.PauseCron,
	}
}

func (srv *Service) All() []*Session                      { return srv.sessions() }
func (srv *Service) Detached() *Session                   { return srv.newSession(network.Detached(0), batch.ClientPort) }
func (srv *Service) IsEarly(cmd *command.Command) bool    { return srv.locals[cmd.ID()].early }
func (srv *Service) ProposeUndo(db int, args [][]byte)    { srv.proposeUndo(db, args) }
func (srv *Service) SetRedirectPause(f func(wake func())) { srv.cluster.pauseRedirect = f }

// ReplaceHandler gives a command another handler. No port may be open yet.
func (srv *Service) ReplaceHandler(cmd *command.Command, run func(*Session, *engine.Call)) {
	srv.locals[cmd.ID()].run = run
}

// Congest makes publishers wait at a barrier. No port may be open yet.
func (srv *Service) Congest(publishers *admit.Barrier) {
	srv.mode = congestedMode{srv.mode, publishers}
}

func (srv *Service) PeerCongestion() *admit.Barrier { return srv.mode.peerCongestion() }

type congestedMode struct {
	mode
	publishers *admit.Barrier
}

func (m congestedMode) peerCongestion() *admit.Barrier { return m.publishers }

// PoolCollectingContext puts an execution context into the pool that has collected calls for a connection.
func (srv *Service) PoolCollectingContext() {
	l := srv.contexts.Get().(*execContext)
	l.out = new(protocol.Writer)
	l.openInflight(srv.log)
	srv.giveBack(l)
}

func (r waitReason) Name() string { return waitRules[r].name }

func (s *session) Conn() *network.Conn            { return s.conn }
func (s *session) Caller() *batch.Caller          { return &s.caller }
func (s *session) Batch() *batch.Runner           { return &s.batch }
func (s *session) HoldsPushes() bool              { return s.push.Holds() }
func (s *session) Closed() bool                   { return s.claim.Closed() }
func (s *session) HungUp() bool                   { return s.wait.hungUp }
func (s *session) Wait() WaitReason               { return s.wait.reason() }
func (s *session) LastWait() WaitReason           { return s.wait.ended }
func (s *session) AwaitsReplyTurn() bool          { _, turn := s.claim.Waiting(); return turn }
func (s *session) AwaitsMemory() bool             { memory, _ := s.claim.Waiting(); return memory }
func (s *session) Unblock()                       { clientConn{s}.Unblock("") }
func (s *session) ScriptClient() scripting.Client { return scriptClient{s} }

func (s *session) PutAside(reason WaitReason, c *engine.Call, work func(*protocol.Writer, func() bool)) {
	s.putAside(reason, c, work)
}

func (s *session) WithholdPop(cmd *command.Command, args [][]byte, out *protocol.Writer, mark int) {
	s.withholdPop(pop{cmd: cmd, args: args}, true, out, mark)
}

func (s *session) BeginRedirect()       { s.redirecting = redirectNow }
func (s *session) EndRedirect()         { s.endRedirect() }
func (s *session) EndPipeline()         { s.endPipeline() }
func (s *session) FollowsRefusal() bool { return s.followsRefusal() }

// Refuse records that a command for a slot was refused at the given time, in ms.
func (s *session) Refuse(slot int, err error, at int64) { s.refused = refusedSlots{slot: {err, at}} }

// SetRefusalTime changes the time of a recorded refusal.
func (s *session) SetRefusalTime(slot int, at int64) {
	s.refused[slot] = slotRefusal{s.refused[slot].err, at}
}

func (s *session) RouteSlot(slot int, need command.Flags) error {
	return s.srv.cluster.session(s).routeSlot(slot, need)
}

// Dispatcher returns a function that dispatches a command as an event loop does, and replies to out.
func (s *session) Dispatcher(out *protocol.Writer) func(args [][]byte) {
	l := s.srv.newExecContext(s.srv.stats.Shared())
	l.begin(s, out, s.srv.clock.Millis())
	return func(args [][]byte) { s.dispatch(l, args) }
}

// PerformAfterEviction runs a command as a worker does that must evict first.
func (s *session) PerformAfterEviction(name string, out *protocol.Writer) {
	l := s.srv.contexts.Get().(*execContext)
	l.out, l.call.Now = out, s.srv.clock.Millis()
	l.call.Cmd, l.call.Args, l.evictFirst = s.srv.table.Lookup([]byte(name)), [][]byte{[]byte(name)}, true
	s.newWorkerCall(l).perform()
}

// Alarms returns the functions that the timers of the blocked sessions call.
func (srv *Service) Alarms() (alarms []func()) {
	for _, s := range srv.sessions() {
		if w := s.blockedIn(); w != nil {
			alarms = append(alarms, w.ring)
		}
	}
	return alarms
}
