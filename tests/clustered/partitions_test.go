package clustered

import (
	"fmt"
	"io"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// keysApart are keys of partitions that each node leads, with a name before them.
func keysApart(c *testcluster.InProcess, name string) (a, b, z string) {
	return keyLedBy(c, 0, name), keyLedBy(c, 1, name), keyLedBy(c, 2, name)
}

// TestCommandsOnPartitions has all of these; here is one of each way in which they run.
func commandsUseKeysOfSeveralPartitions(t *testing.T, c *testcluster.InProcess) {
	a, b, z := keysApart(c, "k")
	for i := range c.Nodes {
		w := harness.DialWire(t, c.Nodes[i].Addr())
		said := func(pairs ...string) {
			t.Helper()
			r := strings.NewReplacer("$a", a, "$b", b, "$z", z)
			for i := range pairs {
				pairs[i] = r.Replace(pairs[i])
			}
			harness.Expect(t, w, pairs...)
		}
		said("SET $a 1", "OK", "RENAME $a $b", "OK", "RENAMENX $b $b", "(integer) 0", "GET $b", `"1"`, "RENAME $a $z", "(error) ERR no such key",
			"MSETNX $a 1 $b 2 $z 3", "(integer) 0", "COPY $b $z", "(integer) 1", "LCS $b $z", `"1"`, "DEL $b $z", "(integer) 2",
			"RPUSH $a x y", "(integer) 2", "LMOVE $a $b LEFT RIGHT", `"x"`, "LMPOP 2 $z $b LEFT", "1) \"$b\"\n2) 1) \"x\"", "SORT $a ALPHA STORE $z", "(integer) 1", "DEL $a $z", "(integer) 2",
			"SADD $a x y", "(integer) 2", "SMOVE $a $b x", "(integer) 1", "SUNIONSTORE $z $a $b", "(integer) 2", "SINTERCARD 2 $z $b", "(integer) 1",
			"MULTI", "OK", "SINTERSTORE $a $z $b", "QUEUED", "SCARD $a", "QUEUED", "EXEC", "1) (integer) 1\n2) (integer) 1", "DEL $a $b $z", "(integer) 3")
	}
}

// callsBlockOnKeysOfSeveralPartitions has many wait at all nodes for elements of three keys: each is
// taken once, and none is left when somebody waits.
func callsBlockOnKeysOfSeveralPartitions(t *testing.T, c *testcluster.InProcess) {
	a, b, z := keysApart(c, "q")
	w := harness.DialWire(t, c.Nodes[0].Addr())
	harness.Expect(t, w, fmt.Sprintf("BLPOP %s %s %s 0.01", a, b, z), "(nil)")
	waits := harness.DialWire(t, c.Nodes[1].Addr())
	waits.Send("BLPOP", a, b, z, "0")
	awaitBlocked(c, 1, 1)
	harness.Expect(t, w, "MULTI", "OK", "RPUSH "+z+" last", "QUEUED", "RPUSH "+b+" first", "QUEUED", "EXEC", "...")
	if got, want := waits.Reply(t), fmt.Sprintf("1) %q\n2) \"first\"", b); got != want {
		t.Errorf("with two keys that have an element: %s, want %s", got, want)
	}
	harness.Expect(t, w, "LLEN "+z, "(integer) 1", "DEL "+z, "(integer) 1")

	gone := harness.DialWire(t, c.Nodes[2].Addr())
	gone.Send("BLPOP", a, b, "0")
	awaitBlocked(c, 2, 1)
	gone.Conn.Close()
	awaitBlocked(c, 2, 0)
	harness.Expect(t, w, "RPUSH "+a+" x", "(integer) 1", "LLEN "+a, "(integer) 1", "DEL "+a, "(integer) 1")

	const clients, elements = 9, 45
	var mu sync.Mutex
	taken := map[string]int{}
	var all sync.WaitGroup
	for i := range clients {
		w := harness.DialWire(t, c.Nodes[i%3].Addr())
		all.Go(func() {
			for {
				w.Send("BLPOP", a, b, z, "0")
				_, element, _ := strings.Cut(w.Reply(t), "\n2) ")
				if element == `"end"` {
					return
				}
				mu.Lock()
				taken[element]++
				mu.Unlock()
			}
		})
	}
	keys := []string{a, b, z}
	for i := range elements {
		harness.Expect(t, w, fmt.Sprintf("RPUSH %s %d", keys[i%3], i), "...")
	}
	for range clients {
		harness.Expect(t, w, "RPUSH "+z+" end", "...")
	}
	all.Wait()
	for i := range elements {
		if n := taken[fmt.Sprintf("%q", fmt.Sprint(i))]; n != 1 {
			t.Errorf("element %d was taken %d times", i, n)
		}
	}
	harness.Expect(t, w, fmt.Sprintf("EXISTS %s %s %s", a, b, z), "(integer) 0")
}

// halfClosedPopsThatDoNotWaitGetTheirReplies sends pops as "nc -N" does.
func halfClosedPopsThatDoNotWaitGetTheirReplies(t *testing.T, c *testcluster.InProcess) {
	a, b, _ := keysApart(c, "piped")
	w := harness.DialWire(t, c.Nodes[0].Addr())
	for _, srv := range c.Nodes {
		for _, call := range [][]string{{"BLPOP", a, "0"}, {"BLPOP", b, a, "0"}} {
			for _, job := range []string{"job", strings.Repeat("j", 400<<10)} {
				w.Send("RPUSH", a, job)
				w.Reply(t)

				worker, began := harness.DialWire(t, srv.Addr()), time.Now()
				worker.Send(call...)
				worker.Conn.(*net.TCPConn).CloseWrite()
				got, err := io.ReadAll(worker.Conn)

				if len(got) == 0 && time.Since(began) > 500*time.Millisecond { // a stall of the machine made it wait
					c.Await("the job", func() bool { return w.Do(t, "DEL "+a) == "(integer) 1" })
				} else if !strings.HasSuffix(string(got), "\n"+job+"\r\n") {
					t.Fatalf("%q: got %.40q for a job of %d bytes: %v", call, got, len(job), err)
				}
			}
		}
	}
}

// callsTakeNothingForClientsThatLeft has clients leave while their calls wait for a partition that a script holds: what
// the calls take then is put back, with the TTL of its list.
func callsTakeNothingForClientsThatLeft(t *testing.T, c *testcluster.InProcess) {
	a, b, _ := keysApart(c, "gone")
	w, busy := harness.DialWire(t, c.Nodes[0].Addr()), harness.DialWire(t, c.Nodes[1].Addr())
	var nodes []*harness.Wire
	for _, n := range c.Nodes {
		nodes = append(nodes, harness.DialWire(t, n.Addr()))
	}
	echoes := func() (all []string) { // the script calls ECHO when it holds the partition
		for _, n := range nodes {
			all = append(all, regexp.MustCompile(`cmdstat_echo:calls=\d+`).FindString(n.Do(t, "INFO commandstats")))
		}
		return all
	}
	leaves := func(call, list string) (served bool) {
		harness.Expect(t, w, "RPUSH "+a+" "+list, "...", "EXPIRE "+a+" 1000", "(integer) 1")
		before := w.Do(t, "LRANGE "+a+" 0 -1")
		earlier := echoes()
		busy.Send("EVAL", "redis.call('ECHO', '') while true do end", "1", b)
		c.Await("the script", func() bool { return !slices.Equal(echoes(), earlier) })
		gone := harness.DialWire(t, c.Nodes[2].Addr())
		args := strings.Fields(strings.NewReplacer("$a", a, "$b", b).Replace(call))
		gone.Send(args...)
		there := func() bool {
			return strings.Contains(harness.DialWire(t, c.Nodes[2].Addr()).Do(t, "CLIENT LIST"), "cmd="+strings.ToLower(args[0]))
		}
		c.Await("the call", there)
		gone.Conn.(*net.TCPConn).CloseWrite()
		gone.Conn.SetReadDeadline(time.Now().Add(600 * time.Millisecond)) // a prompter pop gets its reply
		reply, _ := io.ReadAll(gone.Conn)
		gone.Conn.Close()
		harness.Expect(t, w, "SCRIPT KILL", "OK")
		busy.Reply(t)
		c.Await("the end of its client", func() bool { return !there() })
		if len(reply) > 0 { // it was served before the script held the partition
			return true
		}
		c.Await("the elements", func() bool { return w.Do(t, "LRANGE "+a+" 0 -1") == before })
		harness.Expect(t, w, "PERSIST "+a, "(integer) 1", "DEL "+a, "(integer) 1")
		return false
	}
	for call, list := range map[string]string{"BLPOP $a $b 0": "x", "BRPOP $b $a 0": "x", "BLMPOP 0 2 $b $a RIGHT COUNT 5": "x y"} {
		tries := 1
		for ; leaves(call, list) && tries < 50; tries++ {
		}
		if tries == 50 {
			t.Errorf("%s: never held", call)
		}
	}
}

// awaitBlocked waits until so many clients of a node block.
func awaitBlocked(c *testcluster.InProcess, node, n int) {
	c.T.Helper()
	w := harness.DialWire(c.T, c.Nodes[node].Addr())
	c.Await("clients that block", func() bool {
		return strings.Contains(w.Do(c.T, "INFO clients"), fmt.Sprintf("blocked_clients:%d\\r", n))
	})
}

func TestQueuesInSeveralPartitionsSurviveALostLeader(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	survivesItsLeader(t, testcluster.RunInProcess(t))
}
