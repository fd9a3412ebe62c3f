package chaos

import (
	"crypto/tls"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// tlsArgs creates a certificate in dir, and returns the flags that encrypt the bus with it.
func tlsArgs(t *testing.T, dir string) []string {
	peer.Authority(t, dir)
	cert := filepath.Join(dir, "cert.pem")
	return []string{"--tls-cluster", "yes", "--tls-auth-clients", "no",
		"--tls-cert-file", cert, "--tls-ca-cert-file", cert, "--tls-key-file", filepath.Join(dir, "key.pem")}
}

// addTLSPort gives a node a port for TLS clients.
func addTLSPort(n *testcluster.Node, ownNamespace bool) (err error) {
	p := 7511
	if !ownNamespace {
		p, err = port.Free()
	}
	n.Args = append(n.Args, "--tls-port", strconv.Itoa(p))
	return err
}

// dialClientPort connects to the node's TLS port if it has one, and otherwise to its client port.
func dialClientPort(n *testcluster.Node, timeout time.Duration) (*client, error) {
	addr, connect := n.Addr(), (&net.Dialer{Timeout: time.Second}).Dial
	if i := slices.Index(n.Args, "--tls-port"); i >= 0 {
		d := tls.Dialer{NetDialer: &net.Dialer{Timeout: time.Second}, Config: &tls.Config{InsecureSkipVerify: true}}
		addr, connect = net.JoinHostPort(n.Endpoint().Host, n.Args[i+1]), d.Dial
	}
	conn, err := connect("tcp", addr)
	if err != nil {
		return nil, err
	}
	return &client{conn: conn, in: protocol.NewDecoder(conn), waits: timeout}, nil
}
