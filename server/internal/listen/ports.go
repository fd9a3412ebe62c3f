// Package listen opens a node's ports and decides who may connect to them.
//
// Ports binds the plain, TLS, cluster, replica and Sentinel ports and the Unix socket as the settings say, and
// moves them after CONFIG SET. AllowLists filters clients by address, also for the bus and the HTTP port, which
// other packages open. Package network serves the accepted connections.
package listen

import (
	"errors"
	"io/fs"
	"log/slog"
	"net"
	"slices"
	"sync"
	"syscall"

	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/internal/certs"
	"github.com/cachedserver/cached/server/network"
)

// The distances of the default ports for Redis Cluster clients from the base port.
const (
	clusterOffset = 1000
	replicaOffset = 2000
)

// Options are the dependencies of Ports.
type Options struct {
	Config  *config.Config
	Logger  *slog.Logger
	Network *network.Server
	Certs   *certs.Store
	Allowed *AllowLists

	Handler         network.Handler
	ClusterHandler  network.Handler // serves the cluster port; nil if the node has none
	ReplicaHandler  network.Handler
	SentinelHandler network.Handler
	AnyPort         bool // use free ports instead of the configured ones
}

// Ports are the listeners of a node.
type Ports struct {
	o Options

	mu               sync.Mutex // guards the following fields once the ports are open
	plain, secure    listener
	sentinel         listener
	cluster, replica []string // addresses
	unix             string   // path
}

// listener is a TCP port on one or more addresses.
type listener struct {
	endpoint *network.Endpoint // nil if the port is closed
	addrs    []string          // host:port
}

// New returns Ports that are not open yet.
func New(o Options) *Ports { return &Ports{o: o} }

// Open opens the configured ports. They are closed with the network server.
func (p *Ports) Open() error {
	for _, open := range []func() error{p.openPlain, p.openTLS, p.openUnix, p.openSentinel, p.openCluster} {
		if err := open(); err != nil {
			return err
		}
	}
	return nil
}

// Move applies changes of bind, port and tls-port. If it fails, all ports stay where they were.
func (p *Ports) Move() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	plain, secure := p.plain, p.secure
	if err := p.openPlain(); err != nil {
		return err
	}
	err := p.openTLS()
	if err == nil {
		err = p.openSentinel()
	}
	if err != nil {
		err = errors.Join(err, p.move(&p.secure, secure.endpoint), p.move(&p.plain, plain.endpoint))
	}
	return err
}

// Addrs returns the addresses that the node listens on.
func (p *Ports) Addrs() Addrs {
	p.mu.Lock()
	defer p.mu.Unlock()
	return Addrs{Plain: p.plain.addrs, TLS: p.secure.addrs, Cluster: p.cluster, Replica: p.replica, Sentinel: p.sentinel.addrs, Unix: p.unix}
}

func (p *Ports) openPlain() error { return p.move(&p.plain, p.clientEndpoint("port")) }

func (p *Ports) openTLS() error {
	e := p.clientEndpoint("tls-port")
	if e != nil {
		if err := p.o.Certs.Load(); err != nil {
			return err
		}
		e.TLS = p.o.Certs.ForClients()
	}
	return p.move(&p.secure, e)
}

// followClientPorts makes e accept TLS if tls-port is open, and unencrypted connections if port is open.
func (p *Ports) followClientPorts(e *network.Endpoint) {
	plain := p.o.Config.Int("port") != 0
	if !plain || p.o.Config.Int("tls-port") != 0 {
		e.TLS, e.AllowPlain = p.o.Certs.ForClients(), plain
	}
}

func (p *Ports) openSentinel() error {
	e := p.clientEndpoint("sentinel-port")
	if e != nil {
		e.Handler = p.o.SentinelHandler
		p.followClientPorts(e)
	}
	return p.move(&p.sentinel, e)
}

func (p *Ports) openUnix() error {
	cfg := p.o.Config
	path := cfg.String("unixsocket")
	if path == "" {
		return nil
	}
	_, err := p.o.Network.Listen(network.Endpoint{
		Handler: p.o.Handler, Path: path, Perm: fs.FileMode(cfg.Int("unixsocketperm")), Backlog: int(cfg.Int("tcp-backlog")),
	})
	if err == nil {
		p.mu.Lock()
		p.unix = path
		p.mu.Unlock()
	}
	return err
}

// openCluster opens the ports for Redis Cluster clients. A replica port needs a cluster port to redirect to.
func (p *Ports) openCluster() error {
	if p.o.ClusterHandler == nil {
		return nil
	}
	cluster, err := p.openDerived("cluster-port", clusterOffset, p.o.ClusterHandler, "serving Redis Cluster clients on the main port instead")
	if err != nil || len(cluster) == 0 {
		return err
	}
	replica, err := p.openDerived("cluster-replica-port", replicaOffset, p.o.ReplicaHandler, "Redis Cluster clients will not see this node as a replica")
	p.mu.Lock()
	p.cluster, p.replica = cluster, replica
	p.mu.Unlock()
	return err
}

// openDerived opens a port whose default is derived from the base port. If the default is in use, it logs
// the consequence and returns no addresses.
func (p *Ports) openDerived(setting string, offset int, handler network.Handler, consequence string) ([]string, error) {
	port, explicit := p.derivedPort(setting, offset)
	if port < 0 {
		return nil, nil
	}
	e := p.endpoint(setting, port, handler)
	p.followClientPorts(e)
	addrs, err := p.o.Network.Listen(*e)
	if !explicit && errors.Is(err, syscall.EADDRINUSE) {
		p.o.Logger.Warn("the default "+setting+" is already in use; "+consequence, "port", port)
		return nil, nil
	}
	return addrs, err
}

// derivedPort returns the port of a setting, or -1 for none. explicit is false if it is derived from the base port.
func (p *Ports) derivedPort(setting string, offset int) (port int, explicit bool) {
	port = int(p.o.Config.Int(setting))
	switch {
	case port == 0:
		return -1, false
	case p.o.AnyPort:
		return 0, true
	case port > 0:
		return port, true
	}
	base := p.o.Config.BasePort()
	if base == 0 || base+offset > 65535 || p.usedByAnotherSetting(base+offset) {
		return -1, false
	}
	return base + offset, false
}

// usedByAnotherSetting reports whether a port is configured for a listener that is opened later.
func (p *Ports) usedByAnotherSetting(port int) bool {
	return p.o.Config.Int("bus-port") == int64(port) || p.o.Config.Int("http-port") == int64(port)
}

// clientEndpoint returns the endpoint for port or tls-port, or nil if the setting is 0.
func (p *Ports) clientEndpoint(setting string) *network.Endpoint {
	port := int(p.o.Config.Int(setting))
	if port == 0 {
		return nil
	}
	if p.o.AnyPort {
		port = 0
	}
	return p.endpoint(setting, port, p.o.Handler)
}

func (p *Ports) endpoint(setting string, port int, handler network.Handler) *network.Endpoint {
	return &network.Endpoint{
		Handler: handler, Bind: p.o.Config.Words("bind"), Port: port, Setting: setting,
		Backlog: int(p.o.Config.Int("tcp-backlog")), Refusal: p.o.Allowed.refusal(setting),
	}
}

// move rebinds a listener, unless its addresses and its use of TLS are unchanged. A nil endpoint closes it.
func (p *Ports) move(l *listener, to *network.Endpoint) error {
	from := l.endpoint
	if from == nil && to == nil || from != nil && to != nil && from.Port == to.Port && slices.Equal(from.Bind, to.Bind) &&
		(from.TLS == nil) == (to.TLS == nil) && from.AllowPlain == to.AllowPlain {
		return nil
	}
	addrs, err := p.o.Network.Move(l.addrs, from, to)
	if err == nil {
		*l = listener{to, addrs}
	}
	return err
}

// Addrs are the addresses of the open ports, as host:port. The slices must not be modified.
type Addrs struct {
	Plain, TLS, Cluster, Replica, Sentinel []string
	Unix                                   string // path; empty if there is no socket
}

// Labeled returns all addresses in a form for log messages.
func (a Addrs) Labeled() []string {
	all := append([]string(nil), a.Plain...)
	for _, addr := range a.TLS {
		all = append(all, addr+" (TLS)")
	}
	if a.Unix != "" {
		all = append(all, a.Unix)
	}
	for _, addr := range a.Cluster {
		all = append(all, addr+" (cluster)")
	}
	for _, addr := range a.Replica {
		all = append(all, addr+" (cluster replica)")
	}
	for _, addr := range a.Sentinel {
		all = append(all, addr+" (Sentinel)")
	}
	return all
}

// InfoLines returns the values of INFO's listener fields.
func (a Addrs) InfoLines() (lines []string) {
	add := func(kind string, addrs []string) {
		if len(addrs) == 0 {
			return
		}
		line := "name=" + kind
		for _, addr := range addrs {
			host, port, _ := net.SplitHostPort(addr)
			line += ",bind=" + host + ",port=" + port
		}
		lines = append(lines, line)
	}
	add("tcp", a.Plain)
	add("tls", a.TLS)
	add("cluster", a.Cluster)
	add("sentinel", a.Sentinel)
	if a.Unix != "" {
		lines = append(lines, "name=unix,bind="+a.Unix)
	}
	add("cluster-replica", a.Replica)
	return lines
}
