package main

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// outcome is the result of one run.
type outcome struct{ rps, usec, p99 float64 }

// contender is one side of the pairs of a way.
type contender struct {
	name string // "": ours
	t    target
	run  func(total int) (outcome, error)
	got  [3][]float64
}

// units of the figures of a run, in the order of contender.got.
var units = [3]string{"ops/s", "CPU us/op, all servers", "p99 ms"}

// shortUnits are those of goals for our figure alone.
var shortUnits = map[string]string{units[0]: "ops/s", units[1]: "us", units[2]: "ms"}

// byDrive runs a drive with as many requests as it is told.
func byDrive(d *drive) func(total int) (outcome, error) {
	return func(total int) (outcome, error) {
		d.total = total
		return d.outcome()
	}
}

// contenders returns the cluster, followed by Redis with and without WAIT 1.
func (b *bench) contenders(w way, ours, theirs target, leads map[string]func(int) bool) (all []*contender) {
	add := func(name string, t target, run func(int) (outcome, error)) {
		all = append(all, &contender{name: name, t: t, run: run})
	}
	primary := theirs.nodes[0].Addr
	add("", ours, byDrive(clusterDrive(w, leads)))
	for _, how := range redisWays(w) {
		add(how, theirs, byDrive(redisDrive(w, primary, how)))
	}
	return all
}

// redisWays are how Redis is written to in a way. What it answers before a replica has it stands
// beside ours where that is what most clients use.
func redisWays(w way) []string {
	switch {
	case w.op == "get" || w.chapter != "":
		return []string{"redis"}
	case w.op != "set":
		return []string{"redis", withWait}
	case w.depth > 1:
		return []string{"redis", withWait}
	case w.delay > 0 && w.delay != time.Millisecond:
		return []string{"redis", thenWait}
	}
	return []string{"redis", thenWait, withWait}
}

const (
	// morePairs is how many times the pairs a pipelined way takes whose p99 has a goal: a run's
	// p99 is that of its slowest 250 batches, and nine such scatter by a tenth.
	morePairs = 3
	// fewer is by what the requests of a pipelined way are divided where each waits for a
	// replica: Redis handles them one after the other.
	fewer = 8
)

// pairRows runs the pairs of one way, and adds its rows.
func (b *bench) pairRows(w way, sides []*contender) error {
	pairs := b.pairs
	if w.depth > 1 && w.delay == 0 && w.chapter == "" {
		pairs *= morePairs
	}
	for i := range pairs {
		for k := range sides {
			s := sides[(k+i)%len(sides)]
			total := w.total
			if waits(s.name) && w.depth > 1 {
				total /= fewer
			}
			if i >= b.pairs && waits(s.name) {
				continue
			}
			o, err := s.t.measure(total, func() (outcome, error) { return s.run(total) })
			if err != nil {
				return fmt.Errorf("%s, %s: %w", w.name(), s.name, err)
			}
			s.record(o)
		}
	}
	chapter := "cluster"
	if w.delay > 0 {
		chapter = "distance"
	}
	for _, s := range sides[1:] {
		for j, unit := range units {
			r := row{Chapter: cmp.Or(w.chapter, chapter), What: w.name(), Unit: unit, PeerIs: s.name, RawOurs: sides[0].got[j], RawPeer: s.got[j],
				Ours: median(sides[0].got[j]), Peer: median(s.got[j]), Ratio: median(ratios(sides[0].got[j], s.got[j]))}
			r.aim()
			b.report.add(r)
		}
	}
	return nil
}

// goal is what a figure of a way is to reach beside a peer.
type goal struct {
	what, peer  string
	unit        string
	least, most float64 // one of them; 0: no bound
	alone       bool    // of our figure, not of its ratio to the peer's
}

// goals of the rows that are measured in pairs.
var goals = []goal{
	{what: "SET 100 B, 50 conns, pipeline 16, 16,384 keys", peer: "redis", unit: units[0], least: 1.0},
	{what: "SET 100 B, 50 conns, pipeline 16, 16,384 keys", peer: "redis", unit: units[2], most: 1.2},
	{what: "SET 100 B, 50 conns", peer: "redis", unit: units[0], least: 0.9},
	{what: "SET 100 B, 50 conns", peer: "redis", unit: units[1], most: 1.3},
	{what: "SET 100 B, 50 conns", peer: thenWait, unit: units[0], least: 1.0},
	{what: "SET 100 B, 50 conns", peer: withWait, unit: units[0], least: 1.0},
	{what: "SET 100 B, 50 conns, pipeline 16", peer: "redis", unit: units[0], least: 0.8},
	{what: "SET 100 B, 50 conns, pipeline 16", peer: "redis", unit: units[2], most: 1.5},
	{what: "GET 100 B, 50 conns, linearizable", peer: "redis", unit: units[0], least: 0.9},
	{what: "GET 100 B, 50 conns, linearizable", peer: "redis", unit: units[1], most: 1.1},
	{what: "GET 100 B, 50 conns, linearizable", peer: "redis", unit: units[2], most: 1.2},
	{what: "SET 100 B, one conn", peer: "redis", unit: units[0], least: 0.6},
	{what: "SET 100 B, one conn", peer: "redis", unit: units[1], most: 90, alone: true},
	{what: "SET 100 B, one conn", peer: thenWait, unit: units[0], least: 0.8},
	{what: "SET 100 B, one conn", peer: withWait, unit: units[0], least: 0.8},

	{what: "MULTI, two SETs of 100 B, EXEC, 50 conns, in two partitions", peer: oneSlot, unit: units[1], most: 3},
	{what: "EVAL with two SETs of 100 B, 50 conns, in two partitions", peer: oneSlot, unit: units[1], most: 3},
	{what: "MULTI, two SETs of 100 B, EXEC, one conn, 5 ms between nodes, in two partitions", peer: oneSlot, unit: units[0], least: 0.33}, // three round trips

	{what: "SET 100 B, 50 conns, 1 ms between nodes", peer: "redis", unit: units[0], least: 20_000, alone: true},
	{what: "SET 100 B, 50 conns, 1 ms between nodes", peer: "redis", unit: units[1], most: 45, alone: true},
	{what: "SET 100 B, 50 conns, 1 ms between nodes", peer: "redis", unit: units[2], most: 4, alone: true},
	{what: "SET 100 B, 50 conns, pipeline 16, 1 ms between nodes", peer: "redis", unit: units[0], least: 250_000, alone: true},

	// A write or a script takes 1.1 round trips, Redis's WAIT one. At 1 ms the two cores are the limit.
	{what: "MULTI, SET 100 B, EXEC, 50 conns, 1 ms between nodes", peer: withWait, unit: units[0], least: 0.8},
	{what: "EVAL with SET 100 B, 50 conns, 1 ms between nodes", peer: withWait, unit: units[0], least: 0.8},
	{what: "EVAL with SET 100 B, 50 conns, 5 ms between nodes", peer: withWait, unit: units[0], least: 0.9},
	{what: "SET 1 KB with full memory, 50 conns, 1 ms between nodes", peer: withWait, unit: units[0], least: 0.6},
	{what: "RPUSH 100 B, BLPOP, 50 conns, 1 ms between nodes", peer: withWait, unit: units[0], least: 0.4}, // two writes
}

// aim states what was aimed at, and whether it was reached.
func (r *row) aim() {
	if r.PeerIs == sixteen || r.Chapter == durable {
		if r.Unit != units[0] {
			return
		}
		least, accept := 0.8, 0.0
		if r.PeerIs == sixteen {
			least, accept = 1.0, 0.9
		}
		r.Target, r.Met = floor(r.Ratio, least, accept)
		return
	}
	i := slices.IndexFunc(goals, func(g goal) bool { return g.what == r.What && g.peer == r.PeerIs && g.unit == r.Unit })
	if i < 0 {
		return
	}
	g, v := goals[i], r.Ratio
	if g.alone {
		v = r.Ours
	}
	if g.least > 0 {
		r.Target, r.Met = floor(v, g.least, 0)
	} else {
		r.Target, r.Met = limit(v, g.most, 0)
	}
	if g.alone {
		r.Target += " " + shortUnits[r.Unit]
	}
}
