package delaynet

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// Network has a network namespace for each server. Each has a link to this process without
// a delay, and one to a further namespace, where a delayingSwitch joins them.
//
// The namespaces have no names. They and their links end with the last process that holds them.
type Network struct {
	prefix  string // of its addresses, from the range for benchmarks (RFC 2544)
	servers []*namespace
	between *namespace
	links   []string // this process's ends
	sw      *delayingSwitch
}

var networks atomic.Int32

// Check returns an error if this process lacks the rights or the programs to make a network.
func Check() error {
	for _, program := range []string{"ip", "nsenter"} {
		if _, err := exec.LookPath(program); err != nil {
			return fmt.Errorf("%s is not installed (apt-get install iproute2 util-linux)", program)
		}
	}
	ns, err := newNamespace()
	if err != nil {
		return fmt.Errorf("cannot make a network namespace (%w): run as root", err)
	}
	return ns.file.Close()
}

// New makes a network in which each packet between two servers takes a delay.
func New(servers int, delay time.Duration) (_ *Network, err error) {
	if err := Check(); err != nil {
		return nil, err
	}
	number := networks.Add(1)
	n := &Network{servers: make([]*namespace, servers), prefix: fmt.Sprintf("198.%d.%d.", 18+number%2, (os.Getpid()+int(number)/2)%256)}
	defer func() {
		if err != nil {
			err = errors.Join(err, n.Close())
		}
	}()
	if n.between, err = newNamespace(); err != nil {
		return nil, err
	}
	for i := range n.servers {
		if err := n.addServer(i, fmt.Sprintf("cb%d-%d-%d", os.Getpid(), number, i)); err != nil {
			return nil, err
		}
	}
	return n, n.between.enter(func() (err error) {
		var ports []int
		for i := range n.servers {
			port, err := net.InterfaceByName(fmt.Sprint("port", i))
			if err != nil {
				return err
			}
			ports = append(ports, port.Index)
		}
		n.sw, err = newDelayingSwitch(ports, delay)
		return err
	})
}

// addServer makes the namespace of server i. link names this process's end of the link to it.
func (n *Network) addServer(i int, link string) (err error) {
	if n.servers[i], err = newNamespace(); err != nil {
		return err
	}
	server, client := n.servers[i], n.prefix+"254"
	if err := ip(
		fmt.Sprintf("link add %s type veth peer name client netns %s", link, server.path()),
		fmt.Sprintf("addr add %s peer %s dev %s", client, n.host(i), link),
		fmt.Sprintf("link set %s up", link),
	); err != nil {
		return err
	}
	n.links = append(n.links, link)
	if err := n.between.ip(
		fmt.Sprintf("link add port%d type veth peer name servers address %s netns %s", i, addressOnPort(i), server.path()),
		fmt.Sprintf("link set port%d up", i),
	); err != nil {
		return err
	}
	return server.ip(
		fmt.Sprintf("addr add %s/24 dev servers", n.host(i)),
		fmt.Sprintf("addr add %s peer %s dev client", n.host(i), client),
		"link set servers up", "link set client up", "link set lo up",
	)
}

func (n *Network) host(i int) string { return fmt.Sprint(n.prefix, i+1) }

// Place has a server run as number i. Without a network it stays on loopback.
func (n *Network) Place(i int, s peer.Spec) peer.Spec {
	if n == nil {
		return s
	}
	return s.InNamespace(n.servers[i].path(), n.host(i))
}

// PlaceNode is Place for a cluster node.
func (n *Network) PlaceNode(node *testcluster.Node) error {
	if n == nil {
		return nil
	}
	e := node.Endpoint()
	e.Host = n.host(node.Index)
	node.SetEndpoint(e)
	node.Args = append(node.Args, "--protected-mode", "no") // only this machine can reach the network
	node.Wrap = func(argv []string) []string {
		return append([]string{"nsenter", "--net=" + n.servers[node.Index].path()}, argv...)
	}
	return nil
}

// Close ends the network. It returns an error if packets were lost in it.
func (n *Network) Close() (err error) {
	if n == nil {
		return nil
	}
	if n.sw != nil {
		err = n.sw.close()
	}
	for _, link := range n.links { // a socket that is being closed holds its namespace for a while
		err = errors.Join(err, ip("link del "+link))
	}
	for _, ns := range append(n.servers, n.between) {
		if ns != nil {
			ns.file.Close()
		}
	}
	return err
}
