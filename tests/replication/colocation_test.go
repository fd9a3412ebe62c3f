package replication

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func colocate(c *testcluster.InProcess, prefix string) {
	c.T.Helper()
	c.Await("the move", func() bool {
		_, err := c.Nodes[0].Node().Colocate(c.T.Context(), prefix)
		return err == nil
	})
}

func TestBackupsAndFeedsCannotCrossAMove(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	c := lone(t, "--colocate", "a:")
	colocate(c, "b:")
	expect := func(command, want string) {
		if got := fmt.Sprint(dialAddr(t, c.Nodes[0].Addr()).Do(strings.Fields(command)...)); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", command, got, want)
		}
	}
	expect("BACKUP SHARED", `"colocated":["a:","b:"],"rules":2`)
	expect("FEED PARTITIONS", " 2 a: b:]")
	colocate(c, "!*")
	expect("FEED PARTITIONS", " 3 ]")
	for command, accepted := range map[string]string{"BACKUP BEGIN ": "copy", "FEED SYNC ": "FULLRESYNC"} {
		for args, want := range map[string]string{
			"1": "Add RULES", "1 16": "Add RULES", "1 16 RULES 1": "have changed", "1 16 RULES x": "syntax", "1 16 RULES 3": accepted,
		} {
			expect(command+args, want)
		}
	}
}

func TestMirrorSendsChangesFromBeforeAMove(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	t.Run("added", func(t *testing.T) { mirrorAcrossMove(t, "other:", "session:") })
	t.Run("withdrawn", func(t *testing.T) { mirrorAcrossMove(t, "session:", "!session:") })
}

func mirrorAcrossMove(t *testing.T, rules, change string) {
	l := connectClusters(t, lone(t, "--maxmemory", "128mb", "--colocate", rules), lone(t))
	harness.Expect(t, l.home, fmt.Sprintf("MIRROR ADD m %s PREFIX {session:", l.way.Addr()), "OK")
	for i := range 60 {
		harness.Expect(t, l.home, fmt.Sprintf("SET {session:%d} old", i), "OK")
	}
	harness.Expect(t, l.home, "SET {session:1}lost old", "OK")
	l.settle(t)
	l.way.lead("")
	for i := range 20 {
		harness.Expect(t, l.home, fmt.Sprintf("SET {session:%d} new", i), "OK", fmt.Sprintf("DEL {session:%d}", 20+i), "(integer) 1")
	}
	const exhaustTombstones = "for i = 1, 10000 do redis.call('SET', KEYS[1] .. i, 1) redis.call('DEL', KEYS[1] .. i) end return 1"
	harness.Must(t, dialAddr(t, l.from.Nodes[0].Addr()), "EVAL", exhaustTombstones, "1", "{session:1}")
	harness.Expect(t, l.home, "DEL {session:1}lost", "(integer) 1")
	colocate(l.from, change)
	colocate(l.to, "session:1")
	l.way.lead(l.to.Nodes[0].Addr())
	for i := range 20 {
		l.away.AwaitReply(t, fmt.Sprintf("GET {session:%d}", i), `"new"`)
	}
	l.away.AwaitReply(t, "DBSIZE", "(integer) 40")
}

func TestMirrorSendsQueuedChangesAcrossMoves(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	l := connectClusters(t, testcluster.RunInProcess(t, "--cluster-write-timeout", "60"), lone(t))
	harness.Expect(t, l.home, fmt.Sprintf("MIRROR ADD m %s PREFIX session:", l.way.Addr()), "OK")
	for round := range 4 {
		for i := range 30 {
			harness.Expect(t, l.home, fmt.Sprintf("SET session:%d:%d v", round, i), "OK")
		}
		colocate(l.from, fmt.Sprint("session:", round))
		if round%2 == 1 {
			colocate(l.from, "!session:")
		}
		l.away.AwaitReply(t, "DBSIZE", fmt.Sprint("(integer) ", 30*(round+1)))
	}
	l.settle(t)
	harness.Expect(t, l.away, "DBSIZE", "(integer) 120")
}
