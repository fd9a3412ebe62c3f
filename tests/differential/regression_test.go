package differential

import (
	"strings"
	"testing"
)

// regressions are batches that once failed and that the fixed seeds do not reliably generate.
// Semicolons separate the calls.
var regressions = []struct {
	context context
	calls   string
}{
	{pipelined, "HELLO 3;ZADD k:a 1 a;ZINCRBY k:b 1 a;ZINCRBY k:c 1 a;HELLO 2;ZINCRBY k:a 1 a;ZINCRBY k:b 1 a"},
	{script, "MSET k:a 1 k:b"},
	{multi, "MSET k:a 1 k:b;MSETNX k:a 1 k:b"},
	{plain, "HSETEX k:a FIELDS 2 a 1 b 2 EX 10000;HEXPIRE k:a 20000 FIELDS 1 a GT"},
	{plain, "SADD k:a 1;SADD k:a 2;OBJECT IDLETIME k:a"},
}

func (c *comparison) checkRegressions(t *testing.T) {
	for _, r := range regressions {
		var sequence []operation
		b := &batch{context: r.context, resp: 2}
		for line := range strings.SplitSeq(r.calls, ";") {
			sequence = append(sequence, operation{batch: b, call: strings.Fields(line)})
		}
		if m := c.run(sequence); m != nil {
			t.Errorf("%s%v", format(sequence), m)
		}
	}
}
