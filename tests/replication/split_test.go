package replication

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/backup"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func split(c *testcluster.InProcess) {
	c.T.Helper()
	node := c.Nodes[0].Node()
	c.Await("the split", func() bool { return node.Split(c.T.Context(), layout.Durable) == nil || !node.Meta().CanSplit() })
	c.Await("16 leaders", func() bool { return c.PartitionsLed(0) == 16 })
}

func TestBackupsAndFeedsCannotCrossASplit(t *testing.T) {
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	c := lone(t, "--partitions", "auto", "--rdbcompression", "no")
	node, client := c.Nodes[0].Node(), dialAddr(t, c.Nodes[0].Addr())
	postpones := func(what string, end func()) {
		t.Helper()
		if node.Split(t.Context(), layout.Durable) == nil {
			t.Fatalf("the cluster split during %s", what)
		}
		end()
		c.Await("the end of "+what, func() bool { return node.CheckSplit(t.Context(), layout.Durable) == nil })
	}
	c.Await("a split is possible", func() bool { return node.CheckSplit(t.Context(), layout.Durable) == nil })
	feed := openFeed(t, client, 0)
	postpones("a feed", func() { feed.conn.Close() })

	harness.Must(t, client, "SET", "large", strings.Repeat("x", 8*backup.PieceSize)) // keeps the snapshot open
	var mark backup.Mark
	if err := json.Unmarshal([]byte(harness.Must(t, client, "BACKUP", "BEGIN", "0").(string)), &mark); err != nil {
		t.Fatal(err)
	}
	postpones("a backup", func() { harness.Must(t, client, "BACKUP", "END", mark.Node, fmt.Sprint(mark.Copy)) })

	split(c)
	for command, accepted := range map[string]string{"BACKUP BEGIN ": "copy", "FEED SYNC ": "FULLRESYNC"} {
		for args, want := range map[string]string{
			"0": "has been split", "0 1": "count is now 16", "0 0": "syntax", "0 16 1": "syntax", "0 16": accepted, "1": accepted,
		} {
			got := fmt.Sprint(dialAddr(t, c.Nodes[0].Addr()).Do(strings.Fields(command + args)...))
			if !strings.Contains(got, want) {
				t.Errorf("%s%s: got %s, want %s", command, args, got, want)
			}
		}
	}
}

func TestMirrorResumesAfterBothClustersSplit(t *testing.T) {
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	l := connectClusters(t, lone(t, "--partitions", "auto"), lone(t, "--partitions", "auto"))
	harness.Expect(t, l.home, fmt.Sprintf("MIRROR ADD m %s PREFIX session:", l.way.Addr()), "OK")
	for i := range 60 {
		harness.Expect(t, l.home, fmt.Sprintf("SET session:%d old", i), "OK")
	}
	l.settle(t)
	l.way.lead("")
	for i := range 20 {
		harness.Expect(t, l.home, fmt.Sprintf("SET session:%d new", i), "OK", fmt.Sprint("DEL session:", 20+i), "(integer) 1")
	}
	identity := func() string {
		return fmt.Sprint(harness.Must(t, dialAddr(t, l.to.Nodes[0].Addr()), "MIRROR", "HELLO").([]any)[:2])
	}
	before := identity()
	split(l.from)
	split(l.to)
	if after := identity(); after != before {
		t.Errorf("the target's identity changed from %s to %s, so all keys are sent again", before, after)
	}
	l.way.lead(l.to.Nodes[0].Addr())
	for i := range 20 {
		l.away.AwaitReply(t, fmt.Sprint("GET session:", i), `"new"`)
	}
	l.away.AwaitReply(t, "DBSIZE", "(integer) 40")
}

func TestDatabaseWithMirroredValuesStaysDurable(t *testing.T) {
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	source, target := lone(t, "--partitions", "auto"), lone(t, "--partitions", "auto")
	l := connectClusters(t, source, target)
	harness.Expect(t, l.home, fmt.Sprintf("MIRROR ADD m %s PREFIX session:", l.way.Addr()), "OK", "SELECT 1", "OK", "SET session:1 x", "OK")
	l.settle(t)
	for _, c := range []*testcluster.InProcess{source, target} {
		harness.Must(t, dialAddr(t, c.Nodes[0].Addr()), "PREFIX", "SETDB", "1", "POLICY", "allkeys-lru")
		if err := c.Nodes[0].Node().SetKind(t.Context(), layout.Cache, 1); !strings.Contains(fmt.Sprint(err), "mirrored values of database 1") {
			t.Errorf("got %v, want a refusal", err)
		}
	}
}
