package script

import (
	"runtime"
	"strings"
	"testing"
)

func TestLongEncodingIsAllocatedOnce(t *testing.T) {
	const table = "local s, t = string.rep('x', 3e5), {} for i = 1, KEYS[1] + 0 do t[i] = s end "
	r := newRig(t)
	for encode, decode := range map[string]string{"cjson.encode": "cjson.decode", "cmsgpack.pack": "cmsgpack.unpack"} {
		if got := r.eval(table+"local u = "+decode+"("+encode+"(t)) return #u .. tostring(u[3] == s)", "3"); got != "3true" {
			t.Errorf("%s and %s: %.100s", encode, decode, got)
		}
		for elements, want := range map[string]string{"25": "done", "1000": errMemory.Error()} {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			got := r.run(&Run{Limits: Limits{Memory: 16 << 20}}, table+encode+"(t) return 'done'", elements)
			runtime.ReadMemStats(&after)
			if n := after.TotalAlloc - before.TotalAlloc; !strings.Contains(got, want) || n > 12<<20 {
				t.Errorf("%s of %s strings allocated %d bytes: %.100s", encode, elements, n, got)
			}
		}
	}
}
