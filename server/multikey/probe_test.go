package multikey

import (
	"testing"

	"github.com/cachedserver/cached/server/store"
)

func TestLargeOperandsAreProbedInsteadOfCopied(t *testing.T) {
	checkProbes(t, 200) // below mediumCopy
	checkProbes(t, 2000, "SDIFF s1 t1")
}

func checkProbes(t *testing.T, members int, more ...string) {
	n, single := newPartitioned(t), newNode(t, store.Options{Seed: 2})
	for _, x := range []*node{n, single} {
		for i := range members {
			x.line("SADD t1 %0100d", i)
			x.line("ZADD z1 0.2 %0100d", i)
			x.line("ZADD z2 0.3 %0100d 1 other%d", i, i)
		}
		x.line("ZADD z1 inf ~0")
		x.line("SADD t2 ~0 absent %0100d", 7)
		x.line("ZADD z3 0.1 %0100d 5 ~0 1 absent", 7)
		x.line("SETRANGE s1 200000 x")
	}
	for _, line := range append([]string{
		"SINTER t1 t2", "SINTER t2 t1 t1", "SINTER t1 none", "SINTERCARD 2 t1 t2", "SINTERSTORE t3 t1 t2", "SMEMBERS t3",
		"SDIFF t2 t1", "SDIFF none t1", "SDIFFSTORE t3 t2 t1", "SINTER t2 s1", "SINTER t2 z1",
		"ZINTER 3 z2 z1 z3 WITHSCORES", "ZINTER 2 z1 z3 WEIGHTS 0 1 WITHSCORES", "ZINTER 3 t1 z1 t2 WITHSCORES",
		"ZINTERCARD 2 z1 z3", "ZDIFF 3 z3 z1 t1 WITHSCORES", "ZINTERSTORE z1 2 z1 z3", "ZRANGE z1 0 -1 WITHSCORES",
	}, more...) {
		for _, proto := range []int{2, 3} {
			n.proto, single.proto, n.copied = proto, proto, 0
			if got, want := n.line("%s", line), single.line("%s", line); got != want || n.copied > 2000 {
				t.Errorf("%s in RESP%d: got %s after copying %d bytes, want %s", line, proto, got, n.copied, want)
			}
		}
	}
}
