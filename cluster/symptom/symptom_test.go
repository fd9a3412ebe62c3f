package symptom

import (
	"strings"
	"testing"
)

func TestLastingSymptomsAreReportedAndBriefOnesAreNot(t *testing.T) {
	// Each character is a second. In errors, x is an occurrence and 0 is CONFIG RESETSTAT.
	for _, c := range []struct{ name, errors, reported string }{
		{"OOM", "xx......", "........"},
		{"OOM", "xxxxx....", "..RRRRR.."},
		{"OOM", "x...x...x...x.........", "........RRRRRRRRRRRR.."},
		{"OOM", "xxx0....", "..RRR..."},
		{"CLUSTERDOWN", "xxxx..xxxx..", "............"},
		{"CLUSTERDOWN", "xxxxxx...", "....RRR.."},
		{"MOVED", "xxxxxxxx", "........"},
		{EvictedQueues, ".x" + strings.Repeat(".", 300), "." + strings.Repeat("R", 300) + "."},
	} {
		var tracker Tracker
		count, got := uint64(0), ""
		for _, second := range c.errors {
			switch second {
			case 'x':
				count += 10
			case '0':
				count = 0
			}
			tracker.Observe(func(name string) uint64 { return map[string]uint64{c.name: count}[name] })
			got += map[bool]string{true: "R", false: "."}[tracker.Report() != ""]
		}
		if got != c.reported {
			t.Errorf("%s at %s: reported at %s, want %s", c.name, c.errors, got, c.reported)
		}
	}
}

func TestExplainMergesNodesAndNamesTheCause(t *testing.T) {
	suggest := func(args ...string) string { return "cached " + args[0] }
	for want, reports := range map[string]map[string]Report{
		"too large for maxmemory (5.0 per second on a, b)": {"a": "OOM=2", "b": "FUTURE=1,OOM=3", "c": ""},
		"used up its quota (4.0 per second on b)":          {"a": "OOM=4", "b": "quota=4"},
		"busy-reply-threshold (1.0 per second)":            {"": "BUSY=1"},
	} {
		if got := Explain(reports, suggest); len(got) != 1 || !strings.HasSuffix(got[0].What, want) || got[0].Advisory {
			t.Errorf("%v: got %+v, want %q", reports, got, want)
		}
	}
	for _, k := range kinds {
		if f := Explain(map[string]Report{"": Report(k.name + "=1")}, suggest); len(f) != 1 || strings.Contains(f[0].Remedy, "%") {
			t.Errorf("%s: %+v", k.name, f)
		}
	}
}
