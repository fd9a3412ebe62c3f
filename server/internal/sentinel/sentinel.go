// Package sentinel answers Redis Sentinel clients on sentinel-port.
//
// Every node serves every key, so any ready node could be called the master. Clients drop their connections
// when the answer changes, however, so the cluster metadata records one designated node (placement.SentinelView).
// A goroutine derives a view from the metadata and publishes its changes (watch.go). Connections are
// answered from that view without waiting (conn.go, commands.go).
//
// The port has its own command table and pub/sub hub, so it cannot reach keys or application messages.
// Package listen opens it.
package sentinel

import (
	"log/slog"
	"net"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/internal/clustersetup"
	"github.com/cachedserver/cached/server/internal/membership"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/pubsub"
	"github.com/cachedserver/cached/server/ratelimit"
)

// Node is the node that a Service runs on. Any goroutine may call its methods.
type Node interface {
	// Ports returns the data port for clients with or without TLS, and the Sentinel port.
	Ports(encrypted bool) (data, sentinel int)
	// Refusal returns the reply for a connection that protected mode rejects, or nil.
	Refusal(*network.Conn) []byte
	// Ready returns nil if the node can serve clients, and otherwise the reason.
	Ready() error
	// Leaving reports whether the node is shutting down.
	Leaving() bool
	// CutOff reports whether the node is isolated from the majority of its cluster.
	CutOff() bool
	// CloseClients closes connections of the data ports, except for those of administrative tools.
	CloseClients(Closing)
}

// Users are the ACL users of the node.
type Users interface {
	// Verify reports whether the credentials are those of a user that has a password.
	Verify(name string, password []byte) bool
}

// Closing selects the connections that Node.CloseClients closes.
type Closing int

const (
	// CloseAfterReply lets running commands finish, and spares the clients of the cluster port.
	CloseAfterReply Closing = iota
	// CloseOutdated is like CloseAfterReply, but closes only the connections that were told a role
	// that differs from Service.IsMaster.
	CloseOutdated
)

// Options are the dependencies of a Service.
type Options struct {
	Config       *config.Config
	Logger       *slog.Logger
	Node         Node
	Users        Users
	Member       *membership.Membership // nil on a standalone node
	Charge       func(delta int64)      // accounts for the memory of subscriptions
	RunID        string
	RedisVersion string // reported by HELLO and INFO
}

// Service is the Sentinel port of a node. It implements network.Handler.
type Service struct {
	o           Options
	enabled     bool
	name        string      // of the master
	hub, tlsHub *pubsub.Hub // events name different ports for clients with TLS
	logins      ratelimit.Logins
	view        atomic.Pointer[view] // nil while a cluster node cannot answer

	portMode *config.Ref
	promoted atomic.Bool // see IsMaster

	mu    sync.Mutex // guards conns
	conns map[*network.Conn]struct{}

	stop    chan struct{}
	watcher sync.WaitGroup
}

// view is what the port tells its clients. It is immutable.
type view struct {
	master    instance
	epoch     uint64
	others    int        // the number of other members
	sentinels []instance // the other nodes that answer Sentinel clients
	replicas  []instance // the data ports that StackExchange.Redis sees as replicas
	tls       *view      // the same with the TLS ports
}

// forClient returns the variant of v, which may be nil, for a client with or without TLS.
func (v *view) forClient(encrypted bool) *view {
	if v != nil && encrypted {
		return v.tls
	}
	return v
}

// instance is a master or a Sentinel.
type instance struct {
	id   string // 40 hex digits
	host string
	port int
	down bool
}

func (i instance) addr() string { return net.JoinHostPort(i.host, strconv.Itoa(i.port)) }

// words returns the address in the form that events use.
func (i instance) words() string { return i.host + " " + strconv.Itoa(i.port) }

// New returns a Service. On a cluster node, it refuses connections until Start has been called.
func New(o Options) *Service {
	return &Service{
		o: o, name: o.Config.String("sentinel-master-name"), hub: pubsub.NewHub(pubsub.Options{Charge: o.Charge}),
		enabled: o.Config.Int("sentinel-port") != 0, conns: map[*network.Conn]struct{}{}, stop: make(chan struct{}),
		portMode: o.Config.Ref("port-mode"), tlsHub: pubsub.NewHub(pubsub.Options{Charge: o.Charge}),
	}
}

// Enabled reports whether sentinel-port is set.
func (s *Service) Enabled() bool { return s.enabled }

// Close stops the goroutine that Start began. The network server closes the connections.
func (s *Service) Close() {
	close(s.stop)
	s.watcher.Wait()
}

// viewFor returns the view for a connection, or nil if the node cannot answer. A standalone node
// names itself, by default under the address at which the client reached it.
func (s *Service) viewFor(c *network.Conn) *view {
	if s.o.Member != nil {
		return s.view.Load().forClient(c.Encrypted())
	}
	host := clustersetup.Advertised(s.o.Config)
	if host == "" {
		host, _, _ = net.SplitHostPort(c.LocalAddr()) // the address of a TCP socket is well-formed
	}
	port, _ := s.o.Node.Ports(c.Encrypted())
	return &view{master: instance{id: s.o.RunID, host: host, port: port}}
}
