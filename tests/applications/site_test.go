package applications

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/tests/internal/netns"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// site is a full three-node cluster from cached init, behind HAProxy. Each has its own network namespace.
// Applications use TLS and the user app. The test itself uses an additional port without either.
type site struct {
	t       *testing.T
	network *netns.Network
	cluster *testcluster.Cluster
	dir     string // written by cached init

	// HAProxy prefers the node clients. The other two roles are set by assignRoles.
	leader, clients, idle *testcluster.Node
}

const (
	tlsPort      = "6379"
	balancerHost = 3 // the index of HAProxy's namespace
)

func startSite(t *testing.T, megabytes int) *site {
	t.Helper()
	network, err := netns.New()
	if err != nil {
		t.Skipf("needs root and network namespaces: %v", err)
	}
	t.Cleanup(network.Close)
	for network.Size() <= balancerHost {
		check(t, network.Add())
	}
	s := &site{t: t, network: network, dir: filepath.Join(t.TempDir(), "site")}

	s.startCluster(megabytes)
	s.fill(megabytes)

	leaders, err := s.cluster.Leaders()
	check(t, err)
	s.clients = s.cluster.Node((leaders[0].Index + 1) % 3)
	s.assignRoles()
	s.startBalancer()
	return s
}

func (s *site) startCluster(megabytes int) {
	t, binary := s.t, peer.Binary(s.t)
	hosts := []string{s.network.Host(0), s.network.Host(1), s.network.Host(2)}
	initArgs := []string{"init", s.dir, "--hosts", strings.Join(hosts, ","), "--names", s.network.Host(balancerHost), "--evict", "cache:"}
	// If leaders followed the traffic, the clients' node would not remain a follower.
	flags := []string{"--maxmemory", fmt.Sprint(megabytes, "mb"), "--leaders-follow-traffic", "no",
		"--http-tls", "no", "--http-auth", "no", "--protected-mode", "no"}
	run(t, "", nil, binary, initArgs...).wait()

	s.cluster = testcluster.Run(t, testcluster.Options{
		Nodes: 3, Mode: testcluster.Bootstrap, DefaultWriteTimeout: true, DefaultPartitions: true,
		Args: flags, Dir: filepath.Join(s.dir, "nodes"), Setup: s.place,
	})
	check(t, s.cluster.AwaitSettled(patience))
}

// fill writes sessions first, because the cache's quota is only 60 % of the memory.
func (s *site) fill(megabytes int) {
	const keysPerMegabyte = 64
	load := func(prefix string, percent int) {
		loader := filler
		loader.Key = func(i int) string { return fmt.Sprint(prefix, i) }
		check(s.t, loader.Load(s.cluster.Node(0).Addr(), 0, megabytes*keysPerMegabyte*percent/100))
	}
	load("session:", 40)
	load("cache:", 60)

	if keys := s.do("DBSIZE").(int64); int(keys) >= megabytes*keysPerMegabyte*99/100 {
		s.t.Fatalf("memory is not full: it holds %d keys", keys)
	}
}

// place gives a node its namespace and its directory from cached init.
func (s *site) place(n *testcluster.Node) error {
	n.ID = s.network.Host(n.Index)
	n.ConfigFile = filepath.Join(n.Dir(), "cached.conf")
	n.SetEndpoint(testcluster.Endpoint{Host: n.ID, Port: 6380, ClusterPort: 7379, BusPort: 16379, HTTPPort: 9121})
	n.Wrap = func(argv []string) []string {
		return append([]string{"ip", "netns", "exec", s.network.Space(n.Index)}, argv...)
	}

	config, err := os.ReadFile(n.ConfigFile)
	if err != nil {
		return err
	}
	// The default user is for the test.
	users := strings.NewReplacer("user default off", "user default on nopass ~* &* +@all")
	return os.WriteFile(n.ConfigFile, []byte(users.Replace(string(config))), 0o600)
}

// assignRoles finds the leader. A busy machine may have caused an election since the last call.
func (s *site) assignRoles() {
	leaders, err := s.cluster.Leaders()
	check(s.t, err)
	if leaders[0] == s.clients {
		check(s.t, s.cluster.MoveLeaders(s.clients))
		leaders, err = s.cluster.Leaders()
		check(s.t, err)
	}

	s.leader = leaders[0]
	s.idle = s.others(s.leader, s.clients)[0]
}

func (s *site) others(nodes ...*testcluster.Node) []*testcluster.Node {
	return slices.DeleteFunc(s.cluster.Nodes(), func(n *testcluster.Node) bool { return slices.Contains(nodes, n) })
}

// balancerConfig follows deploy/haproxy/haproxy.cfg, except that it uses one node for as long as that node is ready.
const balancerConfig = `
defaults
    mode tcp
    timeout connect 5s
    timeout check 2s
    timeout client 1h
    timeout server 1h
    option redispatch 1
    retries 2
    default-server check port 9121 inter 500ms fall 1 rise 1
frontend cache
    bind %[1]s:%[2]s
    use_backend unready if { nbsrv(ready) eq 0 }
    default_backend ready
backend ready
    option httpchk GET /readyz
    %[3]s
backend unready
    option httpchk GET /livez
    %[3]s
`

func (s *site) startBalancer() {
	needs(s.t, "haproxy", "haproxy")
	servers := fmt.Sprintf("server clients %[1]s:%[4]s\n server leader %[2]s:%[4]s backup\n server idle %[3]s:%[4]s backup", s.clients.ID, s.leader.ID, s.idle.ID, tlsPort)
	file, host := filepath.Join(s.dir, "haproxy.cfg"), s.network.Host(balancerHost)
	check(s.t, os.WriteFile(file, fmt.Appendf(nil, balancerConfig, host, tlsPort, servers), 0o600))

	run(s.t, "", nil, "ip", "netns", "exec", s.network.Space(balancerHost), "haproxy", "-db", "-n", "1000", "-f", file)
	if !eventually(patience, func() bool {
		c, err := peer.Dial(host + ":" + tlsPort)
		return err == nil && c.Close() == nil
	}) {
		s.t.Fatal("HAProxy does not listen")
	}
}

// env returns the variables with which the libraries of all four languages find and trust the cluster.
func (s *site) env() []string {
	url := fmt.Sprintf("rediss://app:%s@%s:%s", s.password(), s.network.Host(balancerHost), tlsPort)
	return []string{"REDIS=" + url, "SSL_CERT_FILE=" + s.authority(), "NODE_EXTRA_CA_CERTS=" + s.authority()}
}

func (s *site) authority() string { return filepath.Join(s.dir, "ca.crt") }

func (s *site) password() string {
	text, err := os.ReadFile(filepath.Join(s.dir, "passwords", "app"))
	check(s.t, err)
	return strings.TrimSpace(string(text))
}

// do runs a command on a healthy cluster.
func (s *site) do(args ...string) any {
	s.t.Helper()
	reply, err := s.cluster.Node(0).Do(args...)
	if err != nil {
		s.t.Fatalf("%.100v: %v", args, err)
	}
	return reply
}

// eventually reports whether done returned true before the timeout.
func eventually(timeout time.Duration, done func() bool) bool {
	for end := time.Now().Add(timeout); !done(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}
