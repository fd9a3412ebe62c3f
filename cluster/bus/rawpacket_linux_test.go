package bus

import (
	"errors"
	"net"
	"net/netip"
	"testing"
	"time"
)

func TestRawPacketsCarryTheirAddresses(t *testing.T) {
	for _, c := range []struct{ listen, reach string }{{"127.0.0.1:0", "127.0.0.1"}, {"[::1]:0", "::1"}, {":0", "127.0.0.1"}} {
		t.Run(c.listen, func(t *testing.T) {
			open := func() (rawPackets, netip.AddrPort) {
				p, err := net.ListenPacket("udp", c.listen)
				if err != nil {
					t.Skipf("this machine lacks the address family: %v", err)
				}
				t.Cleanup(func() { p.Close() })
				_ = p.SetDeadline(time.Now().Add(30 * time.Second))
				return packetConn(p).(rawPackets), netip.AddrPortFrom(netip.MustParseAddr(c.reach), p.LocalAddr().(*net.UDPAddr).AddrPort().Port())
			}
			sender, from := open()
			receiver, to := open()
			if !sender.trySend([]byte("ping"), to) {
				t.Fatal("the raw call failed")
			}
			buf := make([]byte, 16)
			n, source, err := receiver.ReadFrom(buf)
			if err != nil || string(buf[:n]) != "ping" || source.String() != from.String() {
				t.Fatalf("received %q from %v, %v; want ping from %v", buf[:n], source, err, from)
			}
			if _, err := receiver.WriteTo([]byte("ack"), source); err != nil {
				t.Fatal(err)
			}
			if n, _, err := sender.ReadFrom(buf); err != nil || string(buf[:n]) != "ack" {
				t.Fatalf("received the reply %q, %v", buf[:n], err)
			}
			receiver.Close()
			if _, _, err := receiver.ReadFrom(buf); !errors.Is(err, net.ErrClosed) {
				t.Errorf("a read after Close returned %v", err)
			}
			if _, err := receiver.WriteTo(buf, source); !errors.Is(err, net.ErrClosed) {
				t.Errorf("a write after Close returned %v", err)
			}
		})
	}
}
