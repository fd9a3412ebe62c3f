package config

import (
	"strings"
	"testing"
)

func TestCheckWarnsOfAllowListGaps(t *testing.T) {
	const tls = " --tls-port 6380 --tls-cert-file c --tls-key-file k --tls-auth-clients no"
	for _, c := range []struct{ args, want string }{
		{"--join a", ""},
		{"--port-allow NET", ""},
		{"--join a --bus-port-allow NET", ""},
		{"--join a --port-allow NET --bus-port-allow NET", "cluster-port, cluster-replica-port: also set cluster-port-allow"},
		{"--join a --port-allow NET --bus-port-allow NET --cluster-port 0", ""},
		{"--join a --port-allow NET --bus-port-allow NET --cluster-port-allow NET", ""},
		{"--cluster-enabled yes --cluster-port-allow NET", "port, bus-port: also set port-allow, bus-port-allow"},
		{"--port 0 --port-allow NET" + tls, "tls-port: also set tls-port-allow"},
		{"--port 0 --tls-port-allow NET" + tls, ""},
	} {
		r := Check(strings.Fields(strings.ReplaceAll(c.args, "NET", "10.0.0.0/8")), nil, nil)
		_, rest, _ := strings.Cut(r.String(), "no allow list covers ")
		if got, _, _ := strings.Cut(rest, "\n"); got != c.want || len(r.Faults) > 0 {
			t.Errorf("%s: want the gap %q, got:\n%s", c.args, c.want, r)
		}
	}
}
