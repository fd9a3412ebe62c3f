package applications

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/netns"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// machine is one of three hosts, each of which has a server and a Sentinel. A fault hits both.
type machine struct {
	data, sentinel string // addresses
	processes      []*peer.Process
	node           *testcluster.Node // nil for Redis
}

// sentinelServers is a deployment that Sentinel clients can use.
type sentinelServers struct {
	machines []*machine
	network  *netns.Network // nil on loopback
}

// fullMemory are settings of both servers. Only the keys that fillMemory writes can be evicted.
var fullMemory = []string{"--maxmemory", "32mb", "--maxmemory-policy", "volatile-lru"}

func fillMemory(t *testing.T, addr string) {
	t.Helper()
	filler := peer.Loader{Key: peer.Keys20, Value: peer.Fixed(16 << 10), TTL: func(int) time.Duration { return time.Hour }, Depth: 32}
	check(t, filler.Load(addr, 0, 2<<10))
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// threeNamespaces returns a network of three hosts.
func threeNamespaces(t *testing.T) *netns.Network {
	t.Helper()
	network, err := netns.New()
	check(t, err)
	t.Cleanup(network.Close)
	check(t, errors.Join(network.Add(), network.Add(), network.Add()))
	return network
}

// startCachedSentinels starts three nodes, on loopback if network is nil.
func startCachedSentinels(t *testing.T, network *netns.Network, partitions string) *sentinelServers {
	t.Helper()
	c := testcluster.Run(t, testcluster.Options{
		Nodes: 3, Mode: testcluster.Bootstrap, DefaultWriteTimeout: true,
		Args: append([]string{"--partitions", partitions, "--protected-mode", "no"}, fullMemory...),
		Setup: func(n *testcluster.Node) error {
			if network != nil {
				n.SetEndpoint(testcluster.DerivedEndpoint(network.Host(n.Index), 6379))
				n.Wrap = func(argv []string) []string {
					return append([]string{"ip", "netns", "exec", network.Space(n.Index)}, argv...)
				}
			}
			return testcluster.EnableSentinel(n)
		},
	})
	check(t, c.AwaitSettled(patience))
	s := &sentinelServers{network: network}
	for _, n := range c.Nodes() {
		s.machines = append(s.machines, &machine{n.Addr(), n.SentinelAddr(), []*peer.Process{n.Process()}, n})
	}
	fillMemory(t, c.Node(0).Addr())
	return s
}

// startRedisSentinels starts a Redis 8 primary, two replicas and three Sentinels. The flags in args apply to the servers.
func startRedisSentinels(t *testing.T, network *netns.Network, args ...string) *sentinelServers {
	t.Helper()
	bin := ""
	for release, path := range suite.NewerServers(t) {
		if strings.HasPrefix(release, "Redis8") {
			bin = path
		}
	}
	if bin == "" {
		t.Skip("Redis 8 is not installed; run make peers")
	}
	s := &sentinelServers{network: network}
	start := func(i int, spec peer.Spec) *peer.Process {
		return peer.Run(t, spec.InNamespace("/run/netns/"+network.Space(i), network.Host(i)))
	}
	var primary []string // host and port
	for i := range 3 {
		settings := slices.Concat([]string{"--repl-diskless-sync-delay", "0"}, fullMemory, args)
		if i > 0 {
			settings = append(settings, "--replicaof", primary[0], primary[1])
		}
		server := start(i, peer.Redis(bin, settings...))
		s.machines = append(s.machines, &machine{data: server.Addr, processes: []*peer.Process{server}})
		primary = strings.Split(s.machines[0].data, ":")
	}
	awaitInfo(t, s.machines[0].data, "slave1", "state=online")
	fillMemory(t, s.machines[0].data)
	for i, m := range s.machines {
		file := filepath.Join(t.TempDir(), "sentinel.conf")
		check(t, os.WriteFile(file, fmt.Appendf(nil, "sentinel monitor mymaster %s %s 2\n"+
			"sentinel down-after-milliseconds mymaster 1000\nsentinel failover-timeout mymaster 5000\n", primary[0], primary[1]), 0o600))
		sentinel := start(i, peer.Sentinel(bin, file))
		m.sentinel, m.processes = sentinel.Addr, append(m.processes, sentinel)
	}
	for _, m := range s.machines {
		awaitInfo(t, m.sentinel, "master0", "slaves=2,sentinels=3")
	}
	return s
}

// awaitInfo waits until a field of INFO contains a text.
func awaitInfo(t *testing.T, addr, field, want string) {
	t.Helper()
	c, err := peer.Dial(addr)
	check(t, err)
	defer c.Close()
	for end := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		info, err := c.Info()
		check(t, err)
		if strings.Contains(info[field], want) {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("%s of %s is %q, want %q", field, addr, info[field], want)
		}
	}
}

// awaitNamed returns the machine that the Sentinels of these machines agree on, once it is one of them.
func awaitNamed(machines []*machine) (*machine, error) {
	for end := time.Now().Add(patience); ; time.Sleep(10 * time.Millisecond) {
		addr, err := peer.NamedMaster(sentinelAddrs(machines)...)
		for _, m := range machines {
			if m.data == addr {
				return m, nil
			}
		}
		if time.Now().After(end) {
			return nil, fmt.Errorf("after %s, the Sentinels name %q: %v", patience, addr, err)
		}
	}
}

func sentinelAddrs(machines []*machine) (addrs []string) {
	for _, m := range machines {
		addrs = append(addrs, m.sentinel)
	}
	return addrs
}

func (m *machine) signal(s os.Signal) (err error) {
	for _, p := range m.processes {
		err = errors.Join(err, p.Signal(s))
	}
	return err
}
