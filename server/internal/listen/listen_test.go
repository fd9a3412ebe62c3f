package listen

import (
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/network"
)

func configOf(t *testing.T, args string) *config.Config {
	t.Helper()
	cfg := config.New()
	if err := cfg.Load(append(strings.Fields(args), "--dir", t.TempDir()), nil, nil); err != nil {
		t.Fatal(err)
	}
	return cfg
}

func TestAllowListAppliesToItsOwnPort(t *testing.T) {
	cfg := configOf(t, "--port-allow 192.0.2.0/24")
	lists := NewAllowLists(cfg, slog.New(slog.DiscardHandler))
	refusal, outsider := lists.refusal("port"), netip.MustParseAddr("198.51.100.1")
	for _, addr := range []string{"192.0.2.7", "::ffff:192.0.2.7", "127.0.0.1", "::1"} {
		if reply := refusal(netip.MustParseAddr(addr)); reply != nil {
			t.Errorf("%s: %s", addr, reply)
		}
	}
	if reply := string(refusal(outsider)); !strings.HasPrefix(reply, "-DENIED") || lists.Refused() != 1 {
		t.Errorf("an unlisted address got %q, and %d refusals were counted", reply, lists.Refused())
	}
	if !lists.Admits("tls-port")(outsider) {
		t.Error("a port without a list refused a client")
	}
	if err := cfg.Put("port-allow", "198.51.100.1"); err != nil {
		t.Fatal(err)
	}
	if lists.Load(); refusal(outsider) != nil {
		t.Error("an open port still uses the old list")
	}
}

func TestClusterPort(t *testing.T) {
	for _, c := range []struct {
		args     string
		port     int
		explicit bool
	}{
		{"--port 6379", 7379, false},
		{"--port 6379 --cluster-port 9000", 9000, true},
		{"--port 6379 --cluster-port 0", -1, false},
		{"--port 6379 --bus-port 7379", -1, false},
	} {
		p := New(Options{Config: configOf(t, c.args), ClusterHandler: struct{ network.Handler }{}})
		if port, explicit := p.derivedPort("cluster-port", clusterOffset); port != c.port || explicit != c.explicit {
			t.Errorf("%s: got %d, %v", c.args, port, explicit)
		}
	}
	p := New(Options{Config: configOf(t, "--cluster-port 9000")})
	if err := p.openCluster(); err != nil || p.Addrs().Cluster != nil {
		t.Errorf("a standalone node has the cluster port %v: %v", p.Addrs().Cluster, err)
	}
}

func TestInfoLines(t *testing.T) {
	got := Addrs{Plain: []string{"127.0.0.1:1", "[::1]:1"}, Cluster: []string{"127.0.0.1:2"}, Unix: "/run/s"}.InfoLines()
	want := []string{"name=tcp,bind=127.0.0.1,port=1,bind=::1,port=1", "name=cluster,bind=127.0.0.1,port=2", "name=unix,bind=/run/s"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
