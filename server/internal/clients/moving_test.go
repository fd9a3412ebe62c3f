package clients

import "testing"

func TestMovingNamesOnlyReachableNodesByDefault(t *testing.T) {
	for _, test := range []struct {
		name, peer, node string
		external, want   bool
	}{
		{"same machine", "127.0.0.1:50000", "127.0.0.1:7001", false, true},
		{"same machine by IPv6", "[::1]:50000", "localhost:7001", false, true},
		{"local proxy for an external client", "127.0.0.1:50000", "127.0.0.1:7001", true, false},
		{"port forwarding", "127.0.0.1:50000", "10.0.0.2:7001", false, false},
		{"balancer in the nodes' subnet", "10.0.0.9:50000", "10.0.0.2:7001", false, false},
		{"remote client of a loopback cluster", "10.0.0.9:50000", "127.0.0.1:7001", false, false},
	} {
		if got := surelyReaches(test.peer, test.node, test.external); got != test.want {
			t.Errorf("%s: got %v, want %v", test.name, got, test.want)
		}
	}
}

func TestNodeRedisGetsNullOnlyIfItAskedForNoAddress(t *testing.T) {
	var none, byIP Settings
	byIP.set(movesByIP, true)
	if acceptsNull(&byIP, "node-redis(app)") {
		t.Error("node-redis gets null although it asked for an address")
	}
	if !acceptsNull(&none, "node-redis") || !acceptsNull(&byIP, "go-redis(,go1.26)") {
		t.Error("a client that handles null is not notified")
	}
}
