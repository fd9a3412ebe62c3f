package operations

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func TestOperationsWithStandalonePortMode(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	c := testcluster.Run(t, options(3, "--port-mode", "standalone"))
	noError(t, c.AwaitHealthy(testcluster.Timeout))
	n := c.Node(1)
	run := func(want string, args ...string) {
		t.Helper()
		if exit, out := tool(t, append(args, "--addr", n.Addr())...); exit != 0 || !strings.Contains(out, want) {
			t.Errorf("cached %v: exit status %d, want %q in: %s", args, exit, want, out)
		}
	}
	do := func(n *testcluster.Node, args ...string) string {
		t.Helper()
		reply, err := n.Do(args...)
		noError(t, err)
		return fmt.Sprint(reply)
	}
	run("3 of 3 voters reachable", "status")
	// The doctor's exit status depends on the machine.
	if _, out := tool(t, "doctor", "--addr", n.Addr()); !strings.Contains(out, "lost if all nodes crash") {
		t.Errorf("the doctor does not describe the durability of a cluster: %s", out)
	}

	backup := filepath.Join(t.TempDir(), "backup")
	do(n, "MSET", "a", "1", "b", "2", "c", "3")
	run("3 keys", "backup", backup)
	do(n, "FLUSHALL")
	run("3 keys", "restore", backup)
	if got := do(n, "MGET", "a", "b", "c"); got != "[1 2 3]" {
		t.Errorf("restored %s", got)
	}

	restarted := c.Node(2)
	before := do(restarted, "CLIENT", "ID")
	restarted.Kill()
	if list := do(n, "CLIENT", "LIST"); !strings.Contains(list, "laddr="+n.Addr()) {
		t.Errorf("CLIENT LIST while a node is down: %s", list)
	}
	noError(t, restarted.Start())
	noError(t, restarted.AwaitReady(testcluster.Timeout))
	if after := do(restarted, "CLIENT", "ID"); len(after) != len(before) || after[0] == before[0] {
		t.Errorf("client IDs %s and %s should have different node numbers", before, after)
	}
}
