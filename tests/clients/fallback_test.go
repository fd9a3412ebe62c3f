package clients

import (
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// startDefaultCluster starts three nodes with one partition, and waits until a client without a library name
// sees three masters. It returns the leader.
func startDefaultCluster(t *testing.T) (*testcluster.Cluster, *testcluster.Node) {
	t.Helper()
	c := testcluster.Run(t, testcluster.Options{Nodes: 3, Mode: testcluster.Bootstrap, DefaultPartitions: true, SpreadLeaders: true,
		Args: []string{"--maxmemory", "64mb"}})
	var leader string
	err := c.Await("three masters", time.Minute, func(n *testcluster.Node) error {
		ranges, err := slotsFor("", n.Addr())
		if err != nil || leading(ranges) != 3 || !mastersLive(c) {
			return fmt.Errorf("CLUSTER SLOTS is %v, %v", ranges, err)
		}
		leader = ranges[0].nodes[0]
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return c, c.Running()[slices.Index(clusterAddrs(c), leader)]
}

func keyInSlot(slot int) string {
	for i := 0; ; i++ {
		if key := strconv.Itoa(i); int(protocol.Slot([]byte(key))) == slot {
			return key
		}
	}
}

func TestFallbackMastersServeTheirSlots(t *testing.T) {
	t.Parallel()
	suite.Long(t)
	c, _ := startDefaultCluster(t)
	keys := []string{keyInSlot(16381), keyInSlot(16382)}
	for _, addr := range clusterAddrs(c) {
		w, subscriber := harness.DialWire(t, addr), harness.DialWire(t, addr)
		for _, key := range keys {
			harness.Expect(t, w, "SET "+key+" 1", "OK", "WATCH "+key, "OK", "MULTI", "OK", "INCR "+key, "QUEUED", "EXEC", "1) (integer) 2",
				"EVAL return(redis.call('incr',KEYS[1])) 1 "+key, "(integer) 3", "GET "+key, `"3"`)
		}
		subscriber.Do(t, "SSUBSCRIBE "+keys[0])
		w.Do(t, "SPUBLISH "+keys[0]+" news")
		if got := subscriber.Reply(t); !strings.Contains(got, "news") {
			t.Errorf("the subscriber at %s got %s", addr, got)
		}
	}
	var counted, listed, scanned int
	for _, addr := range clusterAddrs(c) {
		w := harness.DialWire(t, addr)
		counted += int(w.Call(t, "DBSIZE").Int)
		listed += len(w.Call(t, "KEYS", "*").Elems)
		for cursor := "0"; ; {
			page := w.Call(t, "SCAN", cursor, "COUNT", "1000").Elems
			scanned += len(page[1].Elems)
			if cursor = string(page[0].Str); cursor == "0" {
				break
			}
		}
	}
	if counted != 2 || listed != 2 || scanned != 2 {
		t.Errorf("of two keys, DBSIZE counts %d, KEYS %d and SCAN %d", counted, listed, scanned)
	}
	for _, addr := range clusterAddrs(c) {
		harness.Expect(t, harness.DialWire(t, addr), "FLUSHALL", "OK")
	}
	harness.Expect(t, harness.DialWire(t, c.Node(0).Addr()), "DBSIZE", "(integer) 0")
	if ranges, err := slotsOf(c.Node(0).Addr()); len(ranges) != 1 {
		t.Errorf("a client with a library name sees %v, %v", ranges, err)
	}
}

// node-redis 4 and 5 reload their slot map only after a MOVED, which must come from a surviving master.
func TestFallbackMastersRedirectNodeRedisOnceAfterAFailover(t *testing.T) {
	t.Parallel()
	suite.Long(t)
	c, leader := startDefaultCluster(t)
	get, survivors := "GET "+keyInSlot(16000), []*harness.Wire{}
	for _, n := range c.Running() {
		if n != leader {
			w := harness.DialWire(t, n.ClusterAddr())
			harness.Expect(t, w, "CLIENT SETINFO LIB-NAME node-redis", "OK", get, "(nil)")
			survivors = append(survivors, w)
		}
	}
	leader.Kill()
	awaitSlots(t, c, "a new leader", time.Minute, func([]slotRange) bool { return mastersLive(c) })
	for _, w := range survivors {
		for end := time.Now().Add(time.Minute); !strings.HasPrefix(w.Do(t, get), "(error) MOVED"); time.Sleep(10 * time.Millisecond) {
			if time.Now().After(end) {
				t.Fatal("the client was not redirected")
			}
		}
		w.AwaitReply(t, get, "(nil)")
	}
}

// phpredisWriter writes once, waits for a line of input, and must then make 100 writes to new keys within a minute.
const phpredisWriter = `
$c = new RedisCluster(null, [$argv[1]]);
$c->set('before', 1);
echo "\n";
fgets(STDIN);
for ($n = 0, $end = time() + 60; $n < 100;) {
    try {
        $n += $c->set("after:$n", 1);
    } catch (RedisClusterException $error) {
        usleep(50000);
    }
    if (time() > $end) {
        fwrite(STDERR, "only $n writes succeeded: " . ($error ?? ''));
        exit(1);
    }
}`

func TestPhpredisSurvivesTheLossOfTheOnlyLeader(t *testing.T) {
	t.Parallel()
	suite.Long(t)
	if exec.Command("php", "--ri", "redis").Run() != nil {
		t.Skip("there is no PHP with phpredis")
	}
	_, leader := startDefaultCluster(t)
	php := suite.EndWithParent(exec.CommandContext(t.Context(), "php", "-r", phpredisWriter, leader.Addr()))
	var complaint strings.Builder
	php.Stderr = &complaint
	in, err := php.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := php.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := php.Start(); err != nil {
		t.Fatal(err)
	}
	if _, err := out.Read(make([]byte, 1)); err != nil {
		t.Errorf("phpredis did not make its first write: %v", err)
	}
	leader.Kill()
	in.Close()
	if err := php.Wait(); err != nil {
		t.Errorf("phpredis: %v: %s", err, &complaint)
	}
}
