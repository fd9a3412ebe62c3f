package peers

import (
	"net/netip"
	"strings"
	"testing"
)

func TestChooseAddress(t *testing.T) {
	list := func(text string) (ips []netip.Addr) {
		for _, word := range strings.Fields(text) {
			ips = append(ips, netip.MustParseAddr(word))
		}
		return ips
	}
	for _, tc := range []struct{ name, previous, towardsPeers, machine, want string }{
		{"unchanged", "10.1.0.1", "10.0.0.1", "10.0.0.1 10.1.0.1", "10.1.0.1"},
		{"moved", "10.0.0.9", "", "127.0.0.1 10.0.0.1", "10.0.0.1"},
		{"moved, with two networks", "10.1.0.9", "10.1.0.1", "10.0.0.1 10.1.0.1", "10.1.0.1"},
		{"formerly on loopback", "127.0.0.1", "127.0.0.1", "127.0.0.1 10.0.0.1", "10.0.0.1"},
		{"IPv6", "fd00::9", "", "127.0.0.1 fe80::1 fd00::1", "fd00::1"},
		{"dual stack", "10.0.0.9", "", "fd00::1 10.0.0.1", "10.0.0.1"},
		{"no network", "10.0.0.9", "", "127.0.0.1", "127.0.0.1"},
	} {
		if got := chooseAddress(list(tc.previous)[0], list(tc.towardsPeers), list(tc.machine)); got.String() != tc.want {
			t.Errorf("%s: got %s, want %s", tc.name, got, tc.want)
		}
	}
}
