package server

import (
	"net"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/internal/auth"
)

// far is an address beyond loopback on a network of the test's own.
const far = "192.0.2.1"

func TestListsOfAddressesKeepOthersOut(t *testing.T) {
	suite.Root(t)
	if suite.RunsOnNetwork(t, far, "192.0.2.2") {
		return
	}
	dir := t.TempDir()
	peer.Authority(t, dir)
	srv := start(t, "--bind", far, "127.0.0.1", "--protected-mode", "no", "--port-allow", "192.0.2.2", "--tls-port-allow", "198.51.100.0/24",
		"--tls-port", "1", "--tls-cert-file", dir+"/cert.pem", "--tls-key-file", dir+"/key.pem", "--tls-auth-clients", "no")
	from := func(host, to string) *client {
		t.Helper()
		d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(host)}}
		c, err := d.DialContext(t.Context(), "tcp", to)
		if err != nil {
			t.Fatal(err)
		}
		return newClient(t, c)
	}
	stranger := from(far, srv.Addr())
	if r := stranger.Reply(); string(r.Str) != "DENIED your address is not allowed to connect to this port: add the address to the allow list with CONFIG SET port-allow" || !stranger.Gone() {
		t.Errorf("a stranger reads %q", r.Str)
	}
	if !from(far, srv.AddrTLS()).Gone() {
		t.Error("TLS is offered to a stranger")
	}
	local := from("127.0.0.1", srv.ports.Addrs().Plain[1])
	friend := from("192.0.2.2", srv.Addr())
	friend.Expect("PING", "PONG", "CONFIG SET port-allow 192.0.2.0/33", "ERR CONFIG SET failed (possibly related to argument 'port-allow') - \"192.0.2.0/33\" is neither an IP address nor a network in CIDR notation",
		"CONFIG SET port-allow \"192.0.2.1 2001:db8::/32\"", "OK", "PING", "PONG")
	from(far, srv.Addr()).Expect("PING", "PONG")
	if !from("192.0.2.2", srv.Addr()).Gone() {
		t.Error("who was taken off the list comes in")
	}
	local.Expect("PING", "PONG", "CONFIG SET port-allow ''", "OK")
	from("192.0.2.2", srv.Addr()).Expect("PING", "PONG")
	if got := local.Text("INFO stats"); !strings.Contains(got, "cached_address_refused_total:3\r\n") {
		t.Error(got)
	}
}

func TestProtectedModeRefusesInWordsThatClientsRead(t *testing.T) {
	suite.Root(t)
	if suite.RunsOnNetwork(t, far) {
		return
	}
	srv := start(t, "--bind", far, "127.0.0.1", "--requirepass", "secret")
	dial(t, srv).Expect("AUTH secret", "OK", "ACL SETUSER default nopass", "OK")
	c := dial(t, srv)
	if r := c.Reply(); r.Kind != protocol.ErrorKind || string(r.Str) != string(auth.ErrProtected) {
		t.Errorf("got %+v", r)
	}
	if !c.Gone() {
		t.Error("the connection stays open")
	}
}
