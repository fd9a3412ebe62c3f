package clustered

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// keyLedBy is a key that a node leads.
func keyLedBy(c *testcluster.InProcess, i int, name string) (key string) {
	c.Await(fmt.Sprintf("node %d to lead a partition", i), func() bool {
		for k := range 1000 {
			if key = fmt.Sprintf("{%s%d}", name, k); c.Leader(key) == i {
				return true
			}
		}
		return false
	})
	return key
}

func theClusterPortSendsClientsToTheLeader(t *testing.T, c *testcluster.InProcess) {
	own, foreign := keyLedBy(c, 0, "own"), keyLedBy(c, 1, "foreign")
	moved := fmt.Sprintf("(error) MOVED %d %s", protocol.Slot([]byte(foreign)), c.Nodes[1].AddrCluster())
	w := harness.DialWire(t, c.Nodes[0].AddrCluster())
	harness.Expect(t, w,
		"SET "+own+" 1", "OK", "GET "+own, `"1"`, "SET "+foreign+" 1", moved, "GET "+foreign, moved,
		"MGET "+own+" "+own+"x", "1) \"1\"\n2) (nil)", "MGET "+own+" "+foreign, "(error) CROSSSLOT Keys in request don't hash to the same slot",
		"EVAL return(1) 1 "+foreign, moved, "EVAL return(redis.call('incr',KEYS[1])) 1 "+own, "(integer) 2", "EVAL return(1) 0", "(integer) 1",
		"BLPOP "+foreign+" 0", moved, "WATCH "+foreign, moved, "SSUBSCRIBE "+foreign, moved, "SPUBLISH "+foreign+" x", moved, "SPUBLISH "+own+" x", "(integer) 0",
		"XREAD COUNT 1 STREAMS "+foreign+" 0", moved, "OBJECT ENCODING "+foreign, moved,
		"SELECT 1", "OK", "SELECT 0", "OK", "ASKING", "OK", "PING", "PONG",
		"SET "+foreign, "(error) ERR wrong number of arguments for 'set' command",
	)
	harness.Expect(t, w, "MULTI", "OK", "INCR "+own, "QUEUED", "INCR "+own, "QUEUED", "EXEC", "1) (integer) 3\n2) (integer) 4",
		"MULTI", "OK", "INCR "+own, "QUEUED", "INCR "+foreign, moved, "EXEC", "(error) EXECABORT...", "GET "+own, `"4"`,
		"WATCH "+own, "OK", "MULTI", "OK", "INCR "+own, "QUEUED", "EXEC", "1) (integer) 5")
	// As in Redis, a redirect does not affect the commands for the node's own slots.
	fmt.Fprintf(w.Conn, "GET %s\r\nPING\r\nGET %s\r\n", foreign, own)
	if got := []string{w.Reply(t), w.Reply(t), w.Reply(t)}; !slices.Equal(got, []string{moved, "PONG", `"5"`}) {
		t.Errorf("a pipeline whose first command belongs elsewhere: %q", got)
	}
	if got := w.Do(t, "HELLO 3"); !strings.Contains(got, `"cluster"`) {
		t.Errorf("HELLO on the cluster port: %s", got)
	}
	plain := harness.DialWire(t, c.Nodes[0].Addr())
	harness.Expect(t, plain, "GET "+foreign, "(nil)", "SET "+foreign+" 1", "OK", "SELECT 1", "OK", "SELECT 0", "OK")
	if got := plain.Do(t, "HELLO 3"); !strings.Contains(got, `"standalone"`) {
		t.Errorf("HELLO on the port for any key: %s", got)
	}
}

func callsAboutAllKeysAreAboutWhatTheNodeLeads(t *testing.T, c *testcluster.InProcess) {
	w := harness.DialWire(t, c.Nodes[0].Addr())
	for i := range 200 {
		w.Do(t, fmt.Sprint("SET key:", i, " x"))
	}
	sum, seen := 0, map[string]int{}
	for _, n := range c.Nodes {
		w := harness.DialWire(t, n.AddrCluster())
		var size int
		fmt.Sscanf(w.Do(t, "DBSIZE"), "(integer) %d", &size)
		sum += size
		for cursor := "0"; ; {
			w.Send("SCAN", cursor, "COUNT", "10")
			r, err := w.In.Read()
			if err != nil {
				t.Fatal(err)
			}
			for _, key := range r.Elems[1].Elems {
				seen[string(key.Str)]++
			}
			if cursor = string(r.Elems[0].Str); cursor == "0" {
				break
			}
		}
	}
	if sum != 200 || len(seen) != 200 {
		t.Errorf("%d keys counted, %d seen of 200", sum, len(seen))
	}
	if seen := clusterScan(t, c); len(seen) != 200 {
		t.Errorf("CLUSTERSCAN: %d keys seen of 200", len(seen))
	}
	harness.Expect(t, w, "DBSIZE", "(integer) 200")
	for _, n := range c.Nodes {
		harness.Expect(t, harness.DialWire(t, n.AddrCluster()), "FLUSHALL", "OK", "DBSIZE", "(integer) 0")
	}
	harness.Expect(t, w, "DBSIZE", "(integer) 0")
}

// clusterScan goes through all keys as a client of Redis Cluster does: it sends a cursor to the node that it is told
// to send it to.
func clusterScan(t *testing.T, c *testcluster.InProcess) map[string]bool {
	addr, seen, moved := c.Nodes[0].AddrCluster(), map[string]bool{}, 0
	for cursor := "0"; ; {
		w := harness.DialWire(t, addr)
		w.Send("CLUSTERSCAN", cursor, "COUNT", "10")
		r, err := w.In.Read()
		if err != nil {
			t.Fatal(err)
		}
		if words := strings.Fields(string(r.Str)); len(words) == 3 && words[0] == "MOVED" {
			addr = words[2]
			moved++
			continue
		}
		if len(r.Elems) != 2 {
			t.Fatalf("CLUSTERSCAN %s: %s", cursor, r.Str)
		}
		for _, key := range r.Elems[1].Elems {
			seen[string(key.Str)] = true
		}
		if cursor = string(r.Elems[0].Str); cursor == "0" {
			break
		}
	}
	if moved == 0 {
		t.Error("CLUSTERSCAN was never sent to another node")
	}
	return seen
}

func slotsTellWhatTheyTake(t *testing.T, c *testcluster.InProcess) {
	own, foreign := keyLedBy(c, 0, "own"), keyLedBy(c, 1, "foreign")
	slot := func(key string) string { return fmt.Sprint(protocol.Slot([]byte(key))) }
	w := harness.DialWire(t, c.Nodes[0].AddrCluster())
	w.Do(t, "SET "+own+" 1")
	w.Do(t, "SET "+own+"x 1")
	w.Do(t, "SET "+own+"y 1")
	keys := "1) 1) (integer) " + slot(own) + "\n   2) 1) \"key-count\"\n      2) (integer) 3"
	harness.Expect(t, w,
		"CLUSTER SLOT-STATS SLOTSRANGE "+slot(own)+" "+slot(own), keys,
		"CLUSTER SLOT-STATS SLOTSRANGE "+slot(foreign)+" "+slot(foreign), "(empty array)",
		"CLUSTER SLOT-STATS ORDERBY key-count LIMIT 1", keys,
		"CLUSTER SLOT-STATS ORDERBY cpu-usec", "(error) ERR Unrecognized sort metric for ORDERBY.",
		"CLUSTER SLOT-STATS ORDERBY key-count LIMIT 0", "(error) ERR Limit has to lie in between 1 and 16384 (maximum number of slots).",
		"CLUSTER SLOT-STATS ORDERBY key-count ASC DESC", "(error) ERR Multiple filters of the same type are disallowed.",
		"CLUSTER SLOT-STATS SLOTSRANGE 2 1", "(error) ERR Start slot number 2 is greater than end slot number 1",
		"CLUSTER SLOT-STATS SLOTSRANGE 0 16384", "(error) ERR Invalid or out of range slot",
		"CLUSTER SLOT-STATS SLOTSRANGE 0", "(error) ERR unknown subcommand...",
	)
	w.Do(t, "CONFIG SET cluster-slot-stats-enabled yes")
	defer w.Do(t, "CONFIG SET cluster-slot-stats-enabled no")
	w.Do(t, "CONFIG RESETSTAT")
	w.Do(t, "SET "+own+" 0123456789")
	w.Do(t, "GET "+own)
	in := len("*3\r\n$3\r\nSET\r\n$\r\n\r\n$10\r\n0123456789\r\n*2\r\n$3\r\nGET\r\n$\r\n\r\n") + 2*(len(own)+len(fmt.Sprint(len(own))))
	r := w.Do(t, "CLUSTER SLOT-STATS ORDERBY network-bytes-in LIMIT 1")
	for _, want := range []string{
		"1) 1) (integer) " + slot(own) + "\n", "\"key-count\"\n      2) (integer) 3\n", "\"cpu-usec\"\n      4) (integer) ",
		fmt.Sprintf("\"network-bytes-in\"\n      6) (integer) %d\n", in),
		fmt.Sprintf("\"network-bytes-out\"\n      8) (integer) %d", len("+OK\r\n$10\r\n0123456789\r\n")),
	} {
		if !strings.Contains(r, want) {
			t.Errorf("SLOT-STATS: %s; want %q", r, want)
		}
	}
}

func allNodesShowTheSameCluster(t *testing.T, c *testcluster.InProcess) {
	for _, n := range c.Nodes {
		w := harness.DialWire(t, n.Addr())
		c.Await("all nodes are linked", func() bool { return strings.Count(w.Do(t, "CLUSTER NODES"), "disconnected") == 0 })
		one := harness.DialWire(t, c.Nodes[0].Addr())
		c.Await("all nodes say who leads what", func() bool { return slotRanges(t, w) == slotRanges(t, one) })
		me := strings.Trim(strings.TrimSpace(w.Do(t, "CLUSTER MYID")), `"`)
		if nodes := w.Do(t, "CLUSTER NODES"); !strings.Contains(nodes, me) || !strings.Contains(nodes, "myself,master") || strings.Count(nodes, "connected") != 6 {
			t.Errorf("CLUSTER NODES of %s: %s", me, nodes)
		}
		harness.Expect(t, w, "CLUSTER COUNT-FAILURE-REPORTS "+me, "(integer) 0", "CLUSTER REPLICAS nobody", "(error) ERR Unknown node nobody",
			"CLUSTER KEYSLOT foo", "(integer) 12182", "CLUSTER COUNTKEYSINSLOT 99999", "(error) ERR Invalid slot",
			"CLUSTER MEET 127.0.0.1 1", "(error) ERR CLUSTER MEET is not supported: a node joins automatically when it is started with --join HOST:BUSPORT",
			"CLUSTER ADDSLOTS 1 2", "(error) ERR CLUSTER ADDSLOTS is not supported: slots are spread over the nodes automatically",
			"CLUSTER SETSLOT 1 STABLE", "(error) ERR CLUSTER SETSLOT is not supported: slots move automatically when a node joins or leaves. Keys stay readable and writable during the move")
		if info := w.Do(t, "CLUSTER INFO"); !strings.Contains(info, "cluster_state:ok") || !strings.Contains(info, "cluster_size:3") {
			t.Errorf("CLUSTER INFO: %s", info)
		} else if strings.Contains(info, "messages_sent:0\\r") || strings.Contains(info, "messages_received:0\\r") {
			t.Errorf("nobody has said anything: %s", info)
		}
	}
}

// fieldsOf reads a map as RESP2 has it.
func fieldsOf(r protocol.Reply) map[string]protocol.Reply {
	m := map[string]protocol.Reply{}
	for i := 0; i+1 < len(r.Elems); i += 2 {
		m[string(r.Elems[i].Str)] = r.Elems[i+1]
	}
	return m
}

// What CLUSTER tells in several ways is the same in all of them.
func allOfClusterAgrees(t *testing.T, c *testcluster.InProcess) {
	slot, differ := fmt.Sprint(protocol.Slot([]byte("{in}"))), ""
	defer func() {
		if differ != "" {
			t.Log(differ)
		}
	}()
	harness.Expect(t, harness.DialWire(t, c.Nodes[0].Addr()), "MSET {in}1 a {in}2 b {in}3 c", "OK")
	for _, n := range c.Nodes {
		w := harness.DialWire(t, n.Addr())
		me := string(w.Call(t, "CLUSTER", "MYID").Str)
		c.Await("SHARDS tells what SLOTS does", func() bool { // a leader may move in between
			differ = shardsAndSlots(t, w)
			return differ == ""
		})
		c.Await("SHARDS and INFO tell the same offset", func() bool {
			return strings.Contains(w.Do(t, "INFO replication"), fmt.Sprint("master_repl_offset:", offsetInShards(t, w, me), "\\r"))
		})
		nodes := w.Do(t, "CLUSTER NODES")
		replicas := w.Call(t, "CLUSTER", "REPLICAS", me).Elems
		for _, r := range replicas {
			if f := strings.Fields(string(r.Str)); len(f) != 8 || !strings.Contains(nodes, f[0]+" "+f[1]) || f[0] == me || f[2] != "slave" || f[3] != me {
				t.Errorf("a replica of %s: %s", me, r.Str)
			}
		}
		to := map[string]bool{}
		for _, link := range w.Call(t, "CLUSTER", "LINKS").Elems {
			f := fieldsOf(link)
			if id := string(f["node"].Str); len(f) != 6 || id == me || !strings.Contains(nodes, id) || f["create-time"].Int == 0 {
				t.Errorf("a link of %s: %s", me, protocol.Format(link))
			} else if string(f["direction"].Str) == "to" {
				to[id] = true
			}
		}
		if len(replicas) != 1 || len(to) != 2 {
			t.Errorf("%d replicas, links to %d nodes", len(replicas), len(to))
		}
		c.Await("the copy has the slot's keys", func() bool { return w.Do(t, "CLUSTER COUNTKEYSINSLOT "+slot) == "(integer) 3" })
		if some, all := w.Call(t, "CLUSTER", "GETKEYSINSLOT", slot, "2"), protocol.Format(w.Call(t, "CLUSTER", "GETKEYSINSLOT", slot, "9")); len(some.Elems) != 2 ||
			!strings.Contains(all, "{in}1") || !strings.Contains(all, "{in}2") || !strings.Contains(all, "{in}3") {
			t.Errorf("keys of the slot: %s of %s", protocol.Format(some), all)
		}
	}
}

// shardsAndSlots tells how the nodes of a range in CLUSTER SHARDS are not those in CLUSTER SLOTS.
func shardsAndSlots(t *testing.T, w *harness.Wire) string {
	owners := map[string]string{} // of a range: the master, then the copies
	for _, r := range w.Call(t, "CLUSTER", "SLOTS").Elems {
		for _, node := range r.Elems[2:] {
			owners[fmt.Sprint(r.Elems[0].Int, "-", r.Elems[1].Int)] += fmt.Sprintf("%s:%d %s ", node.Elems[0].Str, node.Elems[1].Int, node.Elems[2].Str)
		}
	}
	ranges := 0
	for _, shard := range w.Call(t, "CLUSTER", "SHARDS").Elems {
		s, who := fieldsOf(shard), ""
		for i, node := range s["nodes"].Elems {
			f := fieldsOf(node)
			who += fmt.Sprintf("%s:%d %s ", f["ip"].Str, f["port"].Int, f["id"].Str)
			if role := string(f["role"].Str); (role == "master") != (i == 0) || string(f["health"].Str) != "online" || len(f) != 7 {
				return fmt.Sprintf("node %d of a shard: %s", i, protocol.Format(node))
			}
		}
		for i := 0; i < len(s["slots"].Elems); i += 2 {
			ranges++
			if r := fmt.Sprint(s["slots"].Elems[i].Int, "-", s["slots"].Elems[i+1].Int); owners[r] != who {
				return fmt.Sprintf("slots %s: SHARDS says %s, SLOTS %s", r, who, owners[r])
			}
		}
	}
	if ranges != len(owners) || ranges == 0 {
		return fmt.Sprintf("SHARDS has %d ranges, SLOTS %d", ranges, len(owners))
	}
	return ""
}

// offsetInShards is how far a node has got, as CLUSTER SHARDS tells it.
func offsetInShards(t *testing.T, w *harness.Wire, id string) int64 {
	for _, shard := range w.Call(t, "CLUSTER", "SHARDS").Elems {
		for _, node := range fieldsOf(shard)["nodes"].Elems {
			if f := fieldsOf(node); string(f["id"].Str) == id {
				return f["replication-offset"].Int
			}
		}
	}
	return -1
}

func readsOfReplicasKeepTheirBound(t *testing.T, c *testcluster.InProcess) {
	key := keyLedBy(c, 1, "k")
	p := c.Nodes[0].Node().Topology().Layout().Durable().OfSlot(int(protocol.Slot([]byte(key))))
	leader, w := harness.DialWire(t, c.Nodes[1].AddrCluster()), harness.DialWire(t, c.Nodes[0].AddrCluster())
	harness.Expect(t, leader, "SET "+key+" 0", "OK")
	if got := w.Do(t, "GET "+key); !strings.HasPrefix(got, "(error) MOVED") {
		t.Errorf("without READONLY: %s", got)
	}
	harness.Expect(t, w, "READONLY", "OK")
	c.Await("a read is answered by the replica", func() bool { return w.Do(t, "GET "+key) == `"0"` })
	if c.Nodes[0].Node().Leads(p) != 0 {
		t.Skip("the leader has moved")
	}
	if got := w.Do(t, "SET "+key+" 1"); !strings.HasPrefix(got, "(error) MOVED") {
		t.Errorf("a write after READONLY: %s", got)
	}
	harness.Expect(t, w, "READWRITE", "OK", "GET "+key, "(error) MOVED...")
	// What was acknowledged longer ago than the bound is always seen.
	writer, bounded := harness.DialWire(t, c.Nodes[1].Addr()), harness.DialWire(t, c.Nodes[0].Addr()) // the leader may move
	const bound = 100 * time.Millisecond
	harness.Expect(t, bounded, fmt.Sprint("CLIENT CONSISTENCY BOUNDED ", bound.Milliseconds()), "OK")
	type written struct {
		n  int
		at time.Time
	}
	var acked []written
	for i := 1; i <= 500; i++ {
		harness.Expect(t, writer, fmt.Sprint("SET ", key, " ", i), "OK")
		acked = append(acked, written{i, time.Now()})
		old := time.Now().Add(-bound)
		least := 0
		for len(acked) > 0 && acked[0].at.Before(old) {
			least, acked = acked[0].n, acked[1:]
		}
		var n int
		got := bounded.Do(t, "GET "+key)
		fmt.Sscanf(got, `"%d"`, &n)
		if n < least {
			t.Fatalf("read %s, though %d was acknowledged more than %s ago", got, least, bound)
		}
	}
}

func messagesReachTheClientsOfAllNodes(t *testing.T, c *testcluster.InProcess) {
	var subs []*harness.Wire
	for _, n := range c.Nodes {
		for _, addr := range []string{n.Addr(), n.AddrCluster()} {
			w := harness.DialWire(t, addr)
			w.Do(t, "SUBSCRIBE news")
			subs = append(subs, w)
		}
	}
	channel := keyLedBy(c, 2, "shard")
	sharded := harness.DialWire(t, c.Nodes[2].AddrCluster())
	sharded.Do(t, "SSUBSCRIBE "+channel)
	for i, n := range c.Nodes {
		harness.Expect(t, harness.DialWire(t, n.AddrCluster()), fmt.Sprint("PUBLISH news ", i), "(integer) 2")
		harness.DialWire(t, n.Addr()).Do(t, fmt.Sprint("SPUBLISH ", channel, " ", i))
		for _, w := range subs {
			if got := w.Reply(t); got != fmt.Sprintf("1) \"message\"\n2) \"news\"\n3) \"%d\"", i) {
				t.Errorf("message %d: %q", i, got)
			}
		}
		if got := sharded.Reply(t); !strings.HasSuffix(got, fmt.Sprintf("%q", fmt.Sprint(i))) {
			t.Errorf("sharded message %d: %q", i, got)
		}
	}
}

// TestCommandsOfAClusterPortOutliveALeader has a client find a living node while the
// leader of its key is gone: its command is kept until another leads.
func TestCommandsOfAClusterPortOutliveALeader(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	testcluster.RunVirtual(t, commandsOfAClusterPortOutliveALeader)
}

func commandsOfAClusterPortOutliveALeader(t *testing.T, c *testcluster.InProcess) {
	c.Start(3)
	key := keyLedBy(c, 0, "k")
	w := harness.DialWire(t, c.Nodes[1].AddrCluster())
	c.Nodes[0].Node().Close()
	began, moves := time.Now(), 0
	c.Nodes = c.Nodes[1:]
	for {
		got := w.Do(t, "INCR "+key)
		if got == "(integer) 1" {
			break
		}
		if !strings.HasPrefix(got, "(error) MOVED") || time.Since(began) > time.Minute {
			t.Fatalf("INCR: %s after %s", got, time.Since(began))
		}
		moves++ // to the one that is gone, or to the new leader
		if c.Leader(key) == 1 {
			w = harness.DialWire(t, c.Nodes[1].AddrCluster())
		}
		time.Sleep(time.Millisecond)
	}
	t.Logf("answered after %s, sent elsewhere %d times", time.Since(began).Round(time.Millisecond), moves)
}

// slotRanges is what a node says of who leads which slots.
func slotRanges(t *testing.T, w *harness.Wire) (all string) {
	t.Helper()
	w.Send("CLUSTER", "SLOTS")
	r, err := w.In.Read()
	if err != nil {
		t.Fatal(err)
	}
	next := int64(0)
	for _, e := range r.Elems {
		if e.Elems[0].Int != next || len(e.Elems) != 4 || len(e.Elems[2].Elems) != 4 {
			t.Fatalf("a range that does not follow, or lacks a master and one replica: %s", protocol.Format(e))
		}
		next = e.Elems[1].Int + 1
		all += fmt.Sprintln(e.Elems[0].Int, string(e.Elems[2].Elems[2].Str), e.Elems[2].Elems[1].Int)
	}
	if next != protocol.Slots {
		t.Errorf("the last range ends before %d", next)
	}
	return all
}
