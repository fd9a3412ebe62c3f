package multikey

import (
	"testing"

	"github.com/cachedserver/cached/server/store"
)

func TestOnlySelectedMembersAreCopied(t *testing.T) {
	n, single := newPartitioned(t), newNode(t, store.Options{Seed: 2})
	for _, x := range []*node{n, single} {
		for i := range 2000 {
			x.line("ZADD z1 %d.1 member-%05d", i, i)
			x.line("ZADD z2 0 member-%05d", i)
			x.line("GEOADD g1 %d %d member-%05d", i%50, i/50, i)
		}
		x.line("ZADD z1 inf last")
		x.line("SETRANGE s1 200000 x")
	}
	if !apart([][]byte{[]byte("z1"), []byte("z3")}) || !apart([][]byte{[]byte("g1"), []byte("z3")}) {
		t.Fatal("the keys are in one partition")
	}
	check := func(mostCopied int, lines ...string) {
		for _, line := range lines {
			for _, proto := range []int{2, 3} {
				n.proto, single.proto = proto, proto
				n.line("ZADD z3 1 old")
				single.line("ZADD z3 1 old")
				n.copied = 0
				if got, want := n.line("%s", line), single.line("%s", line); got != want || n.copied > mostCopied {
					t.Errorf("%s in RESP%d: got %s after copying %d bytes, want %s", line, proto, got, n.copied, want)
				}
				if got, want := n.content("z3"), single.content("z3"); got != want {
					t.Errorf("%s in RESP%d: stored %.300s, want %.300s", line, proto, got, want)
				}
			}
		}
	}
	check(2000,
		"ZRANGESTORE z3 z1 0 4", "ZRANGESTORE z3 z1 -3 -1", "ZRANGESTORE z3 z1 5 9 REV", "ZRANGESTORE z3 z1 9 5", "ZRANGESTORE z3 z1 1995 99999",
		"ZRANGESTORE z3 z1 (7.1 12 BYSCORE", "ZRANGESTORE z3 z1 +inf -inf BYSCORE REV LIMIT 1000 3", "ZRANGESTORE z3 z1 0 9 BYSCORE LIMIT 2 -1",
		"ZRANGESTORE z3 z1 0 9 BYSCORE LIMIT 2 0", "ZRANGESTORE z3 z2 [member-01000 + BYLEX LIMIT 1 2",
		"GEOSEARCHSTORE z3 g1 FROMMEMBER member-00510 BYRADIUS 200 km", "GEOSEARCHSTORE z3 g1 FROMLONLAT -60 -60 BYRADIUS 1 km",
		"GEOSEARCHSTORE z3 g1 FROMMEMBER member-00510 BYBOX 300 300 km STOREDIST DESC COUNT 2",
		"GEORADIUS g1 10 10 200 km STORE z3 COUNT 3 ANY", "GEORADIUSBYMEMBER g1 member-00510 200 km DESC COUNT 1 STOREDIST z3")
	check(1<<20,
		"ZRANGESTORE z3 z1 0 -1", "ZRANGESTORE z3 z1 -inf +inf BYSCORE", "ZRANGESTORE z3 z1 0 1 WITHSCORES", "ZRANGESTORE z3 z1 0 1 LIMIT 0 1",
		"ZRANGESTORE z3 z1 a 1", "ZRANGESTORE z3 z1 0 1 BYSCORE LIMIT 0 x", "ZRANGESTORE z3 z1 0 1 BYSCORE LIMIT 0", "ZRANGESTORE z3 s1 0 1",
		"GEORADIUS g1 10 10 9000 km STORE z3", "GEORADIUS g1 10 10 1 km STORE z3 WITHDIST", "GEORADIUS g1 10 10 1 km STORE z3 ANY",
		"GEOSEARCHSTORE z3 g1 FROMMEMBER absent BYRADIUS 1 km", "GEOSEARCHSTORE z3 g1 FROMLONLAT 1 1 BYRADIUS 1 km COUNT")
}
