package sentinel

import (
	"net"
	"testing"

	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/tests/internal/harness"
)

func TestAllowListFiltersSentinelClients(t *testing.T) {
	suite.Root(t)
	const host, friend = "192.0.2.1", "192.0.2.2"
	if suite.RunsOnNetwork(t, host, friend) {
		return
	}
	data, addr := startStandalone(t, "--bind", "127.0.0.1", host, "--requirepass", "data", "--sentinel-port-allow", friend)
	from := func(local string) *harness.Wire {
		d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(local)}}
		c, err := d.Dial("tcp", host+":"+port.Of(addr))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		return &harness.Wire{Conn: c, In: protocol.NewDecoder(c)}
	}
	harness.Expect(t, from(friend), "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster", addrReply(host+":"+port.Of(data)))
	from(host).ExpectReplies(t, "(error) DENIED your address is not allowed to connect to this port: add the address to the allow list with CONFIG SET sentinel-port-allow")
}
