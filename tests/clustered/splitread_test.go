package clustered

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func multiKeyReadsSeeWholeScripts(t *testing.T, c *testcluster.InProcess) {
	const write = `for _, k in ipairs{'a', 'b', 'c'} do
		redis.call('SET', k, ARGV[1]) redis.call('JSON.SET', 'j' .. k, '$', ARGV[1]) end`
	w, r := harness.DialWire(t, c.Nodes[0].Addr()), harness.DialWire(t, c.Nodes[1].Addr())
	for i := range 30 {
		w.Send("EVAL", write, "0", fmt.Sprint(i))
		for _, read := range []string{"MGET a b c", "MGET a b c", "JSON.MGET ja jb jc $"} {
			r.Send(strings.Fields(read)...)
			if got := strings.Fields(r.Reply(t)); len(got) != 6 || got[1] != got[3] || got[1] != got[5] {
				t.Fatalf("%s: %s", read, got)
			}
		}
		if got := w.Reply(t); got != "(nil)" {
			t.Fatal(got)
		}
	}
}

func ignoredDeletesKeepTheirOrder(t *testing.T, c *testcluster.InProcess) {
	const script = `for i = 0, 299 do redis.call('DEL', 'k' .. i) end
		local found = 0
		for i = 0, 49 do found = found + redis.call('DEL', 'k' .. i) redis.call('SET', 'k' .. i, 1) end
		for i = 10, 99 do redis.call('UNLINK', 'k' .. i) end
		return found`
	w := harness.DialWire(t, c.Nodes[0].Addr())
	w.Each(t, 200, "SET k%d v")
	w.Send("EVAL", script, "0")
	if got := w.Reply(t); got != "(integer) 0" {
		t.Errorf("keys found after their deletion: %s", got)
	}
	harness.Expect(t, w, "DBSIZE", "(integer) 10")
}
