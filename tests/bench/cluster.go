package main

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cachedserver/cached/tests/peer"
	"github.com/cachedserver/cached/tests/port"
)

// trio is three nodes of ours, or a Redis primary with two replicas.
type trio struct {
	nodes []*peer.Process
	doors []int // of ours: the ports for cluster clients
	http  []int // of ours, if they are to be profiled
	close func()
}

func (b *bench) cluster() error {
	near := []way{ // few keys first, while there are no others
		newWay("set", 50, 16, 300_000).of(fewKeys),
		newWay("set", 50, 1, 40_000).besideRelay(),
		newWay("set", 50, 16, 300_000),
		newWay("get", 50, 1, 60_000),
		newWay("set", 1, 1, 5_000).besideRelay(),
		newWay("set", 50, 1, 30_000).throughOneNode(),
		newWay("set", 50, 1, 30_000).byRedisBenchmark(),
		newWay("set", 50, 16, 300_000).byRedisBenchmark(),
	}
	return b.clusterTable(near, 0)
}

// distance is cluster with a delay between the nodes.
func (b *bench) distance() error {
	for _, far := range []struct {
		delay time.Duration
		ways  []way
	}{
		{time.Millisecond, []way{
			newWay("set", 50, 1, 20_000).besideRelay(), newWay("set", 50, 16, 200_000).besideRelay(), newWay("set", 1, 1, 400),
			newWay("exec", 50, 1, 10_000), newWay("eval", 50, 1, 10_000), newWay("blpop", 50, 1, 10_000),
		}},
		{200 * time.Microsecond, []way{newWay("set", 50, 1, 20_000), newWay("set", 50, 16, 200_000), newWay("set", 1, 1, 1_000)}},
		{5 * time.Millisecond, []way{newWay("set", 50, 1, 4_000), newWay("set", 50, 16, 40_000), newWay("set", 1, 1, 80), newWay("eval", 50, 1, 3_000)}},
	} {
		if err := b.clusterTable(far.ways, far.delay); err != nil {
			return err
		}
	}
	return b.fullMemory()
}

// scaled has as many requests as a run of this benchmark takes.
func (b *bench) scaled(w way) way {
	if b.quick {
		w.total /= 4
	}
	return w
}

// clusterTable measures ways to use a cluster beside a Redis primary with two replicas, with
// further settings of both.
func (b *bench) clusterTable(ways []way, delay time.Duration, settings ...string) error {
	p, err := b.startBoth(delay, settings...)
	if err != nil {
		return err
	}
	defer p.close()
	for _, w := range ways {
		w.delay = delay
		if err := b.compareWay(w, p); err != nil {
			return err
		}
	}
	if delay != 0 || len(settings) > 0 {
		return nil
	}
	if err := b.onePartition(p.ours, p.leads); err != nil {
		return err
	}
	return b.secured(p.ours, p.leads)
}

// both are a cluster and its peer.
type both struct {
	ours, theirs trio
	leads        map[string]func(slot int) bool
}

func (p both) close() {
	p.ours.close()
	p.theirs.close()
}

func (b *bench) startBoth(delay time.Duration, settings ...string) (p both, err error) {
	if p.ours, err = b.threeNodes(delay, settings...); err != nil {
		return p, err
	}
	if p.theirs, err = b.primary(delay, settings...); err != nil {
		p.ours.close()
		return p, err
	}
	if p.leads, err = leaders(p.ours); err != nil {
		p.close()
	}
	return p, err
}

func (b *bench) compareWay(w way, p both) error {
	w = b.scaled(w)
	sides := b.contenders(w, p.ours, p.theirs, p.leads)
	if w.relayed {
		relays, err := threeRelays(w.delay)
		if err != nil {
			return err
		}
		defer relays.close()
		sides = append(sides, &contender{name: relayPeer, t: relays, run: byDrive(aloneDrive(w, relays.nodes[2].Addr))})
	}
	return b.pairRows(w, sides)
}

// fullSettings leave no room for manyKeys values of a kilobyte.
var fullSettings = []string{"--maxmemory", "64mb", "--maxmemory-policy", "allkeys-lru"}

// fullMemory measures writes for which other keys are evicted.
func (b *bench) fullMemory() error {
	p, err := b.startBoth(time.Millisecond, fullSettings...)
	if err != nil {
		return err
	}
	defer p.close()
	fill := newWay("large", 50, 16, 2*manyKeys)
	for _, d := range []*drive{clusterDrive(fill, p.leads), redisDrive(fill, p.theirs.nodes[0].Addr, "redis")} {
		if _, err := d.run(); err != nil {
			return fmt.Errorf("fill the memory: %w", err)
		}
	}
	w := newWay("large", 50, 1, 10_000)
	w.delay = time.Millisecond
	return b.compareWay(w, p)
}

// openNetwork makes a network if there is a delay; else n is nil. It sets t.close, which ends servers and network.
func (t *trio) openNetwork(delay time.Duration) (n *network, err error) {
	if delay > 0 {
		if n, err = newNetwork(delay); err != nil {
			return nil, err
		}
	}
	t.close = func() {
		for _, p := range t.nodes {
			p.Kill()
		}
		if err := n.close(); err != nil {
			say("the network was faulty, so that the figures above may be too low: %v", err)
		}
	}
	return n, nil
}

// closeWith has close end one more server.
func (t *trio) closeWith(p *peer.Process) {
	closeOthers := t.close
	t.close = func() {
		p.Kill()
		closeOthers()
	}
}

// addrOf is the address of another port of node i.
func (t trio) addrOf(i, port int) string {
	host, _, _ := strings.Cut(t.nodes[i].Addr, ":")
	return fmt.Sprintf("%s:%d", host, port)
}

// threeNodes starts a cluster, with further settings, and waits until each node leads its
// share, or one all if there is one partition.
func (b *bench) threeNodes(delay time.Duration, settings ...string) (t trio, err error) {
	network, err := t.openNetwork(delay)
	if err != nil {
		return t, err
	}
	more, leading := []string{"--cluster-enabled", "yes"}, 3
	if slices.Contains(settings, "--partitions") {
		leading = 1
	}
	for i := range 3 {
		ports, err := freePorts(3)
		if err != nil {
			t.close()
			return t, err
		}
		own := []string{"--cluster-port", strconv.Itoa(ports[0]), "--bus-port", strconv.Itoa(ports[1])}
		if b.nodeDirs != "" {
			dir, err := os.MkdirTemp(b.nodeDirs, "node")
			if err != nil {
				t.close()
				return t, err
			}
			own = append(own, "--dir", dir)
		}
		if b.profiles {
			own, t.http = append(own, "--http-port", strconv.Itoa(ports[2])), append(t.http, ports[2])
		}
		p, err := peer.Start(network.place(i, peer.Cached(b.cached, slices.Concat(own, settings, more)...)))
		if err != nil {
			t.close()
			return t, err
		}
		t.nodes, t.doors = append(t.nodes, p), append(t.doors, ports[0])
		if i == 0 {
			more = []string{"--join", t.addrOf(0, ports[1])}
		}
	}
	for end := time.Now().Add(30 * time.Second); ; time.Sleep(200 * time.Millisecond) {
		if leads, err := leaders(t); err == nil && len(leads) == leading && least(leads) >= 16384/4 {
			time.Sleep(2 * time.Second) // leaders settle
			return t, nil
		} else if time.Now().After(end) {
			t.close()
			return t, fmt.Errorf("the cluster does not form: %w", err)
		}
	}
}

// primary starts Redis with two replicas, with further settings.
func (b *bench) primary(delay time.Duration, settings ...string) (t trio, err error) {
	network, err := t.openNetwork(delay)
	if err != nil {
		return t, err
	}
	var more []string
	for i := range 3 {
		p, err := peer.Start(network.place(i, peer.Redis(b.redis, slices.Concat(settings, more)...)))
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
		if n, err := c.Int("WAIT", "2", "100"); err == nil && n == 2 {
			return t, nil
		} else if time.Now().After(end) {
			t.close()
			return t, fmt.Errorf("the replicas do not come: %w", err)
		}
	}
}

// freePorts finds ports that nobody listens on.
func freePorts(n int) (ports []int, err error) {
	for range n {
		p, err := port.Free()
		if err != nil {
			return nil, err
		}
		ports = append(ports, p)
	}
	return ports, nil
}

// least is how many slots the node leads that leads the fewest.
func least(leads map[string]func(slot int) bool) int {
	fewest := 16384
	for _, leads := range leads {
		n := 0
		for slot := range 16384 {
			if leads(slot) {
				n++
			}
		}
		fewest = min(fewest, n)
	}
	return fewest
}

// leaders tells, by the address of a node's ordinary port, which slots it leads.
func leaders(t trio) (map[string]func(slot int) bool, error) {
	c, err := peer.Dial(t.addrOf(0, t.doors[0]))
	if err != nil {
		return nil, err
	}
	defer c.Close()
	reply, err := c.Do("CLUSTER", "SLOTS")
	if err != nil {
		return nil, err
	}
	owned := map[string]*[16384]bool{}
	ranges, _ := reply.([]any)
	for _, r := range ranges {
		f := r.([]any)
		if len(f) < 2+3 {
			return nil, fmt.Errorf("slots %v to %v have %d replicas", f[0], f[1], len(f)-2)
		}
		node := f[2].([]any)
		i := slices.Index(t.doors, int(node[1].(int64)))
		if i < 0 {
			return nil, fmt.Errorf("CLUSTER SLOTS names port %v, which is none of ours", node[1])
		}
		addr := t.nodes[i].Addr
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
func (t trio) measure(requests int, run func() (outcome, error)) (o outcome, err error) {
	before, err := t.cpu()
	if err != nil {
		return o, err
	}
	if o, err = run(); err != nil {
		return o, err
	}
	after, err := t.cpu()
	o.usec = float64((after - before).Microseconds()) / float64(requests)
	return o, err
}

func (t trio) cpu() (sum time.Duration, err error) {
	for _, p := range t.nodes {
		c, err := p.CPU()
		if err != nil {
			return 0, err
		}
		sum += c
	}
	return sum, nil
}
