package testcluster

import (
	"cmp"
	"net"
	"strconv"

	"github.com/cachedserver/cached/internal/test/port"
)

// Endpoint is the host and the ports that a node listens on.
type Endpoint struct {
	Host                                 string
	Port, ClusterPort, BusPort, HTTPPort int
}

// FreeEndpoint returns four unused ports. An empty host means 127.0.0.1.
func FreeEndpoint(host string) (e Endpoint, err error) {
	e.Host = cmp.Or(host, "127.0.0.1")
	for _, p := range []*int{&e.Port, &e.ClusterPort, &e.BusPort, &e.HTTPPort} {
		if *p, err = port.Free(); err != nil {
			return Endpoint{}, err
		}
	}
	return e, nil
}

// DerivedEndpoint returns the ports that a server uses when only --port is set. The ports are not
// reserved, so the node needs a private network namespace.
func DerivedEndpoint(host string, base int) Endpoint {
	return Endpoint{Host: host, Port: base, ClusterPort: base + 1000, BusPort: base + 10000, HTTPPort: base + 2742}
}

// Flags returns the flags that make a server listen on e.
func (e Endpoint) Flags() []string {
	flags := []string{"--bind", e.Host, "--port", strconv.Itoa(e.Port)}
	if e == DerivedEndpoint(e.Host, e.Port) {
		return flags
	}
	return append(flags, "--cluster-port", strconv.Itoa(e.ClusterPort), "--bus-port", strconv.Itoa(e.BusPort),
		"--http-port", strconv.Itoa(e.HTTPPort))
}

func (e Endpoint) addr(p int) string { return net.JoinHostPort(e.Host, strconv.Itoa(p)) }

// Endpoint returns the node's host and ports.
func (n *Node) Endpoint() Endpoint {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.endpoint
}

// SetEndpoint moves a node that is not running to another host or other ports.
func (n *Node) SetEndpoint(e Endpoint) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.endpoint = e
}

// Addr returns the address of the client port, which serves every key.
func (n *Node) Addr() string {
	e := n.Endpoint()
	return e.addr(e.Port)
}

// ClusterAddr returns the address for Redis Cluster clients.
func (n *Node) ClusterAddr() string {
	e := n.Endpoint()
	return e.addr(e.ClusterPort)
}

// BusAddr returns the address that other nodes connect to.
func (n *Node) BusAddr() string {
	e := n.Endpoint()
	return e.addr(e.BusPort)
}

// HTTPAddr returns the address of the HTTP port.
func (n *Node) HTTPAddr() string {
	e := n.Endpoint()
	return e.addr(e.HTTPPort)
}
