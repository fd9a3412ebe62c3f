package clustersetup

import (
	"cmp"
	"net"
	"strings"
)

// busHost chooses the address of the bus from the bind setting: the first that is not loopback, or else the
// first. An optional address, which has the prefix "-", is skipped if the machine does not have it.
func busHost(bind []string) string {
	loopback := ""
	for _, word := range bind {
		host, optional := strings.CutPrefix(word, "-")
		switch host {
		case "*":
			host = "0.0.0.0"
		case "::*":
			host = "::"
		}
		if optional && !hasAddress(host) {
			continue
		}
		if !IsLoopback(host) {
			return host
		}
		loopback = cmp.Or(loopback, host)
	}
	return cmp.Or(loopback, "127.0.0.1")
}

// hasAddress reports whether host is an address of this machine.
func hasAddress(host string) bool {
	c, err := net.ListenPacket("udp", net.JoinHostPort(host, "0"))
	if err == nil {
		c.Close() //nolint:errcheck // the socket was never used
	}
	return err == nil
}

// IsLoopback reports whether host is localhost or a loopback address.
func IsLoopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}
