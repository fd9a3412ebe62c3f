package clustered

import (
	"strings"
	"testing"

	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// Of clients at the port for any key few know slots.
func whatSlotsForbidIsRefusedWithAWayOut(t *testing.T, c *testcluster.InProcess) {
	const (
		cross = "(error) CROSSSLOT Keys in request don't hash to the same slot"
		sort  = " option of SORT denied in cluster mode when keys formed by the pattern may be in different slots"
	)
	plain, slotted := harness.DialWire(t, c.Nodes[0].Addr()), harness.DialWire(t, c.Nodes[0].AddrCluster())
	for _, command := range []string{"RENAME a b", "MSETNX a 1 b 2", "MSETEX 2 a 1 b 2", "BLPOP a b 1", "XREAD BLOCK 1 STREAMS a b 0 0", "SINTERSTORE a b c"} {
		harness.Expect(t, slotted, command, cross)
	}
	both := "EVAL return({redis.call('incr',KEYS[1]),redis.call('decr',KEYS[2])}) 2 a b"
	harness.Expect(t, plain, both, "1) (integer) 1\n2) (integer) -1", both, "1) (integer) 2\n2) (integer) -2")
	harness.Expect(t, slotted, both, cross)
	harness.Expect(t, plain,
		"EVAL return(redis.call('mget','a','b','none')) 1 a", "1) \"2\"\n2) \"-2\"\n3) (nil)", "EVAL return({redis.call('incr','b'),redis.call('decr','a')}) 0", "1) (integer) -1\n2) (integer) 1",
		"EVAL return({redis.call('decr','b'),redis.call('incr','a')}) 1 c", "1) (integer) -2\n2) (integer) 2",
		"RPUSH l x y", "(integer) 2", "MSET w_x 2 w_y 1", "OK", "SORT l BY w_* GET # GET w_*", "1) \"y\"\n2) \"1\"\n3) \"x\"\n4) \"2\"",
		"SWAPDB 0 1", "OK", "DBSIZE", "(integer) 0", "SWAPDB 0 1", "OK",
		"WATCH a b c", "OK", "MULTI", "OK", "INCR a", "QUEUED", "DEL b", "QUEUED", "MGET a b", "QUEUED", "EXEC", "1) (integer) 3\n2) (integer) 1\n3) 1) \"3\"\n   2) (nil)",
		"WATCH a b", "OK", "SET b 1", "OK", "MULTI", "OK", "SET a 9", "QUEUED", "EXEC", "(nil)", "DEL a b", "(integer) 2")
	plain.Send("EVAL", "#!lua flags=no-cluster\nreturn 1", "0")
	if got := plain.Reply(t); got != noCluster {
		t.Errorf("a script for single nodes: %s", got)
	}
	own := keyLedBy(c, 0, "l")
	harness.Expect(t, slotted, "SORT "+own+" BY w_*", "(error) ERR BY"+sort+".", "SWAPDB 0 1", "(error) ERR SWAPDB is not allowed in cluster mode",
		"MULTI", "OK", "SET "+own+" 1", "QUEUED", "SET a 2", "...", "EXEC", "(error) ...", "GET "+own, "(nil)")
}

// noCluster is the answer to a script that says that it is for single nodes.
const noCluster = "(error) ERR Can not run script on cluster, 'no-cluster' flag is set."

// clusterPortRefuses has the cluster port of a node that has all slots refuse what Redis
// 7.0.15 and 7.2 refuse there, except for other databases, which it serves as Valkey 9 does.
func clusterPortRefuses(t *testing.T, addr string) {
	const (
		cross  = "(error) CROSSSLOT Keys in request don't hash to the same slot"
		slots  = "(error) ERR Script attempted to access keys that do not hash to the same slot script: ..."
		sortBy = "(error) ERR BY option of SORT denied in cluster mode when keys formed by the pattern may be in different slots."
		swap   = "(error) ERR SWAPDB is not allowed in cluster mode"
	)
	w := harness.DialWire(t, addr)
	harness.Expect(t, w, "MSET a 1 b 2", cross, "MSETEX 2 a 1 b 2", cross, "RENAME a b", cross, "BLPOP a b 1", cross, "WATCH a b", cross, "EVAL return(1) 2 a b", cross,
		"SWAPDB 0 1", swap, "SORT l BY w_*", sortBy,
		"SET {d} v", "OK", "COPY {d} x{d} DB 1", "(integer) 1", "COPY {d} x DB 1", cross, "MOVE {d} 1", "(integer) 1", "EXISTS {d}", "(integer) 0",
		"SELECT 1", "OK", "CLUSTER COUNTKEYSINSLOT 11298", "(integer) 2", "DEL {d} x{d}", "(integer) 2", "SELECT 0", "OK",
		"EVAL return(redis.call('select','1')) 0", "OK", "EVAL return(redis.call('swapdb','0','1')) 0", swap+" script: ...",
		"EVAL return(redis.call('sort','l','by','w_*')) 0", sortBy+" script: ...",
		"EVAL return(redis.call('mset','a',1,'b',1)) 0", slots,
		"EVAL return({redis.call('set','a',1),redis.call('set','b',1)}) 0", "1) OK\n2) OK",
		"MULTI", "OK", "SET a 5", "QUEUED", "SET b 5", "QUEUED", "EXEC", cross, "GET a", `"1"`,
		"MULTI", "OK", "INCR a", "QUEUED", "SORT a BY w_*", "QUEUED", "EXEC", "1) (integer) 2\n2) "+sortBy,
		"WATCH a", "OK", "WATCH b", "OK", "MULTI", "OK", "SET c 1", "QUEUED", "EXEC", "1) OK")
	for _, x := range [][3]string{
		{"", "0", slots}, {"", "1 a", slots}, {" flags=allow-cross-slot-keys", "1 a", "OK"}, {" flags=no-cluster", "1 a", noCluster},
	} {
		args := append([]string{"EVAL", "#!lua" + x[0] + "\nredis.call('set','a',1) return redis.call('set','b',1)"}, strings.Fields(x[1])...)
		w.Send(args...)
		want, open := strings.CutSuffix(x[2], "...")
		if got := w.Reply(t); got != want && !(open && strings.HasPrefix(got, want)) {
			t.Errorf("%q: %s, want %s", args, got, x[2])
		}
	}
}
