package command

import (
	"bytes"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

// TestStreamCallsAreKeptExactly: what logs and replicas are told of a call leaves the same streams,
// groups and consumers, to the moment when each was seen.
func TestStreamCallsAreKeptExactly(t *testing.T) {
	seed := suite.Seed(t)
	g := generator{rand.New(rand.NewPCG(seed, 6))}
	here, there := newRig(t), newRig(t)
	n := 0
	next := func() string {
		n++
		return strconv.Itoa(n/20+1) + "-" + strconv.Itoa(n%20+3)
	}
	for range suite.Generated(1_500, 20_000) {
		words := g.streamCall(next)
		if g.IntN(4) == 0 {
			words = g.newerStreamCall(next)
		}
		if n > 300 {
			n, words = 0, []string{"FLUSHALL"}
		}
		args, c := toArgs(words...), &here.call
		c.Now += int64(g.IntN(50))
		c.NoWait = g.IntN(2) == 0
		c.Kept, c.Instead, c.Behind, c.Wait = true, nil, nil, nil
		here.raw(args)
		var kept [][][]byte
		switch {
		case c.Changes == 0 || c.Cmd.Is(Read):
		case c.Instead != nil:
			kept = append([][][]byte{c.Instead}, c.Behind...)
		case c.Wait == nil:
			kept = [][][]byte{args}
		}
		there.call.Now = c.Now
		for _, args := range kept {
			if reply := there.raw(args); bytes.HasPrefix(reply, []byte("-")) {
				t.Fatalf("%q is kept as %q: %s", words, kept, reply)
			}
		}
		for _, key := range []string{"a", "b"} {
			if bytes.Equal(bytes.Clone(here.raw(toArgs("DUMP", key))), there.raw(toArgs("DUMP", key))) {
				continue
			}
			full := []string{"XINFO", "STREAM", key, "FULL", "COUNT", "0"}
			t.Fatalf("%q is kept as %q, which leaves\n%s\ninstead of\n%s", words, kept, there.do(full...), here.do(full...))
		}
	}
}
