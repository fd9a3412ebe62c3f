package cli

import (
	"strings"
	"testing"
)

// TestStatusExitsAsScriptsExpect keeps what released versions told: a degraded cluster is a
// success unless --strict asks.
func TestStatusExitsAsScriptsExpect(t *testing.T) {
	for _, c := range []struct {
		state  string
		strict bool
		want   error
	}{
		{"ok", false, nil}, {"ok", true, nil},
		{"degraded", false, nil}, {"degraded", true, exitStatus(4)},
		{"down", false, exitStatus(3)}, {"down", true, exitStatus(3)},
	} {
		if got := verdictOn(c.state, c.strict); got != c.want {
			t.Errorf("%s, strict %v: %v, want %v", c.state, c.strict, got, c.want)
		}
	}
}

func TestStatusShowsHitRatioAndDataDistribution(t *testing.T) {
	for reply, want := range map[string]string{
		`{}`:              "replicas each)\n\nNODE",
		`{"lookups": {}}`: "hit ratio   no lookups",
		`{"lookups": {"hits_per_second": 30, "misses_per_second": 10}}`:                  "75.0 % in the last minute (40.0 lookups per second)",
		`{"data": {"keys": {"total": 5}, "bytes": {"total": 30, "min": 10, "max": 20}}}`: "30 B in 5 keys; 10 B to 20 B per partition",
		`{"data": {"evicted_keys": {"total": 7, "min": 3, "max": 4}}}`:                   "evictions   7 keys; 3 to 4 per partition",
	} {
		var out strings.Builder
		if _, err := writeStatus(&out, []byte(reply), style{}); err != nil || !strings.Contains(out.String(), want) {
			t.Errorf("%s: error %v, want %q in:\n%s", reply, err, want, &out)
		}
	}
}
