package diagnostics

import (
	"strings"
	"testing"

	"github.com/cachedserver/cached/server/internal/admin/admintest"
	"github.com/cachedserver/cached/server/stats"
)

func newHandler(t *testing.T) Handler {
	table := admintest.Table(t, Commands())
	return NewHandler(stats.New(stats.Options{Commands: make([]string, table.Len())}), table, "1.2.3")
}

func TestReplies(t *testing.T) {
	h := newHandler(t)
	h.stats.Latency.Add("command", 900, 25)
	for _, c := range [][2]string{
		{"LATENCY LATEST", "*1 *4 $7 command :900 :25 :25"},
		{"LATENCY HISTORY command", "*1 *2 :900 :25"},
		{"LATENCY RESET", ":1"},
		{"LATENCY GRAPH command", "-ERR No samples available for event 'command'"},
		{"LATENCY HISTOGRAM nosuch", "*0"},
		{"SLOWLOG GET -2", "-" + string(errSlowlogCount)},
		{"COMMANDLOG LEN large-reply", ":0"},
		{"COMMANDLOG LEN nosuch", "-" + string(errLogKind)},
		{"COMMAND GETKEYS MSET a 1 b 2", "*2 $1 a $1 b"},
		{"MODULE LOAD x", "-" + string(errModule)},
	} {
		if got := admintest.Run(t, Commands(), h, c[0]); got != c[1] {
			t.Errorf("%s = %q, want %q", c[0], got, c[1])
		}
	}
}

func TestLolwutEndsWithVersion(t *testing.T) {
	if got := admintest.Run(t, Commands(), newHandler(t), "LOLWUT"); !strings.HasSuffix(got, "cached ver. 1.2.3") {
		t.Errorf("LOLWUT = %q", got)
	}
}
