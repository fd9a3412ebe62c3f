package multikey

import (
	"strings"
	"testing"

	"github.com/cachedserver/cached/server/store"
)

func TestOneLeaderStoresResultsWithoutCopyingSources(t *testing.T) {
	n, single, follower := newPartitioned(t), newNode(t, store.Options{}), newNode(t, store.Options{})
	n.oneLeader = true
	n.e.Exclusive(func() { n.e.AddJournal(n) })
	for _, line := range []string{
		"SADD t1 a b c", "SADD t2 b c d", "GEOADD {a}z 13 52 b 14 53 e", "SET s1 abc", "PFADD p1 a b", "PFADD p2 c",
		"SINTERSTORE b t1 t2", "SUNIONSTORE b b t1 t2", "SDIFFSTORE b t1 t2", "ZUNIONSTORE b 2 {a}z t1 AGGREGATE COUNT",
		"ZINTERSTORE b 2 {a}z t1", "ZDIFFSTORE b 2 {a}z t1", "ZRANGESTORE b {a}z 0 0", "SORT {a}z ALPHA STORE b",
		"GEOSEARCHSTORE b {a}z FROMLONLAT 13 52 BYRADIUS 9 km", "GEORADIUS {a}z 13 52 900 km STORE b",
		"BITOP OR b s1 a", "SINTERSTORE b t1 s1", "SINTERSTORE b t1 a", "PFMERGE b p1 a", "PEXPIRE b 5000", "PFMERGE b p2 a",
	} {
		if got, want := n.line("%s", line), single.line("%s", line); got != want || n.mostCharged > 0 {
			t.Fatalf("%s: got %s after copying %d bytes, want %s", line, got, n.mostCharged, want)
		}
		follower.replay(n.log)
		n.log = nil
		if want := single.content("b"); n.content("b") != want || follower.content("b") != want {
			t.Fatalf("%s: the leader has %s and the follower %s, want %s", line, n.content("b"), follower.content("b"), want)
		}
	}
}

func TestResultsStoredInPlaceKeepTheirMemoryLimits(t *testing.T) {
	n, rooms := newPartitioned(t), 0
	n.oneLeader, n.runner.limit, n.makeRoom = true, 2*largeCopy, func(int64) { rooms++ }
	n.line("SETRANGE a %d x", largeCopy)
	n.line("SETRANGE {a}huge %d x", 2*largeCopy)
	if got := n.line("BITOP NOT b {a}huge"); !strings.Contains(got, string(errTooLong)) || rooms != 0 {
		t.Errorf("above the limit: got %s and made room %d times", got, rooms)
	}
	if got := n.line("BITOP NOT b a"); got != n.line("STRLEN a") || rooms != 1 || n.mostCharged > 0 {
		t.Errorf("within the limit: got %s, made room %d times and copied %d bytes", got, rooms, n.mostCharged)
	}
}
