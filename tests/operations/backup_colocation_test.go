package operations

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func TestRestoreIntoClusterWithOtherColocationRules(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	start := func(prefix string) *testcluster.Node {
		return testcluster.Run(t, options(1, "--replicas", "1", "--partitions", "16", "--colocate", prefix)).Node(0)
	}
	from, to := start("a:"), start("b:")
	_, err := from.Do("MSET", "a:1", "v", "b:1", "v", "c:1", "v")
	noError(t, err)
	for _, flags := range [][]string{nil, {"--per-partition"}} {
		path := filepath.Join(t.TempDir(), "b.tar")
		if exit, out := tool(t, append([]string{"backup", path, "--addr", from.Addr()}, flags...)...); exit != 0 {
			t.Fatalf("cached backup %s: %s", flags, out)
		}
		if exit, out := tool(t, "restore", path, "--addr", to.Addr()); exit != 0 || !strings.Contains(out, `"a:"`) {
			t.Fatalf("cached restore failed, or did not report the missing rule: %s", out)
		}
		if n, err := to.Client(t).Int("DEL", "a:1", "b:1", "c:1"); n != 3 {
			t.Errorf("%d keys were restored: %v", n, err)
		}
	}
}
