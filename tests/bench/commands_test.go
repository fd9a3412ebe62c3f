package main

import (
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/cachedserver/cached/server/command"
)

func TestEveryDataCommandHasAWorkloadOrAReason(t *testing.T) {
	table, err := command.NewTable(command.Data())
	if err != nil {
		t.Fatal(err)
	}
	covered, names := map[string]bool{}, map[string]bool{}
	for _, l := range commandLoads() {
		words := strings.Fields(l.command + " -")
		covered[words[0]], covered[words[0]+"|"+words[1]] = true, true
		if names[l.name()] {
			t.Errorf("two workloads are named %q", l.name())
		}
		names[l.name()] = true
	}
	for _, u := range unmeasured {
		for pattern := range strings.FieldsSeq(u.commands) {
			used := false
			for _, c := range table.All() {
				name := strings.ToUpper(c.FullName())
				if matches, _ := path.Match(pattern, name); matches && !covered[name] {
					covered[name], used = true, true
				}
			}
			if !used {
				t.Errorf("%s in unmeasured matches no command that lacks a workload", pattern)
			}
		}
	}
	for _, c := range table.All() {
		if name := strings.ToUpper(c.FullName()); len(c.Subs()) == 0 && !covered[name] {
			t.Errorf("%s has no workload; add a workload or a reason to commands_table.go", name)
		}
	}
}

func TestEachGroupOfRequestsGetsARefill(t *testing.T) {
	e := expander{load: commandLoad{size: 4, grouped: true, command: "SREM c:$g m$e", refill: "SADD c:$g [ m$j ] last"}}
	encoded := func(commands ...string) (b []byte) {
		for _, c := range commands {
			b = appendCommand(b, strings.Fields(c))
		}
		return b
	}
	if n := e.grow(3); n != 3 || !slices.Equal(e.requests.all, encoded("SREM c:1 m1", "SREM c:1 m2", "SREM c:2 m1")) {
		t.Errorf("%d requests: %q", n, e.requests.all)
	}
	if !slices.Equal(e.refills.all, encoded("SADD c:1 m1 m2 m3 m4 last", "SADD c:2 m1 m2 m3 m4 last")) {
		t.Errorf("refills: %q", e.refills.all)
	}
}

func TestEachMetricUsesItsBestBaseline(t *testing.T) {
	sides := []*contender{{}, {name: "frugal"}, {name: "fast"}}
	for i, o := range []outcome{{rps: 100, usec: 3}, {rps: 100, usec: 2}, {rps: 200, usec: 6}} {
		sides[i].record(o)
	}
	rate, cpu := bestRow("", "", rateMetric, sides), bestRow("", "", cpuMetric, sides)
	if rate.Best != "fast" || rate.Ratio != 0.5 || cpu.Best != "frugal" || cpu.Ratio != 1.5 {
		t.Errorf("interleaved: %+v, %+v", rate, cpu)
	}
}
