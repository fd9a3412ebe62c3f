package clustered

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// useStandalonePort sets port-mode standalone until the test ends, and returns a connection to node 0.
func useStandalonePort(t *testing.T, c *testcluster.InProcess) *harness.Wire {
	w := harness.DialWire(t, c.Nodes[0].Addr())
	harness.Expect(t, w, "CONFIG SET port-mode standalone", "OK")
	t.Cleanup(func() { harness.Expect(t, w, "CONFIG SET port-mode auto", "OK") })
	return w
}

func standalonePortHidesTheCluster(t *testing.T, c *testcluster.InProcess) {
	useStandalonePort(t, c)
	plain, slots := harness.DialWire(t, c.Nodes[1].Addr()), harness.DialWire(t, c.Nodes[1].AddrCluster())
	const disabled = "ERR This instance has cluster support disabled"
	for _, tc := range []struct{ command, plain, slots string }{
		{"INFO", "redis_mode:standalone", "redis_mode:cluster"},
		{"INFO cluster", "cluster_enabled:0", "cluster_enabled:1"},
		{"EVAL return(redis.call('INFO','server')) 0", "redis_mode:standalone", "redis_mode:cluster"},
		{"HELLO", `"standalone"`, `"cluster"`},
		{"CLUSTER SLOTS", disabled, "16383"},
		{"CLUSTER INFO", disabled, "cluster_state:ok"},
		{"READONLY", disabled, "OK"},
	} {
		if got := plain.Do(t, tc.command); !strings.Contains(got, tc.plain) || strings.Contains(got, "cluster_state") {
			t.Errorf("%s on the client port: got %s, want %s", tc.command, got, tc.plain)
		}
		if got := slots.Do(t, tc.command); !strings.Contains(got, tc.slots) {
			t.Errorf("%s on the cluster port: got %s, want %s", tc.command, got, tc.slots)
		}
	}
	if metrics := fmt.Sprint(c.Nodes[1].Info("cluster")); !strings.Contains(metrics, "cluster_state") {
		t.Errorf("the metrics lack the cluster: %s", metrics)
	}

	sdk, err := client.Dial(t.Context(), "redis://"+c.Nodes[1].Addr(), client.WithRouting(client.Cluster))
	if err != nil {
		t.Fatal(err)
	}
	defer sdk.Close()
	if topology, err := sdk.Topology(t.Context()); err != nil || !topology.Cluster {
		t.Errorf("the SDK's topology is %+v, %v", topology, err)
	}
}

func clientIDOf(t *testing.T, w *harness.Wire) string {
	return strings.TrimPrefix(strings.TrimSpace(w.Do(t, "CLIENT ID")), "(integer) ")
}

// wantClients checks the IDs in the CLIENT LIST lines that a command returns.
func wantClients(t *testing.T, w *harness.Wire, command string, want ...string) {
	t.Helper()
	var got []string
	for _, m := range regexp.MustCompile(`id=(\d+) addr=`).FindAllStringSubmatch(w.Do(t, command), -1) {
		got = append(got, m[1])
	}
	if want = slices.Sorted(slices.Values(want)); !slices.Equal(got, want) {
		t.Errorf("%s lists %v, want %v", command, got, want)
	}
}

// dialMailers opens a connection named "mailer" to each node, and returns the connections and their IDs.
func dialMailers(t *testing.T, c *testcluster.InProcess) (mailers []*harness.Wire, ids []string) {
	for _, n := range c.Nodes {
		w := harness.DialWire(t, n.Addr())
		harness.Expect(t, w, "CLIENT SETNAME mailer", "OK")
		mailers, ids = append(mailers, w), append(ids, clientIDOf(t, w))
	}
	return mailers, ids
}

func clientPortListsClientsOfAllNodes(t *testing.T, c *testcluster.InProcess) {
	mailers, ids := dialMailers(t, c)
	admin := harness.DialWire(t, c.Nodes[0].Addr())
	var localIDs []string
	for i, w := range mailers {
		id := ids[i]
		localIDs = append(localIDs, strings.TrimLeft(id[len(id)-12:], "0"))
		wantClients(t, w, "CLIENT INFO", id)
		wantClients(t, admin, "CLIENT LIST ID "+id, id)
		wantClients(t, w, "CLIENT LIST ID "+localIDs[i], id)
		if hello := w.Do(t, "HELLO"); !strings.Contains(hello, id) {
			t.Errorf("HELLO lacks the ID %s: %s", id, hello)
		}
	}
	wantClients(t, admin, "CLIENT LIST NAME mailer", ids...)
	wantClients(t, admin, "CLIENT LIST NAME mailer ID "+strings.Join(localIDs, " "), ids[0])
	wantClients(t, mailers[1], "CLIENT LIST NAME mailer SKIPME yes NOT-ID "+ids[0], ids[2])
	wantClients(t, harness.DialWire(t, c.Nodes[1].AddrCluster()), "CLIENT LIST NAME mailer", ids[1])
	own, foreign := keyLedBy(c, 0, "own"), keyLedBy(c, 1, "foreign")
	for _, other := range []string{"PING", "INCR " + own, "INCR " + foreign, "MSET " + own + " 1 " + foreign + " 1"} {
		harness.Expect(t, admin, "MULTI", "OK", "CLIENT LIST NAME mailer", "QUEUED", other, "QUEUED")
		wantClients(t, admin, "EXEC", ids...)
	}
	harness.Expect(t, admin, "CLIENT TRACKING ON REDIRECT "+ids[1], "OK", "CLIENT TRACKING ON REDIRECT 9000000000000001", "(error) ERR The client ID you want redirect to does not exist",
		"CLIENT TRACKING ON REDIRECT "+ids[0], "OK", "CLIENT GETREDIR", "(integer) "+ids[0], "CLIENT TRACKING OFF", "OK")
	for _, w := range mailers {
		harness.Expect(t, w, "CLIENT SETNAME done", "OK")
	}
}

func clientPortKillsAndUnblocksClientsOfAllNodes(t *testing.T, c *testcluster.InProcess) {
	admin := harness.DialWire(t, c.Nodes[0].Addr())
	mailers, ids := dialMailers(t, c)
	harness.Expect(t, admin, "MULTI", "OK", "CLIENT UNBLOCK "+ids[1], "QUEUED", "EXEC", "1) (integer) 0")
	for i, w := range mailers {
		fmt.Fprint(w.Conn, "BLPOP jobs 0\r\n")
		c.Await("the client is unblocked", func() bool { return admin.Do(t, "CLIENT UNBLOCK "+ids[i]+" ERROR") == "(integer) 1" })
		if got := w.Reply(t); !strings.Contains(got, "UNBLOCKED") {
			t.Errorf("BLPOP on node %d: %s", i, got)
		}
	}

	kill := func(filter, want string, victims ...*harness.Wire) {
		t.Helper()
		harness.Expect(t, admin, "CLIENT KILL "+filter, want)
		for _, w := range victims {
			_ = w.Conn.SetReadDeadline(time.Now().Add(30 * time.Second))
			if _, err := w.Conn.Read(make([]byte, 1)); err != io.EOF {
				t.Errorf("read after CLIENT KILL %s: %v", filter, err)
			}
		}
	}
	harness.Expect(t, harness.DialWire(t, c.Nodes[0].AddrCluster()), "CLIENT KILL ID "+ids[1], "(integer) 0")
	kill("NAME mailer", "(integer) 3", mailers...)
	mailers, ids = dialMailers(t, c)
	kill("ID "+ids[1], "(integer) 1", mailers[1])
	kill("ID "+clientIDOf(t, admin), "(integer) 0")
	kill("127.0.0.1:1", "(error) ERR No such client")
	harness.Expect(t, mailers[0], "PING", "PONG")
	kill(mailers[2].Conn.LocalAddr().String(), "OK", mailers[2])
}

func clientPortShowsDenialsOfAllNodes(t *testing.T, c *testcluster.InProcess) {
	harness.Expect(t, harness.DialWire(t, c.Nodes[0].Addr()), "ACL LOG RESET", "OK")
	for i, node := range []int{1, 0, 2} {
		w := harness.DialWire(t, c.Nodes[node].Addr())
		w.Do(t, fmt.Sprintf("AUTH stranger%d wrong", i))
		denied := c.Nodes[node].Now().UnixMilli()
		for _, n := range c.Nodes {
			c.Await("the next entry will be newer", func() bool { return n.Now().UnixMilli() > denied+10 })
		}
	}
	wantUsers := func(w *harness.Wire, command, want string) {
		t.Helper()
		reply := w.Do(t, command)
		got := strings.Join(regexp.MustCompile(`stranger\d`).FindAllString(reply, -1), " ")
		if got != want || strings.Contains(reply, "(error)") {
			t.Errorf("%s lists %q, want %q:\n%s", command, got, want, reply)
		}
	}

	const all = "stranger2 stranger1 stranger0"
	admin, slots := harness.DialWire(t, c.Nodes[0].Addr()), harness.DialWire(t, c.Nodes[2].AddrCluster())
	wantUsers(admin, "ACL LOG", all)
	wantUsers(admin, "ACL LOG 9223372036854775807", all)
	wantUsers(admin, "ACL LOG 2", "stranger2 stranger1")
	wantUsers(admin, "ACL LOG -1", "")
	ids := map[string]bool{}
	for _, id := range regexp.MustCompile(`"entry-id"\s.*`).FindAllString(admin.Do(t, "ACL LOG"), -1) {
		ids[id] = true
	}
	if len(ids) != 3 {
		t.Errorf("want three different entry IDs: %v", ids)
	}
	for _, other := range []string{"PING", "DEL " + keyLedBy(c, 0, "own"), "DEL " + keyLedBy(c, 1, "foreign")} {
		harness.Expect(t, admin, "MULTI", "OK", "ACL LOG", "QUEUED", other, "QUEUED")
		wantUsers(admin, "EXEC", all)
	}

	wantUsers(slots, "ACL LOG", "stranger2")
	harness.Expect(t, slots, "ACL LOG RESET", "OK")
	wantUsers(admin, "ACL LOG", "stranger1 stranger0")
	harness.Expect(t, admin, "ACL LOG RESET", "OK")
	wantUsers(admin, "ACL LOG", "")
}
