package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cachedserver/cached/internal/loadgen"
	"github.com/cachedserver/cached/internal/test/peer"
)

const timedConns = 50

// endpoint is a deployment with open client connections, which runs one commandLoad at a time.
type endpoint struct {
	target
	name     string
	addrs    []string // the addresses that the clients use
	sockets  sockets
	requests int // the calibrated length of a run
	cursor   int // the next request of a workload that does not refill
	web      webEncoder
	data     string // identifies the keys that the next workload may reuse
	waits    bool   // the web tier sends WAIT 1 with each SET

	audience *audience // the clients that receive messages; may be nil

	convergeTimeout time.Duration // if set, measurements wait for the leaders to move to the first node
	unconverged     bool          // that wait has timed out
}

// connect replaces the client connections.
func (p *endpoint) connect(conns int) (err error) {
	p.sockets.close()
	p.sockets, err = openSockets(p.addrs, conns)
	return err
}

// do runs one command on a connection of its own.
func (p *endpoint) do(args ...string) (any, error) {
	c, err := peer.Dial(p.addrs[0])
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return c.Do(args...)
}

// send sends the requests of s. After an error it reconnects, because replies may be outstanding.
func (p *endpoint) send(s *sequence, conns int) error {
	s.sent = make([]time.Time, conns)
	if err := p.sockets[:conns].send(s); err != nil {
		return errors.Join(err, p.connect(len(p.sockets)))
	}
	return nil
}

// prepare replaces all data with the data of a workload.
func (p *endpoint) prepare(e *expander) error {
	p.cursor, p.requests = 0, max(4, 16*(e.load.depth-1), e.load.fewest)
	if conns := cmp.Or(e.load.conns, timedConns); conns != len(p.sockets) {
		if err := p.connect(conns); err != nil {
			return err
		}
	}
	if err := p.loadKeys(e); err != nil {
		return err
	}
	var setup texts
	for command := range strings.SplitSeq(e.load.setup, ";") {
		if command != "" {
			e.encode(&setup, strings.Fields(command), 0)
		}
	}
	if err := p.send(&sequence{requests: &setup, left: len(setup.ends), depth: 1000}, 1); err != nil || e.load.payload == nil {
		return err
	}
	reply, err := p.do(e.load.payload...)
	if e.payload == "" {
		e.payload, _ = reply.(string)
	}
	return err
}

// loadKeys replaces all keys with the ones that perKey creates.
func (p *endpoint) loadKeys(e *expander) error {
	var commands texts
	perKey := strings.Fields(e.load.perKey)
	data := fmt.Sprint(e.load.keys, strings.Replace(e.load.perKey, "$v", strings.Repeat("x", e.load.size), 1))
	if e.load.reuse && data == p.data {
		return nil
	}
	p.data = ""
	e.encode(&commands, []string{"FLUSHALL", "SYNC"}, 0)
	for i := 0; i < e.load.keys && len(perKey) > 0; i++ {
		e.encode(&commands, perKey, i)
	}
	err := p.send(&sequence{requests: &commands, left: len(commands.ends), depth: 1000}, 1)
	if err == nil && e.load.reuse {
		p.data = data
	}
	return err
}

// run measures up to n requests.
func (p *endpoint) run(e *expander, n int) (o outcome, err error) {
	available := e.grow(p.cursor + n)
	if e.load.refill != "" {
		n = min(n, available)
		groups := (n-1)/e.load.groupSize() + 1
		if err := p.send(&sequence{requests: &e.refills, left: groups, depth: 64}, 4); err != nil {
			return o, fmt.Errorf("refill: %w", err)
		}
		p.settle()
	}
	s := &sequence{requests: &e.requests, next: p.cursor, left: n, depth: e.load.depth}
	o, err = p.measure(n, func() (outcome, error) {
		start := time.Now()
		if err := p.send(s, len(p.sockets)); err != nil {
			return outcome{}, err
		}
		if err := p.audience.await(n); err != nil {
			return outcome{}, err
		}
		took := time.Since(start)
		p.settle()
		slices.Sort(s.latencies)
		return outcome{rps: float64(n) / took.Seconds(), p99: ms(percentile(s.latencies, 99))}, nil
	})
	if e.load.refill == "" {
		p.cursor = s.next
	} else if err == nil && s.empty > 0 {
		err = fmt.Errorf("%d of %d requests changed nothing", s.empty, n)
	}
	return o, err
}

// settle lets the servers' threads go to sleep, which is when the kernel updates their CPU time. With
// replicas, it also waits for a limited time until they have applied the writes.
func (p *endpoint) settle() {
	if len(p.nodes) == 1 {
		time.Sleep(300 * time.Microsecond)
		return
	}
	const interval = 5 * time.Millisecond
	for range 20 {
		before, _ := p.cpu() // the measurement itself reports errors
		time.Sleep(interval)
		if used, _, _ := p.cpuSince(before); used < interval/5 {
			return
		}
	}
}

// runFor measures a run that takes about d of CPU time, which unlike wall time does not depend on other
// processes. Shorter runs serve as warm-up and calibration, and are discarded.
func (p *endpoint) runFor(e *expander, d time.Duration) (outcome, error) {
	most := 1 << 21
	if e.load.refill != "" && !e.load.grouped {
		most = int(d / (5 * time.Microsecond)) // a refill can cost much more than the request
	}
	for {
		n := p.requests
		o, err := p.run(e, n)
		if err != nil {
			return o, err
		}
		fits := min(int(float64(d.Microseconds())/max(o.usec, 0.01)), most)
		if p.requests = max(n, fits); 2*n >= fits {
			return o, nil
		}
	}
}

// warmUp runs a workload on a cached cluster for d without measuring it, because a cluster adapts to its
// recent traffic. It does nothing on other deployments.
func (p *endpoint) warmUp(e *expander, d time.Duration) error {
	for start := time.Now(); p.cluster != nil && time.Since(start) < d; {
		n := max(p.requests/4, 4*len(p.sockets)*e.load.depth)
		e.grow(p.cursor + n)
		s := &sequence{requests: &e.requests, next: p.cursor, left: n, depth: e.load.depth}
		if err := p.send(s, len(p.sockets)); err != nil {
			return fmt.Errorf("warm-up: %w", err)
		}
		p.cursor = s.next
	}
	return nil
}

// sequence is a loadgen.Workload that sends encoded requests in order, and wraps around at the end.
type sequence struct {
	requests          *texts
	next, left, depth int
	empty             int64       // null, empty and zero replies
	sent              []time.Time // by connection
	latencies         []time.Duration
}

// Next fills a batch with the next requests.
func (s *sequence) Next(b *loadgen.Batch) bool {
	b.Expect, b.Nested = min(s.depth, s.left), true
	for range b.Expect {
		b.Out = append(b.Out, s.requests.at(s.next%len(s.requests.ends))...)
		s.next++
	}
	s.left -= b.Expect
	s.sent[b.Conn] = time.Now()
	return b.Expect > 0
}

// Answered records the latency of a batch and counts its empty replies.
func (s *sequence) Answered(b *loadgen.Batch) {
	s.empty += b.Nulls + b.Empty
	s.latencies = append(s.latencies, time.Since(s.sent[b.Conn]))
}

// Unsent is never called, because a sequence is a closed loop.
func (*sequence) Unsent(time.Duration) {}
