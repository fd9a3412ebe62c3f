package operations

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func TestJoinWithClientPortReportsBusPort(t *testing.T) {
	suite.Long(t)
	noError := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c := testcluster.Prepare(t, testcluster.Options{Nodes: 2})
	first, joiner := c.Node(0), c.Node(1)
	noError(first.Start())
	noError(first.AwaitReady(testcluster.Timeout))

	file := filepath.Join(t.TempDir(), "my nodes")
	noError(os.WriteFile(file, []byte(first.Addr()), 0o600))
	noError(joiner.Start("--join", "file:"+file, "--partitions", "16")) // a known count shortens the startup
	noError(joiner.AwaitStatus("the bus port in the status and the log", testcluster.Timeout, func(s *cluster.Status) bool {
		return len(s.Problems) > 0 && strings.Contains(s.Problems[0].Remedy, first.BusAddr()) && joiner.Logged("client port", first.BusAddr())
	}))

	noError(os.WriteFile(file, []byte(first.BusAddr()), 0o600))
	noError(joiner.AwaitStatus("membership", testcluster.Timeout, func(s *cluster.Status) bool {
		return len(s.Nodes) == 2 && s.State != "down"
	}))
}
