package session_test

import (
	"fmt"
	"strings"
	"testing"
)

// A script shares its arguments with the connection's buffers, and a long one also with the key that stores it.
func TestSharedScriptArgumentsNeverChange(t *testing.T) {
	c := dial(t, start(t, "--save", ""))
	c.Expect(`FUNCTION LOAD "#!lua name=l\nlocal kept redis.register_function('swap', function(_, a) local old = kept kept = a[1] return old end)"`, "l")
	for _, size := range []int{10, 1000, 3 << 20} {
		first, second := strings.Repeat("a", size), strings.Repeat("b", size)
		const overwrite = `"redis.call('SET', 'k', ARGV[1]) redis.call('SETRANGE', 'k', 0, 'x') redis.call('SET', 'k', ARGV[2]) return ARGV[1]"`
		if got := c.Text("EVAL " + overwrite + " 0 " + first + " " + second); got != first || c.Text("GET k") != second {
			t.Errorf("%d bytes: the argument has become %.20q, and the key %.20q", size, got, c.Text("GET k"))
		}
		c.Do("FCALL swap 0 " + first)
		if got := c.Text("FCALL swap 0 " + second); got != first {
			t.Errorf("%d bytes: the library's variable has become %.20q", size, got)
		}
		c.Do("CONFIG RESETSTAT")
		for _, code := range []string{"ONE", "ONE", "TWO"} {
			c.Do(fmt.Sprintf(`EVAL "return {err = ARGV[1]}" 0 "%s %s"`, code, first[:min(size, 1000)]))
		}
		if got := c.Text("INFO errorstats"); !strings.Contains(got, "errorstat_ONE:count=2") {
			t.Errorf("%d bytes: %s", size, got)
		}
	}
}
