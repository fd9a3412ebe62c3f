package limits

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// On a busy machine, a request can arrive faster than background maintenance releases a deleted collection.
// The test pauses that maintenance, and never completes the request.
func TestALargeRequestReleasesFreedPagesWhileItArrives(t *testing.T) {
	suite.Long(t)
	const maxMemory, size = 64 << 20, 6 << 20
	args := []string{"--partitions", suite.Partitions(t, "auto", "16"), "--maxmemory", fmt.Sprint(maxMemory), "--enable-debug-command", "yes"}
	nodes := testcluster.Run(t, testcluster.Options{Nodes: 3, Args: args})
	if err := nodes.AwaitSettled(testcluster.Timeout); err != nil {
		t.Fatal(err)
	}
	node := nodes.Node(1)
	w, client := harness.DialWire(t, node.Addr()), node.Client(t)
	awaitBelow := func(field string, limit int) {
		t.Helper()
		for end := time.Now().Add(30 * time.Second); ; time.Sleep(10 * time.Millisecond) {
			got, err := strconv.Atoi(harness.InfoField(t, client, "memory", field))
			if err != nil || got >= limit && time.Now().After(end) {
				t.Fatalf("%s = %d, %v; want less than %d", field, got, err, limit)
			}
			if got < limit {
				return
			}
		}
	}
	harness.Expect(t, w, "PREFIX SET large: POLICY noeviction", "OK")
	for i := range 100 {
		w.Each(t, 200, fmt.Sprint("HSET large:hash ", i, ":%d ", strings.Repeat("v", 1000)))
	}
	(&fullCache{t: t, client: client}).fill()
	harness.Expect(t, w, "DEBUG PAUSE-CRON 1", "OK", "DEL large:hash", "(integer) 1")
	awaitBelow("used_memory", maxMemory-2*size)

	conn, err := net.Dial("tcp", node.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := fmt.Fprintf(conn, "*3\r\n$3\r\nSET\r\n$3\r\nkey\r\n$%d\r\n%s", size, strings.Repeat("v", size/2)); err != nil {
		t.Fatal(err)
	}
	// The hash left about 20 MiB resident but unused. The request reserves at least twice its size.
	awaitBelow("allocator_frag_bytes", 18<<20)
}

// A reference to one key would keep the buffer of the whole request alive, and that buffer would displace keys.
func TestALargeRequestLeavesNothingOnTheHeap(t *testing.T) {
	suite.Long(t)
	const elements, size = 16_000, 16 << 20
	var args []string
	for i := range elements {
		args = append(args, fmt.Sprint(i), fmt.Sprint(i, strings.Repeat("x", size/elements)))
	}

	for mode, flags := range map[string][]string{"standalone": nil, "cluster": {"--cluster-enabled", "yes", "--partitions", "auto"}} {
		t.Run(mode, func(t *testing.T) {
			http := port.Addr(t)
			_, client := harness.StartCached(t, append(flags, "--maxmemory", "256mb", "--http-port", port.Of(http), "--dir", t.TempDir())...)
			for _, head := range [][]string{
				{"MSET"}, {"SADD", "k"}, {"HSET", "k"}, {"HMGET", "k"}, {"ZADD", "k"}, {"XADD", "k", "*"},
				{"EVAL", "return 1", "0"}, {"EVAL", "return 1", fmt.Sprint(len(args))},
			} {
				harness.Must(t, client, append(head, args...)...)
				harness.Must(t, client, "FLUSHALL")
				for end := time.Now().Add(30 * time.Second); ; time.Sleep(50 * time.Millisecond) {
					_, profile := harness.HTTPGet(t, "http://"+http+"/debug/pprof/heap?gc=1&debug=1")
					_, figure, _ := strings.Cut(profile, "# HeapAlloc = ")
					var heap int
					if _, err := fmt.Sscan(figure, &heap); err != nil {
						t.Fatal(err)
					}
					if heap < size {
						break
					}
					if time.Now().After(end) {
						t.Fatalf("after %v, the live Go heap has %d bytes", head, heap)
					}
				}
			}
		})
	}
}
