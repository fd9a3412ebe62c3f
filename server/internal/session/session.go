package session

import (
	"sync/atomic"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/batch"
	"github.com/cachedserver/cached/server/internal/claim"
	"github.com/cachedserver/cached/server/internal/clients"
	"github.com/cachedserver/cached/server/internal/push"
	"github.com/cachedserver/cached/server/internal/recorder"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/replicas"
)

// session is what the server knows of one connection. Ten thousand idle ones
// must be cheap, so it holds no buffer, call or view: those belong to the execution context
// that serves it, and to a command on a worker while that runs.
//
// Its own execution context alone changes it. What CLIENT LIST and KILL read from elsewhere
// is atomic or, as a whole, replaced.
type session struct {
	srv     *Service
	conn    *network.Conn
	caller  batch.Caller
	batch   batch.Runner
	push    push.Client
	parser  protocol.Parser
	long    atomic.Pointer[longCommand]      // the command with long arguments that it reads; nil: none
	replica atomic.Pointer[replicas.Replica] // what it gets as one that follows us
	wait    wait
	turn    turn
	claim   claim.Claim
	writes  ownWrites

	removals recorder.RemovalCounter

	last     atomic.Pointer[command.Command] // last command, published at the end of an iteration
	created  int64                           // ms
	state    atomic.Uint32                   // bits below
	settings clients.Settings                // set by CLIENT
	clusterPortState
	consistency
	viaSentinel  sentinelClient
	drains       uint8 // see minDrains
	sendsBatches bool  // it has sent a script, a transaction or a pipelined pop to a cluster
	answered     int32 // bytes at the start of the input that a batch has already answered
}

// clusterPortState is what matters to clients of the cluster port: see cluster_redirect.go.
type clusterPortState struct {
	lossesSeen  uint32        // of leaders, that it was told of
	redirecting redirectPhase // it is being told of more
	refused     refusedSlots
}

// consistency is how old the state may be that reads see.
type consistency struct {
	age   command.Age
	chose bool // it is the client's choice, so that prefixes have no say

	strictKeys *layout.Rules // does not change while a command runs; nil: none
}

// state bits
const (
	authenticated uint32 = 1 << iota
	monitoring
	unixSocket
	closing  // nothing more is read; closed when replies are out
	reported // the audit log has told that it sends commands and has not logged in

	failedCutOff   // a command has failed while the node was cut off
	awaitedJoining // see awaitJoining
	dismissed      // the server has closed the connection before the client did, or the client has timed out
)

func (s *session) is(bits uint32) bool { return s.state.Load()&bits != 0 }
func (s *session) set(bits uint32)     { s.state.Store(s.state.Load() | bits) }
func (s *session) clear(bits uint32)   { s.state.Store(s.state.Load() &^ bits) }

func (s *session) switchTo(bits uint32, on bool) {
	if on {
		s.set(bits)
	} else {
		s.clear(bits)
	}
}

// allocSession returns a session that has not logged in, and has no protocol yet. c is nil if it has no client.
func (srv *Service) allocSession(c *network.Conn, port batch.Port) *session {
	s := &session{srv: srv, conn: c, created: srv.clock.Millis()}
	s.claim.Init(srv.claims, c, claimSession{s})
	s.caller.Init(c, port, srv.nobody, &s.settings, &s.claim)
	s.batch.Init(srv.batches, &s.caller, batchSession{s})
	s.push.Init(srv.pushes, c, &s.caller, &s.batch, pushSession{s})
	return s
}

func (srv *Service) newSession(c *network.Conn, port batch.Port) *session {
	s := srv.allocSession(c, port)
	s.wait.shard = uint8(c.Loop() % len(srv.waits))
	s.switchTo(unixSocket, c.Unix())
	s.resetState()
	s.loginByCertificate()
	return s
}

// resetState puts the session in the state of a fresh connection.
func (s *session) resetState() {
	s.caller.SetDB(s.user().Rules().Databases().Stored(0))
	s.caller.SetProto(2)
	s.age, s.chose = command.Newest, false
	s.settings.Reset()
	s.clear(monitoring)
	s.switchTo(authenticated, !s.srv.auth.NeedsPassword())
}
