package server

import (
	"cmp"
	"crypto/tls"
	"net/netip"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/internal/batch"
	"github.com/cachedserver/cached/server/internal/certs"
	"github.com/cachedserver/cached/server/internal/info"
	"github.com/cachedserver/cached/server/internal/listen"
	"github.com/cachedserver/cached/server/internal/sentinel"
	"github.com/cachedserver/cached/server/network"
)

func (srv *Server) newPorts() {
	srv.allowed = listen.NewAllowLists(srv.config, srv.logger)
	srv.ports = listen.New(listen.Options{
		Config: srv.config, Logger: srv.logger, Network: srv.net, Certs: srv.certs, Allowed: srv.allowed,
		Handler: srv.sessions.Handler(batch.ClientPort), ClusterHandler: srv.sessions.Handler(batch.ClusterPort),
		ReplicaHandler: srv.sessions.Handler(batch.ReplicaPort), SentinelHandler: srv.sentinel, AnyPort: srv.o.AnyPort,
	})
}

// Listen opens the configured ports.
func (srv *Server) Listen() error { return srv.ports.Open() }

// Addr returns the first address of the unencrypted port, or "" if that port is closed.
func (srv *Server) Addr() string { return first(srv.ports.Addrs().Plain) }

// AddrTLS is like Addr, for the TLS port.
func (srv *Server) AddrTLS() string { return first(srv.ports.Addrs().TLS) }

// AddrCluster is like Addr, for the cluster port.
func (srv *Server) AddrCluster() string { return first(srv.ports.Addrs().Cluster) }

// AddrReplica is like Addr, for the replica port.
func (srv *Server) AddrReplica() string { return first(srv.ports.Addrs().Replica) }

// Addrs returns all addresses for clients and other nodes, labeled for log messages.
func (srv *Server) Addrs() []string {
	all := srv.ports.Addrs().Labeled()
	if n := srv.Node(); n != nil {
		all = append(all, n.Addr()+" (bus)")
	}
	return all
}

// HTTPTLS returns the TLS configuration of the HTTP port, or nil if that port is unencrypted.
func (srv *Server) HTTPTLS() (*tls.Config, error) { return srv.certs.ForHTTP() }

// Admits returns the address filter of a port, which is named by its setting. Loopback is always admitted.
func (srv *Server) Admits(port string) func(from netip.Addr) bool { return srv.allowed.Admits(port) }

// openBus opens the cluster bus with bus-port-allow as its address filter.
func (srv *Server) openBus(o bus.Options) (*bus.Bus, error) {
	o.Admits = srv.Admits("bus-port")
	if srv.o.OpenBus != nil {
		return srv.o.OpenBus(o) //nolint:wrapcheck // it replaces bus.Open
	}
	return bus.Open(o) //nolint:wrapcheck // the caller adds the context
}

func first(list []string) string {
	if len(list) == 0 {
		return ""
	}
	return list[0]
}

// CheckCertificates adds the expiry of each TLS certificate to cfg as a note or a warning. It is a
// check for config.Check, and never fails, because a node also starts with an expired certificate.
func CheckCertificates(cfg *config.Config) error {
	certs.CheckExpiry(cfg)
	return nil
}

func (srv *Server) openSentinel() {
	srv.sentinel = sentinel.New(sentinel.Options{
		Config: srv.config, Logger: srv.logger, Node: sentinelNode{srv}, Charge: srv.sessions.Charge, RunID: srv.runID, RedisVersion: info.RedisVersion,
		Member: srv.cluster.member, Users: srv.auth,
	})
}

// AddrSentinel is like Addr, for the Sentinel port.
func (srv *Server) AddrSentinel() string { return first(srv.ports.Addrs().Sentinel) }

// sentinelNode implements sentinel.Node.
type sentinelNode struct{ srv *Server }

func (n sentinelNode) Refusal(c *network.Conn) []byte { return n.srv.sessions.ProtectedModeRefusal(c) }

func (n sentinelNode) Ready() error { return n.srv.Ready() }

func (n sentinelNode) Leaving() bool { return n.srv.shutdown.Leaving() }

func (n sentinelNode) CutOff() bool { return n.srv.outages.CutOff() }

func (n sentinelNode) Ports(encrypted bool) (data, sentinel int) {
	addr := cmp.Or(n.srv.Addr(), n.srv.AddrTLS())
	if encrypted {
		addr = cmp.Or(n.srv.AddrTLS(), addr)
	}
	return portOf(addr), portOf(n.srv.AddrSentinel())
}

func (n sentinelNode) CloseClients(how sentinel.Closing) { n.srv.sessions.CloseForSentinel(how) }
