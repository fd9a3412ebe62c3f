package command

import (
	"strings"
	"testing"
)

// TestRedis8RulesStartAtEntryVersion3 checks that older log entries replay with their original results.
func TestRedis8RulesStartAtEntryVersion3(t *testing.T) {
	const (
		zset   = "ZADD z 0 a 1 b;"
		stream = "XADD s 1 f v;XADD s 2 f v;XADD s 3 f v;"
		read   = `"entries-read" 10) `
	)
	for _, tc := range []struct{ commands, version2, version3 string }{
		{zset + "ZREMRANGEBYSCORE z ( 1", "not a float", "(integer) 1"},
		{zset + "ZRANGESTORE d z 0 -1 LIMIT 1 -1", "syntax error", "(integer) 2"},
		{zset + "ZRANGESTORE d z 0 1 BYLEX BYSCORE", "(integer) 2", "syntax error"},
		{"LREM l -9223372036854775808 a", "(integer) 0", "out of range"},
		{stream + "XGROUP CREATE s g 0 ENTRIESREAD 1 ENTRIESREAD 1", "OK", "wrong number"},
		{stream + "XGROUP CREATE s g $ ENTRIESREAD 9;XINFO GROUPS s", read + "(integer) 9", read + "(integer) 3"},
		{stream + "XGROUP CREATE s g 1 ENTRIESREAD 1;XDEL s 2;XREADGROUP GROUP g c STREAMS s >;XINFO GROUPS s", read + "(integer) 2", read + "(integer) 3"},
		{"RESTORE k 9223372036854775807 \x00\xc0\n\t\x00\xbem\x06\x89Z(\x00\n;DBSIZE", "(integer) 1", "(integer) 0"},
	} {
		for version, want := range map[uint8]string{2: tc.version2, 3: tc.version3} {
			r, got := newRig(t), ""
			r.call.DB.SetVersion(version)
			for line := range strings.SplitSeq(tc.commands, ";") {
				got = r.do(strings.Split(line, " ")...)
			}
			if !strings.Contains(strings.Join(strings.Fields(got), " "), want) {
				t.Errorf("version %d: %q returned %s, want %s", version, tc.commands, got, want)
			}
		}
	}
}
