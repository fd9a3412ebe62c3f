package clustered

import (
	"crypto/sha1"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

const incrScript = "return(redis.call('INCR',KEYS[1]))"

func hashOfScript(source string) string { return fmt.Sprintf("%x", sha1.Sum([]byte(source))) }

// pipelined sends commands that are separated by semicolons in one write, and returns their formatted replies.
func pipelined(t *testing.T, w *harness.Wire, commands string) (replies []string) {
	t.Helper()
	var calls [][]string
	for line := range strings.SplitSeq(strings.TrimSuffix(commands, ";"), ";") {
		calls = append(calls, strings.Fields(line))
	}
	for _, r := range w.Pipeline(t, calls) {
		replies = append(replies, protocol.Format(r))
	}
	return replies
}

func TestGatheredLeadersShareCommits(t *testing.T) {
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	c := &testcluster.InProcess{T: t, Options: server.Options{Heartbeat: 2 * time.Second}}
	c.Start(3, "--leaders-follow-traffic", "yes")
	w := harness.DialWire(t, c.Nodes[0].Addr())
	c.Await("pipelined scripts on different keys have gathered the leaders", func() bool {
		w.Each(t, 20, `EVAL "`+incrScript+`" 1 warm:%d`)
		return c.PartitionsLed(0) == 16 || c.PartitionsLed(1) == 16 || c.PartitionsLed(2) == 16
	})
	sharesCommits(t, c)
}

// sharesCommits tests a cluster in which one node leads all partitions.
func sharesCommits(_ *testing.T, c *testcluster.InProcess) {
	c.Run("RepliesAsOnOneNode", pipelinesReplyAsOnOneNode)
	c.Run("FewEntries", pipelinedScriptsShareEntries)
	c.Run("LeadingWrites", leadingWritesShareTheEntryOfAScript)
	c.Run("Pops", aPopSharesTheEntryOfTheWritesBeforeIt)
	c.Run("PopAndLeave", aBatchedPopIsDeliveredOrPutBack)
	c.Run("Refusal", aRefusedStepFailsAlone)
	c.Run("Quota", quotasApplyBetweenScripts)
	c.Run("BlockedClient", blockedClientsAreServedBetweenSteps)
}

func pipelinesReplyAsOnOneNode(t *testing.T, c *testcluster.InProcess) {
	alone := (&testcluster.InProcess{T: t}).Listen("")
	steps := []string{
		"EVAL " + incrScript + " 1 $a", "EVALSHA " + hashOfScript(incrScript) + " 1 $a", "EVALSHA " + hashOfScript(incrScript) + " 1 $b",
		"EVALSHA " + hashOfScript("unknown") + " 1 $a", "EVAL " + incrScript + " 2 $a",
		"EVAL return{redis.call('INCR',KEYS[1]),redis.call('INCR',KEYS[2])} 2 $a $b",
		"EVAL return{redis.call('INCR',KEYS[1]),redis.call('INCR',ARGV[1])} 1 $a $b",
		"EVAL redis.call('INCR',KEYS[1])redis.call('LPOP',KEYS[1]) 1 $a",
		"EVAL redis.call('SELECT',1)return(redis.call('INCR',KEYS[1])) 1 $a",
		"EVAL return(string.rep(redis.call('INCR',KEYS[1]),4000)) 1 $a",
		"MULTI;INCR $a;LPOP $a;GET $b;EXEC", "MULTI;EVAL " + incrScript + " 1 $a;INCR $b;EXEC",
		"MULTI;INCR $a;GET;EXEC", "MULTI;INCR $a;MULTI;DISCARD", "MULTI;EXEC", "EXEC",
		"WATCH $a;EVAL " + incrScript + " 1 $a;MULTI;INCR $b;EXEC",
		"RPUSH $a x", "BLPOP $a 0.001", "BRPOP $a $b 0.001", "BLMOVE $a $a LEFT RIGHT 0.001", "BZPOPMIN $a -1", "MULTI;BLPOP $a 0;EXEC",
		"GET $a", "INCR $a", "SET $a 7", "MGET $a $b", "DEL $a $b", "RENAME $a $b", "HGETALL $a", "PING", "NOSUCH $a",
	}
	for node, srv := range c.Nodes {
		rnd := rand.New(rand.NewPCG(1, uint64(node)))
		commands := steps[0] + ";"
		for range 150 {
			commands += steps[rnd.IntN(len(steps))] + ";"
			commands = strings.NewReplacer("$a", fmt.Sprint("mixed:", rnd.IntN(6)), "$b", fmt.Sprint("mixed:", rnd.IntN(6))).Replace(commands)
		}
		run := func(addr string) []string {
			w := harness.DialWire(t, addr)
			w.Do(t, fmt.Sprint("HELLO ", 2+node%2))
			defer w.Run(t, "FLUSHALL")
			return pipelined(t, w, commands)
		}
		got, want := run(srv.Addr()), run(alone.Addr())
		for i := range want {
			if got[i] != want[i] {
				t.Fatalf("node %d, command %d, %s: got %.200s, want %.200s", node, i, strings.Split(commands, ";")[i], got[i], want[i])
			}
		}
	}
}

// pipelinedScriptsShareEntries uses a new script for each node, so that the leader must ask for its source.
func pipelinedScriptsShareEntries(t *testing.T, c *testcluster.InProcess) {
	const rounds = 100
	for node, srv := range c.Nodes {
		w, source := harness.DialWire(t, srv.Addr()), fmt.Sprint("return(KEYS[1])and(redis.call('INCR',KEYS[1]))--", node)
		w.Run(t, "EVAL "+source+" 0;DEL shared:a shared:b")
		before := logEntries(c)
		replies := pipelined(t, w, strings.Repeat("EVALSHA "+hashOfScript(source)+" 1 shared:a;MULTI;INCR shared:b;EXEC;GET shared:a;", rounds))
		if got, want := replies[len(replies)-1], fmt.Sprintf(`"%d"`, rounds); got != want {
			t.Errorf("node %d: the last GET returned %s, want %s", node, got, want)
		}
		if n := logEntries(c) - before; n > rounds {
			t.Errorf("node %d: %d scripts and transactions logged %d entries", node, 2*rounds, n)
		}
	}
}

func leadingWritesShareTheEntryOfAScript(t *testing.T, c *testcluster.InProcess) {
	const rounds, script = 40, "EVAL " + incrScript + " 1 {lead}n"
	for node, srv := range c.Nodes {
		w := harness.DialWire(t, srv.Addr())
		w.Run(t, script)
		before := logEntries(c)
		for i := range rounds {
			got := pipelined(t, w, "SET {lead}n 5;INCR {lead}n;"+[]string{script, "MULTI;INCR {lead}n;EXEC"}[i%2])
			if got[1] != "(integer) 6" || !strings.Contains(got[len(got)-1], "(integer) 7") {
				t.Fatalf("node %d: %q", node, got)
			}
		}
		if n := logEntries(c) - before; n >= 2*rounds {
			t.Errorf("node %d: %d pipelines logged %d entries", node, rounds, n)
		}
	}
}

func aPopSharesTheEntryOfTheWritesBeforeIt(t *testing.T, c *testcluster.InProcess) {
	const rounds, script = 40, "EVAL " + incrScript + " 1 {pop}n"
	for node, srv := range c.Nodes {
		w := harness.DialWire(t, srv.Addr())
		w.Each(t, rounds, "RPUSH {pop}jobs job%d")
		before := logEntries(c)
		for i := range rounds {
			got := pipelined(t, w, []string{"INCR {pop}n", script}[i%2]+";BLPOP {pop}jobs 0;PING")
			if !strings.Contains(got[1], fmt.Sprintf(`"job%d"`, i)) || got[2] != "PONG" {
				t.Fatalf("node %d, round %d: %q", node, i, got)
			}
		}
		if n := logEntries(c) - before; n >= 2*rounds {
			t.Errorf("node %d: %d pipelines logged %d entries", node, rounds, n)
		}

		// A pop that blocks must not hold back the replies before it.
		if _, err := fmt.Fprint(w.Conn, "INCR {pop}n\r\nBLPOP {pop}jobs 0\r\n"); err != nil {
			t.Fatal(err)
		}
		w.BlockedReply(t, "INCR")
		harness.DialWire(t, srv.Addr()).Run(t, "RPUSH {pop}jobs late")
		if got := w.BlockedReply(t, "BLPOP"); !strings.Contains(got, "late") {
			t.Errorf("node %d: the blocked pop returned %s", node, got)
		}
	}
}

func aBatchedPopIsDeliveredOrPutBack(t *testing.T, c *testcluster.InProcess) {
	const script = "EVAL return(redis.call(ARGV[1],KEYS[1])) 1 {left}n INCR"
	admin := harness.DialWire(t, c.Nodes[0].Addr())
	for node, srv := range c.Nodes {
		w := harness.DialWire(t, srv.Addr())
		w.Run(t, script+";DEL {left}n {left}jobs;RPUSH {left}jobs payload")
		_, sendErr := fmt.Fprint(w.Conn, "INCR {left}n\r\nBLPOP {left}jobs 0\r\n")
		closeErr := w.Conn.(*net.TCPConn).CloseWrite()
		got, err := io.ReadAll(w.Conn)
		if !strings.HasPrefix(string(got), ":1\r\n") {
			t.Fatalf("node %d: got %q: %v, %v, %v", node, got, sendErr, closeErr, err)
		}
		c.Await("the job exists once", func() bool {
			return admin.Do(t, "LLEN {left}jobs") == fmt.Sprint("(integer) ", 1-strings.Count(string(got), "payload"))
		})
	}
}

func aRefusedStepFailsAlone(t *testing.T, c *testcluster.InProcess) {
	const large = "EVAL redis.call('SET',KEYS[1],string.rep('x',ARGV[1]))return(redis.call('DEL',KEYS[1])) 1 refused:large "
	const count = "EVAL " + incrScript + " 1 refused:n;"
	admin := harness.DialWire(t, c.Nodes[c.Leader("refused:n")].Addr())
	admin.Run(t, "CONFIG SET cluster-max-write 1mb")
	defer admin.Run(t, "CONFIG SET cluster-max-write 64mb")
	for node, srv := range c.Nodes {
		w := harness.DialWire(t, srv.Addr())
		w.Run(t, count+large+"1;DEL refused:n")
		got := pipelined(t, w, count+large+"1200000;"+count+"EXISTS refused:large")
		if !strings.Contains(got[1], "cluster-max-write") || got[0]+got[2]+got[3] != "(integer) 1(integer) 2(integer) 0" {
			t.Errorf("node %d: %q", node, got)
		}
		const endsLarge = "EVAL redis.call('SET',KEYS[1],1)redis.call('SET',KEYS[2],string.rep('x',12e5)) 2 "
		for _, keys := range []string{"{a}:last {a}:last2", "{a}:last {b}:last", "{b}:last {a}:last"} {
			if got := pipelined(t, w, endsLarge+keys+";EXISTS "+keys); !strings.Contains(got[0], "cluster-max-write") || got[1] != "(integer) 0" {
				t.Errorf("node %d, last write to %s: %q", node, keys, got)
			}
		}
		refusal := w.DoArgs(t, "MSETNX", "{a}:last", "1", "{b}:last", strings.Repeat("x", 1200000))
		if !strings.Contains(refusal, "cluster-max-write") || strings.Contains(refusal, "{tag}") {
			t.Errorf("node %d: MSETNX returned %s, want a refusal that does not suggest hash tags", node, refusal)
		}
	}
}

func quotasApplyBetweenScripts(t *testing.T, c *testcluster.InProcess) {
	const count = "EVAL " + incrScript + " 1 {q}n;"
	w := harness.DialWire(t, c.Nodes[c.Leader("q")].Addr())
	w.Run(t, count+"PREFIX SET limited: POLICY noeviction QUOTA 1mb")
	defer w.Run(t, "PREFIX DEL limited:")
	if got := pipelined(t, w, count+"SETRANGE limited:{q} 20000000 x;"+count); !strings.Contains(got[1], "OOM") {
		t.Errorf("a write far beyond its quota: %q", got)
	}
}

func blockedClientsAreServedBetweenSteps(t *testing.T, c *testcluster.InProcess) {
	leader := harness.DialWire(t, c.Nodes[c.Leader("between:jobs")].Addr())
	for node, srv := range c.Nodes {
		worker, w := harness.DialWire(t, srv.Addr()), harness.DialWire(t, srv.Addr())
		worker.Send("BLPOP", "between:jobs", "0")
		c.Await("the worker is blocked", func() bool { return strings.Contains(leader.Do(t, "INFO clients"), "total_blocking_keys:1") })
		got := pipelined(t, w, "MULTI;SET between:data x;RPUSH between:jobs job;EXEC;LPOP between:jobs;MULTI;DEL between:data;EXEC")
		if !slices.Contains(got, "(nil)") {
			t.Fatalf("node %d: a later step took the job of a blocked client: %q", node, got)
		}
		worker.BlockedReply(t, "BLPOP")
	}
}
