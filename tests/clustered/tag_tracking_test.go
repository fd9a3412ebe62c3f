package clustered

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// checkTagsReachTrackers invalidates a tag in each possible way, and expects a notification on every node.
func checkTagsReachTrackers(t *testing.T, addrs []string, settle func()) {
	writer := harness.DialWire(t, addrs[0])
	ways := map[string][]string{
		"alone":  {"INVALIDATETAG brand"},
		"multi":  {"MULTI", "SET a 1", "SET b 1", "INVALIDATETAG brand", "EXEC"},
		"script": {"EVAL redis.call('INVALIDATETAG','brand') 0"},
	}
	for way, commands := range ways {
		for i, addr := range addrs {
			for _, mode := range []string{"", " BCAST PREFIX product:"} {
				key := fmt.Sprintf("product:%s%d-%d", way, i, len(mode))
				writer.Do(t, "LEASEFILL "+key+" * VALUE old TAGS 1 brand")
				listener, reader := harness.DialWire(t, addr), harness.DialWire(t, addr)
				harness.Expect(t, reader, "CLIENT TRACKING ON REDIRECT "+clientIDOf(t, listener)+mode, "OK")
				settle()
				listener.Do(t, "SUBSCRIBE __redis__:invalidate")
				harness.Expect(t, reader, "GET "+key, `"old"`)
				settle()
				if got := listener.Do(t, "PING"); !strings.Contains(got, "pong") {
					t.Fatalf("%s was invalidated early: %s", key, got)
				}

				for _, command := range commands {
					writer.Do(t, command)
				}
				want := key
				if mode != "" {
					want = "(nil)"
				}
				_ = listener.Conn.SetReadDeadline(time.Now().Add(30 * time.Second))
				if got := listener.Reply(t); !strings.Contains(got, want) {
					t.Errorf("%s%s: the notification is %s", key, mode, got)
				}
				harness.Expect(t, reader, "CLIENT TRACKING OFF", "OK", "GET "+key, "(nil)")
			}
		}
	}
}

func TestInvalidateTagNotifiesTrackingClientsOfAllNodes(t *testing.T) {
	for _, partitions := range []string{"auto", "16"} {
		t.Run(partitions, func(t *testing.T) {
			testcluster.RunVirtual(t, func(t *testing.T, c *testcluster.InProcess) {
				c.Start(3, "--partitions", partitions)
				checkTagsReachTrackers(t, []string{c.Nodes[0].Addr(), c.Nodes[1].Addr(), c.Nodes[2].Addr()}, func() { time.Sleep(time.Second) })
			})
		})
	}
}

func TestInvalidateTagNotifiesTrackingClientsOfAStandaloneNode(t *testing.T) {
	addr := testcluster.Run(t, testcluster.Options{Nodes: 1, Mode: testcluster.Standalone}).Node(0).Addr()
	checkTagsReachTrackers(t, []string{addr}, func() {})

	w := harness.DialWire(t, addr)
	w.Do(t, "HELLO 3")
	harness.Expect(t, w, "SET plain v", "OK", "CLIENT TRACKING ON", "OK", "GET plain", `"v"`, "INVALIDATETAG brand", "OK", "PING", "PONG")
}
