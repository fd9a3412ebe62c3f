package config

import (
	"strings"
	"testing"
)

func TestWhatCannotBeInAClusterIsRefusedWithARemedy(t *testing.T) {
	for _, x := range []struct{ text, fault, remedy string }{
		{"cluster-enabled yes\nreplicaof 10.0.0.1 6379", "cannot replicate from a master", "remove this setting"},
		{"join 10.0.0.1:99999", `"10.0.0.1:99999" is not a valid node address`, "port + 10000"},
		{"join 10.0.0.1:bus", "is not a valid node address", "SRV name"},
		{"join redis://10.0.0.1:16379", "is not a valid node address", "host:busport"},
		{"cluster-enabled yes\nport 60000", ` port "60000": the cluster bus port`, "set bus-port"},
		{"cluster-enabled yes\nport 0\ntls-port 60000", ` tls-port "60000": the cluster bus port`, "set bus-port"},
	} {
		_, err := loadText(t, x.text)
		if err == nil || !strings.Contains(err.Error(), x.fault) || !strings.Contains(err.Error(), x.remedy) {
			t.Errorf("%q: %v", x.text, err)
		}
	}
	for _, text := range []string{
		"replicaof no one\ncluster-enabled yes", "replicaof 10.0.0.1 6379", "port 60000", "cluster-enabled yes\nport 60000\nbus-port 7000",
		"join 10.0.0.1,[::1]:7,::1,cache.example,file:/etc/cached/nodes,_bus._tcp.example",
	} {
		if _, err := loadText(t, text); err != nil {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestPortsThatWereNotSetFollowTheBasePort(t *testing.T) {
	for _, x := range []struct {
		text            string
		base, bus, http int
	}{
		{"", 6379, 16379, 9121},
		{"port 7001", 7001, 17001, 9743},
		{"port 7001\nbus-port 5\nhttp-port 0", 7001, 5, 0},
		{"port 0\ntls-port 7002\ntls-cert-file c\ntls-key-file k\ntls-ca-cert-file a", 7002, 17002, 9744},
		{"port 0\nunixsocket /s", 0, 10000, 0},
		{"port 65000", 65000, 75000, 0}, // no cluster, or it is refused
	} {
		c, err := loadText(t, x.text)
		if err != nil {
			t.Fatal(err)
		}
		if http, _ := c.HTTPPort(); c.BasePort() != x.base || c.BusPort() != x.bus || http != x.http {
			t.Errorf("%q: base %d, bus %d, http %d", x.text, c.BasePort(), c.BusPort(), http)
		}
	}
}
