package chaos

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/netns"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func TestMain(m *testing.M) {
	suite.CollectSeldom()
	if os.Getenv("CHAOS_RACE") != "" { // peer.Binary builds with GOFLAGS
		if err := os.Setenv("GOFLAGS", os.Getenv("GOFLAGS")+" -race"); err != nil {
			panic(err)
		}
	}
	code := m.Run()
	peer.Clean()
	os.Exit(code)
}

// wires is the network of a cluster whose links can be cut.
type wires struct {
	*netns.Network
	unmounts []undo // of the disks that can be frozen
}

// Close removes the disks and the network.
func (w *wires) Close() {
	for _, unmount := range w.unmounts {
		unmount() //nolint:errcheck // a lazy unmount fails only if nothing is mounted
	}
	w.Network.Close()
}

// startCluster starts a cluster in which each node has its own network namespace and small disk.
// Without the permission to create them, the nodes run on loopback and the wires are nil.
func startCluster(t testing.TB, dir string, nodes int, args ...string) (*testcluster.Cluster, *wires) {
	t.Helper()
	return startBinary(t, "", dir, nodes, args...)
}

// startBinary is startCluster with another binary than the default.
func startBinary(t testing.TB, binary, dir string, nodes int, args ...string) (*testcluster.Cluster, *wires) {
	t.Helper()
	var w *wires
	if network, err := netns.New(); err == nil {
		w = &wires{Network: network}
		t.Cleanup(w.Close)
	}
	return testcluster.Run(t, testcluster.Options{
		Nodes: nodes, Mode: testcluster.Bootstrap, Dir: dir, Binary: binary,
		Args: append([]string{"--protected-mode", "no", "--maxmemory", "64mb", "--maxmemory-policy", "allkeys-lru", "--enable-debug-command", "yes",
			"--drain-timeout", "15", "--cluster-write-timeout", "2"}, args...), // the timeout is part of the outages that these tests measure
		Setup: func(n *testcluster.Node) error {
			n.ID = string(name(n.Index))
			if slices.Contains(args, "--tls-cluster") {
				if err := addTLSPort(n, w != nil); err != nil {
					return err
				}
			}
			if err := writeClockOffset(n, 0); err != nil || w == nil {
				return err
			}
			return w.attach(n)
		},
	}), w
}

// attach gives a node its network namespace and disk.
func (w *wires) attach(n *testcluster.Node) error {
	for w.Size() <= n.Index {
		if err := w.Add(); err != nil {
			return err
		}
	}
	n.SetEndpoint(testcluster.DerivedEndpoint(w.Host(n.Index), 7510))
	if n.Index%2 == 1 { // the usual setting for a node with its own machine or container
		n.Args = append(n.Args, "--bind", "0.0.0.0")
	} else {
		n.Args = append(n.Args, "--advertise", w.Host(n.Index))
	}
	n.Wrap = func(argv []string) []string {
		return append([]string{"ip", "netns", "exec", w.Space(n.Index)}, withBootID(n, argv)...)
	}
	return w.disk(n.Dir())
}

func bootIDFile(n *testcluster.Node) string { return n.Dir() + ".boot_id" }

// changeBootID makes node i see a rebooted machine at its next start.
func (n *nemesis) changeBootID(i int) error {
	n.boots++
	return os.WriteFile(bootIDFile(n.cluster.Node(i)), fmt.Appendf(nil, "00000000-0000-0000-0000-%012d\n", n.boots), 0o644)
}

// withBootID runs a command line with the boot ID from changeBootID, if there is one.
func withBootID(n *testcluster.Node, argv []string) []string {
	if _, err := os.Stat(bootIDFile(n)); err != nil {
		return argv
	}
	return append([]string{"unshare", "-m", "sh", "-c", `mount --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@"`, bootIDFile(n)}, argv...)
}

// countLogged returns how often the strings occur in the logs of all nodes.
func countLogged(c *testcluster.Cluster, texts ...string) (count int) {
	for _, n := range c.Nodes() {
		log := n.Log()
		for _, text := range texts {
			count += strings.Count(log, text)
		}
	}
	return count
}

// keepDisks copies the data directories from the file systems that are unmounted after the run.
func keepDisks(t testing.TB, c *testcluster.Cluster) {
	for _, n := range c.Nodes() {
		if err := copyAll(n.Dir(), n.Dir()+".kept"); err != nil {
			t.Log(err)
		}
	}
}
