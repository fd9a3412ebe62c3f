package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/cachedserver/cached/tests/peer"
)

const (
	headlineChapter = "headline"
	bytesPerKey     = "RSS B/key"
	// headlineBudget is the time per workload. It keeps the chapter below three minutes.
	headlineBudget = 22 * time.Second
)

// rival is a current release of Redis or Valkey.
type rival struct{ bin, label string }

// headline measures the README's figures against current Redis and Valkey.
func (b *bench) headline() error {
	var rivals []rival
	for _, product := range []string{"Redis", "Valkey"} {
		bin, label, err := findCurrent(product)
		if err != nil {
			return err
		}
		rivals = append(rivals, rival{bin, label})
	}
	if err := b.headlineStandalone(rivals); err != nil {
		return err
	}
	if err := b.headlineReplicated(rivals); err != nil {
		return err
	}
	return b.headlineMemory(rivals)
}

// standaloneSpecs returns cached followed by the rivals, each with an eviction policy and ample memory.
func (b *bench) standaloneSpecs(rivals []rival) []peer.Spec {
	specs := []peer.Spec{b.ours(ourPolicy, "--maxmemory", "2gb")}
	for _, r := range rivals {
		s := peer.Redis(r.bin, "--maxmemory", "2gb", "--maxmemory-policy", redisPolicy)
		s.Name = r.label
		specs = append(specs, s)
	}
	return specs
}

func (b *bench) headlineStandalone(rivals []rival) error {
	var sides []*contender
	for _, s := range b.standaloneSpecs(rivals) {
		t, err := startStandalone(s)
		if err != nil {
			return err
		}
		defer t.close()
		fill := peer.Loader{Key: numbered, Value: peer.Fixed(len(hundredBytes))}
		if err := fill.Load(t.nodes[0].Addr, 0, manyKeys); err != nil {
			return err
		}
		sides = append(sides, &contender{name: s.Name, t: t})
	}
	return b.headlineRows(sides, nil, newWay("localget", 50, 1, 40_000), newWay("localget", 50, 16, 300_000), newWay("set", 50, 16, 300_000))
}

func (b *bench) headlineReplicated(rivals []rival) error {
	nodes, err := b.threeNodes(0)
	if err != nil {
		return err
	}
	defer nodes.close()
	sides := []*contender{{t: nodes}}
	for _, r := range rivals {
		t, err := (&bench{redis: r.bin}).primary(0, "--repl-diskless-sync-delay", "0")
		if err != nil {
			return err
		}
		defer t.close()
		sides = append(sides, &contender{name: r.label, t: t})
	}
	leads, err := leaders(nodes)
	if err != nil {
		return err
	}
	return b.headlineRows(sides, leads, newWay("set", 50, 1, 30_000), newWay("set", 50, 16, 200_000))
}

// headlineRows interleaves the sides for each workload. leads is set if the first side is a cluster.
func (b *bench) headlineRows(sides []*contender, leads map[string]func(int) bool, ways ...way) error {
	for _, w := range ways {
		w.chapter, w.budget = headlineChapter, headlineBudget
		for _, s := range sides {
			s.run, s.got = byDrive(aloneDrive(w, s.t.nodes[0].Addr)), [3][]float64{}
		}
		if leads != nil {
			w.where, sides[0].run = ", three nodes", byDrive(clusterDrive(w, leads))
		}
		if err := b.pairRows(b.scaled(w), sides); err != nil {
			return err
		}
	}
	return nil
}

func (b *bench) headlineMemory(rivals []rival) error {
	var ours float64
	for i, s := range b.standaloneSpecs(rivals) {
		each, err := keyBytes(s, 64, false, []int{1_000_000})
		if err != nil {
			return err
		}
		if i == 0 {
			ours = each[0]
			continue
		}
		b.report.add(row{Chapter: headlineChapter, What: "Memory per key, 1 M values of 64 B", Unit: bytesPerKey, Ours: ours, Peer: each[0], PeerIs: s.Name})
	}
	return nil
}

// headlineTable returns the generated part of the README, or "" if the chapter has no results.
func (r *report) headlineTable() string {
	t := table{corner: fmt.Sprintf("Measured on %d cores", r.machineOf(headlineChapter).Cores)}
	for _, w := range r.rowsOf(headlineChapter) {
		if unit, shown := map[string]string{units[0]: " ops/s", bytesPerKey: " bytes"}[w.Unit]; shown {
			name := strings.Replace(w.What, "conns", "connections", 1)
			t.set(name, "cached", number(w.Ours)+unit)
			t.set(name, "relative to "+w.PeerIs, fmt.Sprintf("%.2f×", w.Ratio))
		}
	}
	if len(t.rows) == 0 {
		return ""
	}
	return t.markdown() + "\nThroughput ratios are medians over paired runs ([method](docs/benchmarks.md#method)). With three nodes, cached waits for a\n" +
		"majority, while Redis and Valkey replicate asynchronously. The client and all servers share the same cores. Absolute rates vary\n" +
		"between measurements, [by more than a factor of two](docs/benchmarks.md#three-nodes) for three nodes.\n"
}
