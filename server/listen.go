package server

import (
	"crypto/tls"
	"errors"
	"io/fs"
	"net"
	"net/netip"
	"slices"
	"sync"

	"github.com/cachedserver/cached/server/network"
)

// listeners are the listeners that are open, and what they are bound to.
type listeners struct {
	mu            sync.Mutex // guards plain and secure, which CONFIG SET moves
	plain, secure listener
	slots         []string // of the cluster port
	unix          string   // path
}

// listener is a port that is open, or closed.
type listener struct {
	endpoint *network.Endpoint // nil: it is closed
	addrs    []string          // host:port
}

// Listen opens the ports that the configuration names.
func (srv *Server) Listen() error {
	for _, open := range []func() error{srv.listenPlain, srv.listenTLS, srv.listenUnix, srv.listenSlots} {
		if err := open(); err != nil {
			return err
		}
	}
	return nil
}

// Addr is the first address that plain clients may dial, "" for none. With
// AnyPort the system chose it.
func (srv *Server) Addr() string {
	plain, _ := srv.listeners.both()
	return first(plain)
}

// AddrTLS is the same for encrypted connections.
func (srv *Server) AddrTLS() string {
	_, secure := srv.listeners.both()
	return first(secure)
}

// HTTPTLS returns the TLS configuration of the HTTP port, or nil if that port is unencrypted.
func (srv *Server) HTTPTLS() (*tls.Config, error) { return srv.certs.ForHTTP() }

func (d *listeners) both() (plain, secure []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.plain.addrs, d.secure.addrs
}

func first(list []string) string {
	if len(list) == 0 {
		return ""
	}
	return list[0]
}

// Addrs are all addresses that clients and other nodes may dial, for people.
func (srv *Server) Addrs() []string {
	plain, secure := srv.listeners.both()
	all := append([]string(nil), plain...)
	for _, a := range secure {
		all = append(all, a+" (TLS)")
	}
	if srv.listeners.unix != "" {
		all = append(all, srv.listeners.unix)
	}
	for _, a := range srv.listeners.slots {
		all = append(all, a+" (cluster)")
	}
	if n := srv.Node(); n != nil {
		all = append(all, n.Addr()+" (bus)")
	}
	return all
}

// port is where to listen; 0 has the system choose.
func (srv *Server) port(setting string) int {
	if srv.o.AnyPort {
		return 0
	}
	return int(srv.config.Int(setting))
}

func (srv *Server) listenPlain() error {
	return srv.moveListener(&srv.listeners.plain, srv.endpointOf("port"))
}

func (srv *Server) listenTLS() error {
	d := srv.endpointOf("tls-port")
	if d != nil {
		if err := srv.certs.Load(); err != nil {
			return err
		}
	}
	return srv.moveListener(&srv.listeners.secure, d)
}

// moveListeners follows CONFIG SET of bind, port and tls-port: afterwards both ports stand
// where the settings say or, with an error, where they stood.
func (srv *Server) moveListeners() error {
	d := &srv.listeners
	d.mu.Lock()
	defer d.mu.Unlock()
	was := d.plain
	if err := srv.listenPlain(); err != nil {
		return err
	}
	err := srv.listenTLS()
	if err != nil {
		err = errors.Join(err, srv.moveListener(&d.plain, was.endpoint))
	}
	return err
}

func (srv *Server) moveListener(at *listener, to *network.Endpoint) error {
	if at.endpoint == nil && to == nil || at.endpoint != nil && to != nil && at.endpoint.Port == to.Port && slices.Equal(at.endpoint.Bind, to.Bind) {
		return nil
	}
	addrs, err := srv.net.Move(at.addrs, at.endpoint, to)
	if err == nil {
		*at = listener{to, addrs}
	}
	return err
}

// endpointOf is where port or tls-port says to listen; nil: the setting is 0.
func (srv *Server) endpointOf(setting string) *network.Endpoint {
	if srv.config.Int(setting) == 0 {
		return nil
	}
	d := &network.Endpoint{
		Handler: connHandler{srv}, Bind: srv.config.Words("bind"), Port: srv.port(setting), Setting: setting,
		Backlog: int(srv.config.Int("tcp-backlog")), Refusal: srv.refusalAt(setting),
	}
	if setting == "tls-port" {
		d.TLS = srv.certs.ForClients()
	}
	return d
}

func (srv *Server) listenUnix() error {
	path := srv.config.String("unixsocket")
	if path == "" {
		return nil
	}
	_, err := srv.net.Listen(network.Endpoint{
		Handler: connHandler{srv}, Path: path, Perm: fs.FileMode(srv.config.Int("unixsocketperm")),
		Backlog: int(srv.config.Int("tcp-backlog")),
	})
	if err == nil {
		srv.listeners.unix = path
	}
	return err
}

// loopbackPeer tells whether a client's address is this machine's own.
func loopbackPeer(addr string) bool {
	ap, err := netip.ParseAddrPort(addr)
	return err == nil && ap.Addr().Unmap().IsLoopback()
}

// listening are the listeners in the form of INFO's listener lines.
func (srv *Server) listening() (lines []string) {
	add := func(kind string, addrs []string) {
		if len(addrs) == 0 {
			return
		}
		line := "name=" + kind
		for _, a := range addrs {
			host, port, _ := net.SplitHostPort(a)
			line += ",bind=" + host + ",port=" + port
		}
		lines = append(lines, line)
	}
	plain, secure := srv.listeners.both()
	add("tcp", plain)
	add("tls", secure)
	add("cluster", srv.listeners.slots)
	if srv.listeners.unix != "" {
		lines = append(lines, "name=unix,bind="+srv.listeners.unix)
	}
	return lines
}
