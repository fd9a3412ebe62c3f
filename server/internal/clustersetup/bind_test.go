package clustersetup

import (
	"strings"
	"testing"
)

func TestBusHostPrefersAReachableAddress(t *testing.T) {
	for bind, want := range map[string]string{
		"": "127.0.0.1", "127.0.0.1 -::1": "127.0.0.1", "127.0.0.1 10.0.0.5": "10.0.0.5", "10.0.0.5 127.0.0.1": "10.0.0.5",
		"*": "0.0.0.0", "::*": "::", "* -::*": "0.0.0.0", "-192.0.2.77 127.0.0.1": "127.0.0.1", "localhost": "localhost", "localhost cache.internal": "cache.internal",
		"::1": "::1", "-0.0.0.0": "0.0.0.0",
	} {
		if got := busHost(strings.Fields(bind)); got != want {
			t.Errorf("bind %q: %s, want %s", bind, got, want)
		}
	}
}
