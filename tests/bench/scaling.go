package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/cachedserver/cached/internal/loadgen"
	"github.com/cachedserver/cached/protocol"
)

const (
	scalingChapter = "scaling"
	scalingKeys    = 20_000
	plainClient    = "plain client"
	clusterClient  = "cluster client"
)

// scalingLoad is a workload whose size and concurrency grow with the number of hosts.
type scalingLoad struct {
	name            string
	keys            int     // per request
	sets            float64 // share of the requests
	conns, requests int     // per host
}

var scalingLoads = []scalingLoad{
	{name: "90 % GET", keys: 1, sets: 0.1, conns: 64, requests: 8000},
	{name: "SET", keys: 1, sets: 1, conns: 64, requests: 4000},
	{name: "20 keys", keys: 20, conns: 16, requests: 1500},
}

// scaledSide is one kind of client of one cluster.
type scaledSide struct {
	target
	name   string
	addrs  []string           // by host
	leader func(slot int) int // returns a host; nil for a plain client
	idle   []float64          // cores that each host uses without clients
}

// scaling compares the busiest host of growing clusters with that of Redis Cluster.
func (b *bench) scaling() error {
	for _, hosts := range []int{3, 6, 12} {
		if err := b.scaleTo(hosts); err != nil {
			return fmt.Errorf("%d hosts: %w", hosts, err)
		}
	}
	return nil
}

func (b *bench) scaleTo(hosts int) error {
	shape := onePartition
	shape.nodes, shape.split = hosts, hosts > onePartition.nodes
	ours, err := b.startShape(shape, 0, "--maxmemory", "1gb")
	if err != nil {
		return err
	}
	defer ours.close()
	theirs, err := b.rivals[0].startCluster(hosts)
	if err != nil {
		return err
	}
	defer theirs.close()
	sides, err := scaledSides(ours, theirs)
	if err != nil {
		return err
	}
	for _, side := range sides {
		if err := side.prepare(); err != nil {
			return fmt.Errorf("%s: %w", side.name, err)
		}
	}
	for _, l := range scalingLoads {
		b.measureRow(scalingChapter, l.name, func() error { return b.compareScaled(l, sides) })
	}
	return nil
}

// scaledSides returns both clients of cached, followed by the baseline.
func scaledSides(ours, theirs target) ([]*scaledSide, error) {
	leads, err := leaders(ours)
	if err != nil {
		return nil, err
	}
	hosts := len(ours.nodes)
	plain, routed, redis := &scaledSide{target: ours, name: plainClient}, &scaledSide{target: ours, name: clusterClient}, &scaledSide{target: theirs, name: "Redis Cluster"}
	for i, n := range ours.cluster.Nodes() {
		plain.addrs, routed.addrs = append(plain.addrs, n.Addr()), append(routed.addrs, n.ClusterAddr())
		redis.addrs = append(redis.addrs, theirs.nodes[i*redisCopies].Addr)
	}
	routed.leader = func(slot int) int {
		return slices.IndexFunc(plain.addrs, func(addr string) bool { return leads[addr] != nil && leads[addr](slot) })
	}
	redis.leader = func(slot int) (host int) {
		for firstSlot(host+1, hosts) <= slot {
			host++
		}
		return host
	}
	return []*scaledSide{plain, routed, redis}, nil
}

func (b *bench) compareScaled(l scalingLoad, sides []*scaledSide) error {
	got := make([][]float64, len(sides))
	for round := range b.pairs {
		for turn := range sides {
			i := (round + turn) % len(sides)
			usec, err := sides[i].measureBusiest(l)
			if err != nil {
				return fmt.Errorf("%s: %w", sides[i].name, err)
			}
			got[i] = append(got[i], usec)
		}
	}
	column, baseline := fmt.Sprint(len(sides[0].addrs), " hosts"), got[len(got)-1]
	for i, side := range sides[:len(sides)-1] {
		b.report.add(pairedRow(scalingChapter, l.name+", "+side.name, column, [2][]float64{got[i], baseline}))
	}
	b.report.add(row{Chapter: scalingChapter, What: l.name + ", " + sides[len(sides)-1].name, Unit: column, Ours: median(baseline)})
	return nil
}

// prepare stores the keys, and measures the idle hosts.
func (s *scaledSide) prepare() error {
	w := s.newWorkload(len(s.addrs))
	for i := range scalingKeys {
		w.add([]string{scalingKey(i)}, true)
	}
	if _, _, err := s.run(w); err != nil {
		return err
	}
	time.Sleep(time.Second)
	used, took, err := s.hostCPU(func() error { time.Sleep(time.Second); return nil })
	for _, d := range used {
		s.idle = append(s.idle, d.Seconds()/took.Seconds())
	}
	return err
}

func scalingKey(i int) string { return "key:" + strconv.Itoa(i) }

// measureBusiest returns the CPU time of the busiest host in microseconds per request. A first run adapts the read leases.
func (s *scaledSide) measureBusiest(l scalingLoad) (usec float64, err error) {
	rnd, requests := rand.New(rand.NewPCG(1, 1)), l.requests*len(s.addrs)
	w, keys := s.newWorkload(l.conns*len(s.addrs)), make([]string, l.keys)
	for range requests {
		for i := range keys {
			keys[i] = scalingKey(rnd.IntN(scalingKeys))
		}
		w.add(keys, rnd.Float64() < l.sets)
	}
	if _, _, err := s.run(w); err != nil {
		return 0, err
	}
	used, took, err := s.run(w)
	for host, d := range used {
		usec = max(usec, 1e6*(d.Seconds()-s.idle[host]*took.Seconds())/float64(requests))
	}
	return usec, err
}

// run sends all requests of a workload, and returns the CPU time of each host and the elapsed time.
func (s *scaledSide) run(w *hostWorkload) (used []time.Duration, took time.Duration, err error) {
	var addrs []string
	for _, host := range w.dealConnections() {
		addrs = append(addrs, s.addrs[host])
	}
	conns, err := openSockets(addrs, len(addrs))
	if err != nil {
		return nil, 0, err
	}
	defer conns.close()
	used, took, err = s.hostCPU(func() error { return conns.send(w) })
	if err == nil && (w.answered != w.batches || w.misses > 0) {
		err = fmt.Errorf("%d of %d requests were answered, with %d misses", w.answered, w.batches, w.misses)
	}
	return used, took, err
}

// hostCPU returns the CPU time of each host while f runs.
func (s *scaledSide) hostCPU(f func() error) (used []time.Duration, took time.Duration, err error) {
	began := time.Now()
	before, err := s.cpu()
	if err == nil {
		err = f()
	}
	if err != nil {
		return nil, 0, err
	}
	after, err := s.cpu()
	used = make([]time.Duration, len(s.addrs))
	for i := range after {
		used[i*len(used)/len(s.nodes)] += after[i] - before[i]
	}
	return used, time.Since(began), err
}

// hostWorkload is a loadgen.Workload with a queue of requests for each host.
type hostWorkload struct {
	leader func(slot int) int // see scaledSide
	queues []hostQueue
	conns  int
	hosts  []int // by connection

	batches, answered int
	misses            int64
}

type hostQueue struct {
	texts
	commands []int // of each batch
	next     int
}

func (s *scaledSide) newWorkload(conns int) *hostWorkload {
	return &hostWorkload{leader: s.leader, queues: make([]hostQueue, len(s.addrs)), conns: conns}
}

// add queues a request that sets or reads keys.
func (w *hostWorkload) add(keys []string, set bool) {
	byHost := make([][][]string, len(w.queues))
	for _, key := range keys {
		host, args := w.batches%len(w.queues), []string{"GET", key}
		if w.leader != nil {
			host = w.leader(int(protocol.Slot([]byte(key))))
		}
		if set {
			args = []string{"SET", key, hundredBytes}
		}
		byHost[host] = append(byHost[host], args)
	}
	for host, commands := range byHost {
		if len(commands) > 1 && w.leader == nil {
			commands = [][]string{append([]string{"MGET"}, keys...)}
		}
		if q := &w.queues[host]; len(commands) > 0 {
			for _, args := range commands {
				q.all = appendCommand(q.all, args)
			}
			q.ends, q.commands = append(q.ends, len(q.all)), append(q.commands, len(commands))
			w.batches++
		}
	}
}

// dealConnections restarts the workload, and returns the host of each connection.
func (w *hostWorkload) dealConnections() []int {
	w.hosts, w.answered = nil, 0
	for host := range w.queues {
		q := &w.queues[host]
		q.next = 0
		w.hosts = append(w.hosts, slices.Repeat([]int{host}, (w.conns*len(q.ends)+w.batches-1)/w.batches)...)
	}
	return w.hosts
}

// Next takes the next request for the connection's host.
func (w *hostWorkload) Next(b *loadgen.Batch) bool {
	q := &w.queues[w.hosts[b.Conn]]
	if q.next == len(q.ends) {
		return false
	}
	b.Out, b.Expect, b.Nested = append(b.Out, q.at(q.next)...), q.commands[q.next], true
	q.next++
	return true
}

// Answered counts a request and its misses. It continues the connection itself, because the driver starts no further
// batch once Next has found one queue empty.
func (w *hostWorkload) Answered(b *loadgen.Batch) {
	w.answered, w.misses = w.answered+1, w.misses+b.Nulls
	b.Out = b.Out[:0]
	w.Next(b)
}

// Unsent is never called, because the workload is a closed loop.
func (*hostWorkload) Unsent(time.Duration) {}
