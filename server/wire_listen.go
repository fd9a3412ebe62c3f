package server

import (
	"crypto/tls"
	"net/netip"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/internal/certs"
	"github.com/cachedserver/cached/server/internal/listen"
)

func (srv *Server) newPorts() {
	srv.allowed = listen.NewAllowLists(srv.config, srv.logger)
	o := listen.Options{
		Config: srv.config, Logger: srv.logger, Network: srv.net, Certs: srv.certs, Allowed: srv.allowed,
		Handler: connHandler{srv}, SentinelHandler: srv.sentinel, AnyPort: srv.o.AnyPort,
	}
	srv.mode.configurePorts(&o)
	srv.ports = listen.New(o)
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

// loopbackPeer reports whether a client's address is a loopback address.
func loopbackPeer(addr string) bool {
	ap, err := netip.ParseAddrPort(addr)
	return err == nil && ap.Addr().Unmap().IsLoopback()
}

// CheckCertificates adds the expiry of each TLS certificate to cfg as a note or a warning. It is a
// check for config.Check, and never fails, because a node also starts with an expired certificate.
func CheckCertificates(cfg *config.Config) error {
	certs.CheckExpiry(cfg)
	return nil
}
