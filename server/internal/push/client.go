package push

import (
	"log/slog"
	"slices"
	"sync/atomic"

	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/internal/namespace"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/acl"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/batch"
	"github.com/cachedserver/cached/server/internal/membership"
	"github.com/cachedserver/cached/server/internal/pubsubrelay"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/pubsub"
	"github.com/cachedserver/cached/server/replicas"
	"github.com/cachedserver/cached/server/tracking"
)

// Options are the dependencies of a Service.
type Options struct {
	Hub      *pubsub.Hub
	Tracking *tracking.Table
	Events   *Events
	Replicas *replicas.Set // they get published messages too
	Member   *membership.Membership
	Clock    *clock.Clock
	Logger   *slog.Logger
	Node     Node

	// These are nil on a standalone node.
	Relay  *pubsubrelay.Relay
	Shards interface{ Up() bool }
}

// Node has the settings and limits that apply to all Clients.
type Node interface {
	// ExactPubSub reports whether the node has joined a cluster, whose nodes number their messages.
	ExactPubSub() bool
	// StrictOrder returns the setting strict-order.
	StrictOrder() bool
	// CheckSubscriptions returns an error if one client's subscriptions may not grow to the given size.
	CheckSubscriptions(bytes int64) error
}

// Session is what a Client needs from its connection.
type Session interface {
	// OnWorker reports whether the current command may wait.
	OnWorker() bool
	// PutAside suspends the session while work writes the reply of the current command on another goroutine.
	PutAside(c *engine.Call, waitsForPeers bool, work func(out *protocol.Writer, gone func() bool))
	// Monitoring reports whether the client has called MONITOR.
	Monitoring() bool
}

// Service is the state that the Clients of a node share.
type Service struct {
	o         Options
	gapLogged atomic.Int64 // Unix time of the last warning of logGap
}

// New returns a Service.
func New(o Options) *Service { return &Service{o: o} }

func (srv *Service) clustered() bool { return srv.o.Relay != nil }

// Client is a connection as a publisher and as a receiver of pushes. The session's thread, or the worker of its current
// command, calls its methods, except where a method says otherwise.
type Client struct {
	srv     *Service
	conn    *network.Conn
	caller  *batch.Caller
	batch   *batch.Runner
	session Session

	subs       atomic.Pointer[pubsub.Subscriber] // the channels it listens to
	tracker    atomic.Pointer[tracking.Tracker]  // how it caches
	held       atomic.Pointer[heldPushes]        // invalidations that wait for outstanding replies
	redirects  atomic.Pointer[heldRedirects]     // the same for invalidations that go to another connection
	sequenced  []*pubsubrelay.Batch              // have the messages that the session has not waited for, with strict-order
	uncounted  bool                              // it has changed subscriptions that other nodes must count
	unclaimed  []pubsub.Class                    // of the messages of its call on a worker, whose reply waits for their claims
	confirming bool                              // see Confirming
	publishing bool                              // the held confirmations are replies of PUBLISH
	published  bool                              // its messages may still be in flight to other nodes
}

// Init prepares the Client of a connection.
func (p *Client) Init(srv *Service, conn *network.Conn, caller *batch.Caller, runner *batch.Runner, session Session) {
	p.srv, p.conn, p.caller, p.batch, p.session = srv, conn, caller, runner, session
}

// Close ends the subscriptions and the tracking, and sends the invalidations that were held for another connection.
func (p *Client) Close() {
	p.UnsubscribeAll()
	p.Untrack()
	p.redirects.Load().flush(p)
}

// rules returns the current permissions of the client's user. Any goroutine may call it.
func (p *Client) rules() *acl.Rules { return p.caller.Identity().User.Rules() }

// MayUse reports whether the client may learn of the keys in a database. Any goroutine may call it.
func (p *Client) MayUse(db int) bool { return p.rules().MayUse(db) }

// Scope returns the namespaces that the client reaches. Any goroutine may call it.
func (p *Client) Scope() namespace.Scope {
	if p.isMaster() {
		return namespace.Scope{All: true}
	}
	return p.rules().Scope()
}

// isMaster reports whether the commands come from the master that this node replicates. Its names are qualified already.
func (p *Client) isMaster() bool { return p.conn == nil && !p.caller.Forwarded() }

// channel returns the hub's name for a channel that the client has named.
func (p *Client) channel(name []byte) []byte {
	if p.isMaster() {
		return name
	}
	rules := p.rules()
	return pubsub.Qualify(rules.Namespace(), pubsub.Renumber(name, rules.Databases().Stored))
}

// Receiver returns the Client as the tracking table sees it.
func (p *Client) Receiver() tracking.Client { return receiver{p} }

// receiver implements tracking.Client, tracking.Redirector and the receiver of a pubsub.Subscriber.
// Any goroutine may call its methods.
type receiver struct{ *Client }

// ID returns the local client ID, by which tracking identifies the client.
func (p receiver) ID() uint64 { return p.conn.ID() }

// Proto is the version of the protocol that the client speaks.
func (p receiver) Proto() int { return p.caller.Proto() }

// Listens tells whether the client listens to a channel. Any goroutine may ask.
func (p receiver) Listens(channel string) bool {
	subs := p.subs.Load()
	return subs != nil && subs.Listens(pubsub.Channels, channel)
}

// Send sends a message to the client. Any goroutine may call it.
func (p receiver) Send(b []byte) {
	if h := p.held.Load(); h == nil || !h.messages.Load() || !h.add(p.Client, b) {
		p.conn.Send(b)
	}
}

// SendParts is Send for a message whose body other messages share.
func (p receiver) SendParts(head, body []byte) {
	if h := p.held.Load(); h != nil && h.messages.Load() {
		p.Send(slices.Concat(head, body))
		return
	}
	p.conn.SendParts(head, body)
}

// Redirect implements tracking.Redirector.
func (p receiver) Redirect(size int, send func()) {
	if h := p.redirects.Load(); h == nil || !h.add(p.Client, size, send) {
		send()
	}
}
