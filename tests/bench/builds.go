package main

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/cachedserver/cached/cluster/secret"
)

// buildTable is a cluster's settings, and what is measured under them when two builds are compared.
type buildTable struct {
	name     string
	delay    time.Duration
	settings []string
	ways     []way
}

var buildTables = []buildTable{
	{"memory", 0, nil, []way{newWay("set", 50, 1, 20_000), newWay("set", 1, 1, 2_500), newWay("set", 50, 16, 150_000)}},
	{"reads", 0, nil, []way{newWay("get", 50, 1, 60_000), newWay("get", 50, 16, 600_000)}},
	{"far", time.Millisecond, nil, []way{newWay("set", 50, 1, 10_000), newWay("set", 50, 16, 100_000), newWay("set", 1, 1, 300)}},
	{"exec", 0, nil, []way{newWay("exec", 50, 1, 15_000), newWay("exec2", 50, 1, 15_000), newWay("blpop", 50, 1, 10_000)}},
	{"farexec", time.Millisecond, nil, []way{newWay("exec", 50, 1, 10_000), newWay("blpop", 50, 1, 5_000)}},
	{"scripts", 0, nil, []way{newWay("eval", 50, 1, 10_000), newWay("eval2", 50, 1, 3_000), newWay("evalget", 50, 1, 30_000)}},
	{"farscripts", time.Millisecond, nil, []way{newWay("eval", 50, 1, 6_000), newWay("evalget", 50, 1, 20_000)}},
	{"farthest", 5 * time.Millisecond, nil, []way{newWay("eval", 50, 1, 2_000), newWay("eval", 500, 1, 15_000), newWay("evalget", 50, 1, 10_000)}},
	{"full", time.Millisecond, fullSettings, []way{newWay("large", 50, 16, manyKeys), newWay("large", 50, 1, 10_000), newWay("mixed", 50, 1, manyKeys)}},
	{"secret", 0, []string{"--cluster-secret", secret.New().Text()}, []way{newWay("set", 50, 1, 20_000), newWay("set", 1, 1, 2_500), newWay("set", 50, 16, 150_000)}},
	{"everysec", 0, []string{"--appendonly", "yes", "--appendfsync", "everysec"}, []way{newWay("set", 50, 1, 20_000), newWay("set", 50, 16, 150_000)}},
	{"always", 0, []string{"--appendonly", "yes", "--appendfsync", "always"}, []way{newWay("set", 50, 1, 5_000), newWay("set", 50, 16, 50_000), newWay("set", 1, 1, 500)}},
}

func buildTableNames() string {
	var names []string
	for _, t := range buildTables {
		names = append(names, t.name)
	}
	return strings.Join(append(names, webTierChapter, spreadChapter, "ordering"), ",")
}

// anotherBuild is the name of the peer where builds are compared.
const anotherBuild = "the other build"

// compareBuilds sets clusters of two builds beside each other and prints what each takes. It
// writes no page: the rows are for whoever changes something.
func (b *bench) compareBuilds(beside, only string) error {
	other := &bench{cached: beside}
	for _, t := range buildTables {
		if !chosen(only, t.name) {
			continue
		}
		fmt.Printf("== %s\n", t.name)
		if err := b.compareTable(t, other); err != nil {
			return fmt.Errorf("%s: %w", t.name, err)
		}
	}
	if chosen(only, webTierChapter) {
		fmt.Println("==", webTierChapter)
		if err := b.compareWebTiers(other); err != nil {
			return err
		}
	}
	if chosen(only, spreadChapter) {
		fmt.Println("==", spreadChapter)
		if err := b.compareLayouts(nil, other); err != nil {
			return err
		}
	}
	if chosen(only, "ordering") {
		fmt.Println("== ordering")
		return b.compareOrdering(other, anotherBuild)
	}
	return nil
}

func (b *bench) compareWebTiers(other *bench) error {
	var servers lineup
	defer servers.close()
	for _, build := range []*bench{b, other} {
		started, err := build.startWebTier(ampleMemory, nil, onePartition)
		if err != nil {
			return err
		}
		servers = append(servers, started...)
	}
	servers[1].name = anotherBuild
	for _, l := range mixedLoads() {
		b.measureRow(webTierChapter, l.name(), func() error { return b.compareWebLoad(ampleMemory, l, servers) })
	}
	return nil
}

func (b *bench) compareTable(t buildTable, other *bench) error {
	var sides []*contender
	var leads []map[string]func(int) bool
	for i, of := range []*bench{b, other} {
		nodes, err := of.threeNodes(t.delay, t.settings...)
		if err != nil {
			return err
		}
		defer nodes.close()
		led, err := leaders(nodes)
		if err != nil {
			return err
		}
		sides = append(sides, &contender{name: []string{"", anotherBuild}[i], t: nodes})
		leads = append(leads, led)
	}
	for _, w := range t.ways {
		w.delay, w.where = t.delay, ", "+t.name
		w.chapter = "builds"
		for i, s := range sides {
			s.run, s.got = byDrive(clusterDrive(w, leads[i])), [len(units)][]float64{}
		}
		if err := b.pairRows(b.scaled(w), sides); err != nil {
			for _, n := range slices.Concat(sides[0].t.nodes, sides[1].t.nodes) {
				fmt.Fprintf(os.Stderr, "%s said:\n%s\n", n.Addr, n.Log())
			}
			return err
		}
	}
	return nil
}
