// Package netns gives each server of a test its own network namespace, with links that can be cut. It needs root.
package netns

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/cachedserver/cached/internal/test/suite"
)

// Network is a network of namespaces, one a node, joined by a bridge on which this
// process has an address, too: it reaches every node whatever is cut between them.
// A direction between two nodes is cut by a false neighbour: packets go to nobody.
type Network struct {
	name  string // prefix of everything that is made
	net   string // 10.77.n
	nodes int

	guard *exec.Cmd
	leash io.Closer // the guard's standard input
}

// removal removes everything whose name begins with $0 once its standard input has ended.
// A process of its own runs it: so nothing is left of a test that was killed.
const removal = `
cat
for space in $(ls /run/netns | grep "^$0-"); do ip netns del $space; done
for link in $(ls /sys/class/net | grep "^${0}v"); do ip link del $link; done
ip link del $0
grep "^$0 " /proc/mounts | while read -r _ dir _; do umount -l "$dir"; done
`

var networks atomic.Int64

func ip(words ...string) error {
	out, err := exec.Command("ip", words...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("ip %s: %w: %s", strings.Join(words, " "), err, out)
	}
	return nil
}

// New makes the bridge; an error where the system or our rights do not allow it.
func New() (*Network, error) {
	pid := os.Getpid()
	n := networks.Add(1) // the kernel takes its time to forget a name
	w := &Network{name: fmt.Sprintf("cc%d-%d", pid, n), net: freeNet(int(70+n%20), pid%250)}
	if err := w.watch(); err != nil {
		return nil, err
	}
	for _, step := range [][]string{
		{"link", "add", w.name, "type", "bridge"},
		{"addr", "add", w.net + ".254/24", "dev", w.name},
		{"link", "set", w.name, "up"},
	} {
		if err := ip(step...); err != nil {
			w.Close()
			return nil, err
		}
	}
	if err := w.Add(); err != nil { // the first node shows whether it works
		w.Close()
		return nil, err
	}
	return w, nil
}

// watch starts the guard, in a process group of its own: no interrupt from a terminal reaches it.
func (w *Network) watch() (err error) {
	w.guard = suite.OwnGroup(exec.Command("sh", "-c", removal, w.name))
	if w.leash, err = w.guard.StdinPipe(); err != nil {
		return err
	}
	return w.guard.Start()
}

// freeNet is a network of 256 addresses that no other run has.
func freeNet(second, third int) string {
	taken, _ := net.InterfaceAddrs() //nolint:errcheck // none: all are free
	for range 250 {
		name := fmt.Sprintf("10.%d.%d", second, third)
		used := func(a net.Addr) bool { return strings.HasPrefix(a.String(), name+".") }
		if !slices.ContainsFunc(taken, used) {
			return name
		}
		third = (third + 1) % 250
	}
	return fmt.Sprintf("10.%d.%d", second, third)
}

// Name returns the name of the network. Close unmounts file systems that have it as their source.
func (w *Network) Name() string { return w.name }

// Size returns the number of nodes that have been added.
func (w *Network) Size() int { return w.nodes }

// Space returns the name of node i's namespace.
func (w *Network) Space(i int) string { return fmt.Sprint(w.name, "-", i) }

// Host returns the IP address of node i.
func (w *Network) Host(i int) string { return fmt.Sprint(w.net, ".", i+1) }

// Add makes the place of one more node.
func (w *Network) Add() error {
	i := w.nodes
	w.nodes++
	space, end := w.Space(i), fmt.Sprint(w.name, "v", i)
	for _, step := range [][]string{
		{"netns", "add", space},
		{"link", "add", end, "type", "veth", "peer", "name", "eth0", "netns", space},
		{"link", "set", end, "master", w.name, "up"},
		{"-n", space, "addr", "add", w.Host(i) + "/24", "dev", "eth0"},
		{"-n", space, "link", "set", "eth0", "up"},
		{"-n", space, "link", "set", "lo", "up"},
	} {
		if err := ip(step...); err != nil {
			return err
		}
	}
	return nil
}

// Cut drops all that node i sends to node j.
func (w *Network) Cut(i, j int) error {
	return ip("-n", w.Space(i), "neigh", "replace", w.Host(j), "lladdr", "02:00:00:00:00:99", "nud", "permanent", "dev", "eth0")
}

// Heal lets all packets pass again.
func (w *Network) Heal() {
	for i := range w.nodes {
		for j := range w.nodes {
			w.Restore(i, j)
		}
	}
}

// Restore undoes Cut.
func (w *Network) Restore(i, j int) {
	ip("-n", w.Space(i), "neigh", "del", w.Host(j), "dev", "eth0") //nolint:errcheck // fails if the link is not cut
}

// DropPackets drops a percentage of the packets between node i and the other nodes, in each direction.
// It needs nft from the nftables package.
func (w *Network) DropPackets(i, percent int) error {
	for j := range w.nodes {
		// Receivers drop the packets, because a sender would notice and retry immediately.
		rules := "add table ip loss; delete table ip loss; "
		if from := fmt.Sprintf("{ %s-%s }", w.Host(0), w.Host(w.nodes-1)); percent > 0 {
			if j != i {
				from = w.Host(i)
			}
			rules += "add table ip loss; add chain ip loss in { type filter hook input priority 0; }; " +
				fmt.Sprintf("add rule ip loss in iifname eth0 ip saddr %s numgen random mod 100 < %d drop", from, percent)
		}
		if err := ip("netns", "exec", w.Space(j), "nft", rules); err != nil {
			return err
		}
	}
	return nil
}

// Close waits until the guard has removed everything.
func (w *Network) Close() {
	w.leash.Close()
	w.guard.Wait() //nolint:errcheck // where a step failed at the beginning, something is missing at the end
}
