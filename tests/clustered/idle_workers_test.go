package clustered

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// blockingCommands wait for the keys $a, $b and $z. $s is the timeout in seconds, and $m in milliseconds.
var blockingCommands = []struct{ line, push string }{
	{"BLPOP $a $b $z $s", "RPUSH $a job"},
	{"BRPOP $a $b $z $s", "RPUSH $z job"},
	{"BLMPOP $s 3 $a $b $z LEFT", "RPUSH $b job"},
	{"BLMOVE $a $b LEFT RIGHT $s", "RPUSH $a job"},
	{"BRPOPLPUSH $b $z $s", "RPUSH $b job"},
	{"BZPOPMIN $a $b $z $s", "ZADD $b 1 job"},
	{"BZPOPMAX $a $b $z $s", "ZADD $z 1 job"},
	{"BZMPOP $s 3 $a $b $z MIN", "ZADD $a 1 job"},
	{"XREAD BLOCK $m STREAMS $a $b $z $ 0 +", "XADD $a * job 1"},
	{"XREAD BLOCK $m STREAMS $a $b $z $ $ +", "XADD $z * job 1"},
	{"XREADGROUP GROUP g c BLOCK $m STREAMS $a $b $z > > >", "XADD $b * job 1"},
	{"XREADGROUP GROUP g c BLOCK $m CLAIM 600000 STREAMS $a $b $z > > >", "XADD $z * job 1"},
}

// workerKeys substitutes three keys and a timeout in commands.
type workerKeys struct{ a, b, z string }

func (k workerKeys) fill(line string, timeoutMs int) string {
	return strings.NewReplacer("$a", k.a, "$b", k.b, "$z", k.z, "$s", fmt.Sprint(float64(timeoutMs)/1000), "$m", fmt.Sprint(timeoutMs)).Replace(line)
}

// reset deletes the keys, or makes them empty streams if the command needs a group.
func (k workerKeys) reset(t *testing.T, w *harness.Wire, line string) {
	harness.Expect(t, w, k.fill("DEL $a $b $z", 0), "...")
	for _, key := range []string{k.a, k.b, k.z} {
		if strings.HasPrefix(line, "XREADGROUP") {
			harness.Expect(t, w, "XGROUP CREATE "+key+" g $ MKSTREAM", "OK")
		}
	}
}

func TestIdleWorkers(t *testing.T) {
	t.Parallel()
	testcluster.RunVirtual(t, idleWorkers)
}

func idleWorkers(t *testing.T, c *testcluster.InProcess) {
	c.Start(3)
	var apart workerKeys
	apart.a, apart.b, apart.z = keysApart(c, "idle")
	together := workerKeys{"{idle}a", "{idle}b", "{idle}z"}
	c.Run("PollsOfSeveralPartitionsWriteNothing", func(t *testing.T, c *testcluster.InProcess) { pollsWriteNothing(t, c, apart) })
	c.Run("PollsOfOnePartitionWriteNothing", func(t *testing.T, c *testcluster.InProcess) { pollsWriteNothing(t, c, together) })
	c.Run("PollsOfSeveralPartitionsRefreshTheConsumer", func(t *testing.T, c *testcluster.InProcess) { pollsRefreshTheConsumer(t, c, apart) })
	c.Run("PollsOfOnePartitionRefreshTheConsumer", func(t *testing.T, c *testcluster.InProcess) { pollsRefreshTheConsumer(t, c, together) })
	c.Run("RenameKeepsActiveTimes", func(t *testing.T, c *testcluster.InProcess) { renameKeepsActiveTimes(t, c, apart) })
	c.Run("PollsSeeEarlierWrites", func(t *testing.T, c *testcluster.InProcess) { pollsSeeEarlierWrites(t, c, apart) })
	c.Run("PushWakesTheEarliestWorker", func(t *testing.T, c *testcluster.InProcess) { pushWakesTheEarliestWorker(t, c, apart) })
}

// logEntries returns the number of entries that the partitions' leaders have applied.
func logEntries(c *testcluster.InProcess) (n uint64) {
	for p := range c.Nodes[0].Node().Topology().Partitions {
		var applied uint64
		for _, srv := range c.Nodes {
			applied = max(applied, srv.Node().Applied(p))
		}
		n += applied
	}
	return n
}

// blockingTransactions returns the number of transactions that blocking commands have started.
func blockingTransactions(c *testcluster.InProcess) int {
	return sumInfo(c, "cluster", "cached_cluster_blocking_transactions_total")
}

// sumInfo returns the sum of an INFO field over all nodes.
func sumInfo(c *testcluster.InProcess, section, field string) (total int) {
	for _, srv := range c.Nodes {
		w := harness.DialWire(c.T, srv.Addr())
		_, rest, _ := strings.Cut(w.Do(c.T, "INFO "+section), field+":")
		w.Conn.Close()
		var n int
		if _, err := fmt.Sscan(rest, &n); err != nil {
			c.T.Fatal(err)
		}
		total += n
	}
	return total
}

// blockWorker sends a command without a timeout to node 1, and returns once the command is sure to see later writes.
//
// blocked_clients does not prove that for keys of one slot, because it includes a command on its way to the
// leader. An XADD could overtake an XREAD, whose "$" would then exclude the new entry.
func blockWorker(t *testing.T, c *testcluster.InProcess, k workerKeys, line string) *harness.Wire {
	oneSlot := protocol.Slot([]byte(k.a)) == protocol.Slot([]byte(k.b))
	waitedKeys := func() int { return sumInfo(c, "clients", "total_blocking_keys") }
	if oneSlot {
		c.Await("the end of earlier waits", func() bool { return waitedKeys() == 0 })
	}
	worker := harness.DialWire(t, c.Nodes[1].Addr())
	worker.Send(strings.Fields(k.fill(line, 0))...)
	awaitBlocked(c, 1, 1)
	if oneSlot {
		c.Await(line+" to block at the leader", func() bool { return waitedKeys() > 0 })
	}
	return worker
}

func pollsWriteNothing(t *testing.T, c *testcluster.InProcess, k workerKeys) {
	const polls = 50
	w := harness.DialWire(t, c.Nodes[0].Addr())
	for _, cmd := range blockingCommands {
		k.reset(t, w, cmd.line)
		poll := k.fill(cmd.line, 1)
		harness.Expect(t, w, poll, "(nil)") // creates the consumer
		entries, transactions := logEntries(c), blockingTransactions(c)
		for range polls {
			harness.Expect(t, w, poll, "(nil)")
		}
		// The count of entries includes the end of reset's transactions.
		if e, x := logEntries(c)-entries, blockingTransactions(c)-transactions; e >= polls || x > 0 {
			t.Errorf("%d calls of %s caused %d log entries and %d transactions", polls, poll, e, x)
		}
		worker := blockWorker(t, c, k, cmd.line)
		harness.Expect(t, w, k.fill(cmd.push, 0), "...")
		if reply := worker.BlockedReply(t, k.fill(cmd.line, 0)); !strings.Contains(reply, `"job"`) {
			t.Errorf("%s replied %s after %s", cmd.line, reply, cmd.push)
		}
	}
}

// consumerField returns a number that XINFO CONSUMERS reports for the only consumer of group g.
func consumerField(t *testing.T, w *harness.Wire, key, field string) int {
	reply := w.Do(t, "XINFO CONSUMERS "+key+" g")
	match := regexp.MustCompile(`"` + field + `"\s+\d+\) \(integer\) (-?\d+)`).FindStringSubmatch(reply)
	if match == nil {
		t.Fatalf("XINFO CONSUMERS has no %s: %s", field, reply)
	}
	n, _ := strconv.Atoi(match[1])
	return n
}

func pollsRefreshTheConsumer(t *testing.T, c *testcluster.InProcess, k workerKeys) {
	const pause = 5 * time.Second
	poll := k.fill("XREADGROUP GROUP g c BLOCK $m STREAMS $a $b $z > > >", 1)
	for i, srv := range c.Nodes {
		w := harness.DialWire(t, srv.Addr())
		k.reset(t, w, poll)
		harness.Expect(t, w, poll, "(nil)") // creates the consumer
		transactions := blockingTransactions(c)
		time.Sleep(pause)
		if idle := consumerField(t, w, k.a, "idle"); idle < 4000 {
			t.Errorf("node %d: the consumer is idle for %d ms after a pause of %v", i, idle, pause)
		}
		harness.Expect(t, w, poll, "(nil)")
		for _, key := range []string{k.a, k.b, k.z} {
			if idle, inactive := consumerField(t, w, key, "idle"), consumerField(t, w, key, "inactive"); idle >= 1000 || inactive != -1 {
				t.Errorf("node %d: after a poll of %s, idle is %d and inactive is %d", i, key, idle, inactive)
			}
		}
		if n := blockingTransactions(c) - transactions; n > 0 {
			t.Errorf("node %d: the refresh caused %d transactions", i, n)
		}
	}
}

func renameKeepsActiveTimes(t *testing.T, c *testcluster.InProcess, k workerKeys) {
	w := harness.DialWire(t, c.Nodes[0].Addr())
	k.reset(t, w, "XREADGROUP")
	harness.Expect(t, w, k.fill("XGROUP CREATECONSUMER $a g c", 0), "(integer) 1")
	harness.Expect(t, w, k.fill("RENAME $a $z", 0), "OK")
	for i, srv := range c.Nodes {
		local := harness.DialWire(t, srv.Addr())
		harness.Expect(t, local, "CLIENT CONSISTENCY LOCAL", "OK")
		local.AwaitReply(t, "XINFO GROUPS "+k.z, w.Do(t, "XINFO GROUPS "+k.z))
		if inactive := consumerField(t, local, k.z, "inactive"); inactive != -1 {
			t.Errorf("node %d: inactive is %d for a consumer that has never read an entry", i, inactive)
		}
	}
}

// pollsSeeEarlierWrites uses the shortest timeout, which ends before a signal could arrive.
func pollsSeeEarlierWrites(t *testing.T, c *testcluster.InProcess, k workerKeys) {
	writer, worker := harness.DialWire(t, c.Nodes[0].Addr()), harness.DialWire(t, c.Nodes[2].Addr())
	for _, cmd := range blockingCommands {
		poll := strings.Replace(k.fill(cmd.line, 1), "$ ", "0 ", 1)
		k.reset(t, writer, cmd.line)
		harness.Expect(t, worker, poll, "(nil)")
		harness.Expect(t, writer, k.fill(cmd.push, 0), "...")
		if reply := worker.Do(t, poll); !strings.Contains(reply, `"job"`) {
			t.Errorf("%s replied %s after %s", poll, reply, cmd.push)
		}
		k.reset(t, writer, cmd.line)
		harness.Expect(t, worker, poll, "(nil)")
		harness.Expect(t, writer, "SET "+strings.Fields(k.fill(cmd.push, 0))[1]+" string", "OK")
		if reply := worker.Do(t, poll); !strings.Contains(reply, "WRONGTYPE") {
			t.Errorf("%s replied %s for a string", poll, reply)
		}
	}
	harness.Expect(t, writer, k.fill("DEL $a $b $z", 0), "...")
	worker.Send(strings.Fields(k.fill("XREADGROUP GROUP g c BLOCK 0 STREAMS $a $b > >", 0))...)
	if reply := worker.BlockedReply(t, "XREADGROUP without a group"); !strings.Contains(reply, "NOGROUP") {
		t.Errorf("XREADGROUP replied %s without a group", reply)
	}
}

// pushWakesTheEarliestWorker needs one round without a stall, because a node stops yielding to a slow one.
// Every round must deliver each job once.
func pushWakesTheEarliestWorker(t *testing.T, c *testcluster.InProcess, k workerKeys) {
	nodes := []int{2, 2, 0, 1, 0, 2, 1, 1}
	w := harness.DialWire(t, c.Nodes[0].Addr())
	k.reset(t, w, "")
	c.Await("a round in order of arrival, with one transaction per job", func() bool {
		var workers []*harness.Wire
		var blocked [3]int
		for i, node := range nodes {
			workers = append(workers, harness.DialWire(t, c.Nodes[node].Addr()))
			workers[i].Send("BLPOP", k.a, k.b, k.z, "0")
			blocked[node]++
			awaitBlocked(c, node, blocked[node])
		}
		before := blockingTransactions(c)
		var jobs, taken []string
		for i := range nodes {
			jobs = append(jobs, fmt.Sprintf(`"%d"`, i))
			harness.Expect(t, w, fmt.Sprint("RPUSH ", k.z, " ", i), "(integer) 1")
			w.AwaitReply(t, "LLEN "+k.z, "(integer) 0")
		}
		for _, worker := range workers {
			_, job, _ := strings.Cut(worker.BlockedReply(t, "BLPOP"), "\n2) ")
			taken = append(taken, job)
			worker.Conn.Close()
		}
		transactions := blockingTransactions(c) - before
		t.Logf("the workers took %v in %d transactions", taken, transactions)
		if !slices.Equal(slices.Sorted(slices.Values(taken)), jobs) {
			t.Fatal("not every job was delivered once")
		}
		return slices.Equal(taken, jobs) && transactions == len(jobs)
	})
}
