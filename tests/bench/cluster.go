package main

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/tests/bench/delaynet"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// target is the set of processes that one side of a comparison measures: cached or a baseline.
type target struct {
	nodes   []*peer.Process
	cluster *testcluster.Cluster // nil unless the nodes are a cached cluster
	close   func()
}

// scaled has as many requests as a run of this benchmark takes.
func (b *bench) scaled(w way) way {
	if b.quick {
		w.total /= 4
	}
	return w
}

// fullSettings leave no room for manyKeys values of a kilobyte.
var fullSettings = []string{"--maxmemory", "64mb", "--maxmemory-policy", "allkeys-lru"}

// openNetwork makes a network if there is a delay; else n is nil. It sets t.close, which ends servers and network.
func (t *target) openNetwork(servers int, delay time.Duration) (n *delaynet.Network, err error) {
	if delay > 0 {
		if n, err = delaynet.New(servers, delay); err != nil {
			return nil, err
		}
	}
	t.close = func() {
		for _, p := range t.nodes {
			p.Kill()
		}
		if err := n.Close(); err != nil {
			say("the network was faulty, so that the figures above may be too low: %v", err)
		}
	}
	return n, nil
}

// closeWith makes close call stop first.
func (t *target) closeWith(stop func()) {
	closeOthers := t.close
	t.close = func() {
		stop()
		closeOthers()
	}
}

// clusters has every cluster and scratch of this run as a key, so that an interrupt can remove their directories.
var clusters sync.Map

func closeClusters() {
	for c := range clusters.Range {
		c.(interface{ Close() }).Close()
	}
}

// threeNodes starts a cluster of the default size.
func (b *bench) threeNodes(delay time.Duration, settings ...string) (target, error) {
	return b.startCluster(3, delay, settings...)
}

// startCluster starts a cluster with a delay between its nodes and waits until the leaders have settled.
func (b *bench) startCluster(nodes int, delay time.Duration, settings ...string) (t target, err error) {
	network, err := t.openNetwork(nodes, delay)
	if err != nil {
		return t, err
	}
	t.cluster, err = testcluster.New(testcluster.Options{Nodes: nodes, Binary: b.cached, DefaultWriteTimeout: true,
		Args: append([]string{"--loglevel", "warning", "--save", ""}, settings...), Setup: network.PlaceNode})
	if err != nil {
		t.close()
		return t, err
	}
	clusters.Store(t.cluster, nil)
	t.closeWith(t.cluster.Close)
	if err = t.cluster.Start(); err == nil {
		err = t.cluster.AwaitSettled(testcluster.Timeout)
	}
	if err != nil {
		t.close()
		return t, err
	}
	for _, n := range t.cluster.Nodes() {
		t.nodes = append(t.nodes, n.Process())
	}
	return t, nil
}

// replicated starts a primary and its replicas.
func (r rival) replicated(replicas int, delay time.Duration, settings ...string) (t target, err error) {
	network, err := t.openNetwork(1+replicas, delay)
	if err != nil {
		return t, err
	}
	more := []string{"--repl-diskless-sync-delay", "0"}
	for i := range 1 + replicas {
		p, err := peer.Start(network.Place(i, r.spec(slices.Concat(settings, more)...)))
		if err != nil {
			t.close()
			return t, err
		}
		t.nodes = append(t.nodes, p)
		host, port, _ := strings.Cut(t.nodes[0].Addr, ":")
		more = []string{"--replicaof", host + " " + port}
	}
	c, err := peer.Dial(t.nodes[0].Addr)
	if err != nil {
		t.close()
		return t, err
	}
	defer c.Close()
	for end := time.Now().Add(30 * time.Second); ; time.Sleep(100 * time.Millisecond) {
		if n, err := c.Int("WAIT", fmt.Sprint(replicas), "100"); err == nil && n == int64(replicas) {
			return t, nil
		} else if time.Now().After(end) {
			t.close()
			return t, fmt.Errorf("the replicas do not come: %w", err)
		}
	}
}

// placement returns the rows of CLUSTER SLOTS as the Go SDK sees them, with every copy of each range.
func placement(n *testcluster.Node) ([]any, error) {
	c, err := peer.Dial(n.ClusterAddr())
	if err != nil {
		return nil, err
	}
	defer c.Close()
	if _, err := c.Do("CLIENT", "SETINFO", "LIB-NAME", "cached-go"); err != nil {
		return nil, err
	}
	reply, err := c.Do("CLUSTER", "SLOTS")
	ranges, _ := reply.([]any)
	return ranges, err
}

// leaders tells, by the address of a node's ordinary port, which slots it leads.
func leaders(t target) (map[string]func(slot int) bool, error) {
	ranges, err := placement(t.cluster.Node(0))
	if err != nil {
		return nil, err
	}
	owned := map[string]*[16384]bool{}
	for _, r := range ranges {
		f := r.([]any)
		if len(f) < 2+3 {
			return nil, fmt.Errorf("slots %v to %v have %d replicas", f[0], f[1], len(f)-2)
		}
		node := f[2].([]any)
		i := slices.IndexFunc(t.cluster.Nodes(), func(n *testcluster.Node) bool { return node[1] == int64(n.Endpoint().ClusterPort) })
		if i < 0 {
			return nil, fmt.Errorf("CLUSTER SLOTS names port %v, which is none of ours", node[1])
		}
		addr := t.cluster.Node(i).Addr()
		if owned[addr] == nil {
			owned[addr] = new([16384]bool)
		}
		for s := f[0].(int64); s <= f[1].(int64); s++ {
			owned[addr][s] = true
		}
	}
	leads := map[string]func(int) bool{}
	for addr, slots := range owned {
		leads[addr] = func(slot int) bool { return slots[slot] }
	}
	return leads, nil
}

// measure runs a load of so many requests once, and tells what it took of all servers.
func (t target) measure(requests int, run func() (outcome, error)) (o outcome, err error) {
	before, err := t.cpu()
	if err != nil {
		return o, err
	}
	if o, err = run(); err != nil {
		return o, err
	}
	all, busiest, err := t.cpuSince(before)
	o.usec, o.busiest = float64(all.Microseconds())/float64(requests), float64(busiest.Microseconds())/float64(requests)
	return o, err
}

// cpu returns the CPU time of each server.
func (t target) cpu() (times []time.Duration, err error) {
	for _, p := range t.nodes {
		c, err := p.CPU()
		if err != nil {
			return nil, err
		}
		times = append(times, c)
	}
	return times, nil
}

// cpuSince returns the CPU time of all servers and of the busiest one since a call of cpu.
// If before is nil, it counts from the start of the servers.
func (t target) cpuSince(before []time.Duration) (all, busiest time.Duration, err error) {
	now, err := t.cpu()
	for i, used := range now {
		if before != nil {
			used -= before[i]
		}
		all, busiest = all+used, max(busiest, used)
	}
	return all, busiest, err
}

func (t target) meanRSS() (int64, error) {
	var sum int64
	for _, p := range t.nodes {
		rss, err := p.RSS()
		if err != nil {
			return 0, err
		}
		sum += rss
	}
	return sum / int64(len(t.nodes)), nil
}
