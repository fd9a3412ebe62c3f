package clustered

import (
	"slices"
	"strings"
	"testing"

	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func clusterPortEventsSelectsNotifications(t *testing.T, c *testcluster.InProcess) {
	const channel = "__keyevent@0__:set"
	admin := harness.DialWire(t, c.Nodes[0].Addr())
	t.Cleanup(func() {
		if got := admin.DoArgs(t, "CONFIG", "SET", "notify-keyspace-events", "", "cluster-port-events", "all"); got != "OK" {
			t.Errorf("restoring the settings: %s", got)
		}
	})
	subscribe := func(addr string) *harness.Wire {
		w := harness.DialWire(t, addr)
		w.Do(t, "SUBSCRIBE "+channel)
		return w
	}
	next := func(w *harness.Wire) string {
		reply := w.Reply(t)
		return strings.Trim(reply[strings.LastIndex(reply, " ")+1:], `"`)
	}
	var keys []string
	var plain []*harness.Wire
	masterOf := map[*harness.Wire]int{}
	for i, n := range c.Nodes {
		keys = append(keys, keyLedBy(c, i, "event"))
		plain = append(plain, subscribe(n.Addr()))
		masterOf[subscribe(n.AddrCluster())] = i
		masterOf[subscribe(n.AddrReplica())] = masterOfReplicaPort(t, c, harness.DialWire(t, n.AddrReplica()))
	}
	for _, mode := range []string{"all", "local"} {
		harness.Expect(t, admin, "CONFIG SET notify-keyspace-events E$ cluster-port-events "+mode, "OK")
		for _, n := range c.Nodes {
			harness.DialWire(t, n.Addr()).AwaitReply(t, "CONFIG GET cluster-port-events", "1) \"cluster-port-events\"\n2) \""+mode+`"`)
		}
		// The client port always receives everything, which shows that each node has delivered the message.
		deliver := func(command, reply, payload string) {
			harness.Expect(t, admin, command, reply)
			for i, w := range plain {
				if got := next(w); got != payload {
					t.Fatalf("%s: the client port of node %d received %q, want %q", mode, i, got, payload)
				}
			}
		}
		for _, key := range keys {
			deliver("SET "+key+" 1", "OK", key)
		}
		deliver("PUBLISH "+channel+" end", "(integer) ...", "end")
		for w, i := range masterOf {
			var got []string
			for key := next(w); key != "end"; key = next(w) {
				got = append(got, key)
			}
			want := keys
			if mode == "local" {
				want = keys[i : i+1]
			}
			if !slices.Equal(got, want) {
				t.Errorf("%s: %s, which serves master %d, sent %q, want %q", mode, w.Conn.RemoteAddr(), i, got, want)
			}
		}
	}
}
