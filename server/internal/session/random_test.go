package session_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cachedserver/cached/protocol"
)

func TestConsecutiveCallsDrawIndependentSamples(t *testing.T) {
	for name, srv := range map[string]*Server{"standalone": start(t), "cluster": startWithProtocol(t, 0)} {
		c, seen := dial(t, srv), ""
		check := func(route string, sample protocol.Reply) {
			var members []byte
			for _, e := range sample.Elems {
				members = append(members, e.Str...)
			}
			if len(members) != 100 || strings.Contains(seen, string(members[:30])) {
				t.Errorf("%s, %s: the sample %q is incomplete or repeats an earlier one", name, route, members)
			}
			seen += string(members)
		}
		const draw = "SRANDMEMBER s -100"
		c.Do("SADD s 0 1 2 3 4 5 6 7 8 9")
		for range 3 {
			check("command", c.Do(draw))
			check("script", c.Do("EVAL return(redis.call(ARGV[1],KEYS[1],-100)) 1 s SRANDMEMBER"))
		}
		for _, first := range []string{"SADD s 0", "SCARD other"} {
			for _, line := range []string{"MULTI", first, draw, draw} {
				c.Do(line)
			}
			for _, sample := range c.Do("EXEC").Elems[1:] {
				check(fmt.Sprint("transaction with ", first), sample)
			}
		}
	}
}
