package main

import (
	"errors"
	"os"
	"path"
	"path/filepath"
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
	pass := func(ratio float64, met string) []row {
		return []row{{PeerIs: "redis", Unit: units[rateMetric], Ratio: ratio}, {PeerIs: "redis", Unit: units[cpuMetric], Ratio: ratio}, {Met: met}}
	}
	kept := keepLeastFavorable(keepLeastFavorable(nil, pass(1, "yes"), "fast"), pass(2, "no"), "frugal")
	if len(kept) != 3 || kept[0].Best != "fast" || kept[1].Best != "frugal" || kept[2].Met != "no" {
		t.Errorf("repeated: %+v", kept)
	}
}

func TestAFailedChapterKeepsItsResultsAndDoesNotStopTheRun(t *testing.T) {
	out := filepath.Join(t.TempDir(), "benchmarks.md")
	old := report{Rows: []row{{Chapter: "idle", What: "old"}}, Skipped: []string{"drift: a row failed"}}
	if err := old.save(out); err != nil {
		t.Fatal(err)
	}
	adding := func(name string, err error) chapter {
		return chapter{name: name, run: func(b *bench) error {
			b.report.add(row{Chapter: name, What: "new"})
			return err
		}}
	}
	b := bench{out: out, report: report{Took: took{}}}
	if err := b.runChapters([]chapter{adding("idle", errors.New("broken")), adding("drift", nil)}); err != nil {
		t.Fatal(err)
	}
	raw, err := os.ReadFile(rawFile(out))
	if err != nil {
		t.Fatal(err)
	}
	saved, err := read(raw)
	_, kept := saved.find("idle", "old", "")
	_, added := saved.find("drift", "new", "")
	if err != nil || !kept || !added || len(saved.Rows) != 2 || len(saved.Skipped) != 0 || len(b.violations) != 1 {
		t.Errorf("error %v, violations %q, saved %+v", err, b.violations, saved)
	}
}

func TestEachHeadlineNamesAWorkload(t *testing.T) {
	loads := map[string][]commandLoad{throughputChapter: throughputLoads(), oneAddressChapter: oneAddressLoads()}
	for _, h := range headlines {
		if !slices.ContainsFunc(loads[h.chapter], func(l commandLoad) bool { return l.name() == h.what }) {
			t.Errorf("chapter %s has no workload %q", h.chapter, h.what)
		}
	}
}
