package clustersetup

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/cachedserver/cached/cluster/datadir"
)

func TestMemberKeepsItsBasePortWithPortZero(t *testing.T) {
	for _, c := range []struct {
		name, args string
		members    map[int]int // the recorded TLS port by base port
		want       int
	}{
		{"new node", "", nil, 6380},
		{"had both ports", "", map[int]int{6379: 6380, 7000: 7001, 7002: 0}, 6379},
		{"had no TLS port", "", map[int]int{6379: 0}, 6379},
		{"already ran with port 0", "", map[int]int{6379: 6380, 6380: 0}, 6380},
		{"another node's TLS port", "", map[int]int{7000: 7001}, 6380},
		{"shared dir", "", map[int]int{6379: 0, 7000: 0}, 6380},
		{"shared dir and node-id", "--node-id n7000", map[int]int{6379: 0, 7000: 0}, 7000},
		{"same TLS port twice", "", map[int]int{6379: 6380, 7000: 6380}, 6380},
		{"another node-id", "--node-id other", map[int]int{6379: 6380}, 6380},
		{"another cluster", "--cluster-name other", map[int]int{6379: 6380}, 6380},
	} {
		s, _ := newSetup(t, "--port 0 --tls-port 6380 --tls-cert-file c --tls-key-file k --tls-auth-clients no "+c.args)
		for port, tlsPort := range c.members {
			dir := dirOfPort(s.cfg, port)
			if err := os.Mkdir(dir, 0o700); err != nil {
				t.Fatal(err)
			}
			identity := fmt.Appendf(nil, `{"node":"n%d","cluster":"c","name":"cached","tls_port":%d}`, port, tlsPort)
			if err := os.WriteFile(filepath.Join(dir, datadir.IdentityFile), identity, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		KeepBasePort(s.cfg)
		o, err := s.Options(6380, 0, 0)
		if err != nil || o.Dir != dirOfPort(s.cfg, c.want) || o.BusPort != c.want+10000 || o.JoinPort != o.BusPort {
			t.Errorf("%s: dir %s, bus port %d, join port %d, error %v; want base port %d", c.name, o.Dir, o.BusPort, o.JoinPort, err, c.want)
		}
	}
}
