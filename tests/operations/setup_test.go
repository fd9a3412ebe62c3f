// Package operations tests operator procedures on real processes: rolling restarts, upgrades,
// power loss, permanent node loss and drains. docs/operate/deployment.md describes the procedures.
package operations

import (
	"errors"
	"os"
	"os/exec"
	"testing"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func TestMain(m *testing.M) {
	suite.Waiting()
	code := m.Run()
	peer.Clean()
	os.Exit(code)
}

// options returns this package's usual cluster options. The flags in args override them.
func options(nodes int, args ...string) testcluster.Options {
	return testcluster.Options{Nodes: nodes, Args: append([]string{"--maxmemory", "128mb", "--partitions", "16",
		"--maxmemory-policy", "noeviction", "--log-format", "json"}, args...)}
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func mustStatus(t *testing.T, n *testcluster.Node) *cluster.Status {
	t.Helper()
	s, err := n.Status()
	noError(t, err)
	return s
}

// tool runs a subcommand of cached and returns its exit status and output.
func tool(t *testing.T, args ...string) (exit int, out string) {
	t.Helper()
	cmd := suite.EndWithParent(exec.CommandContext(t.Context(), peer.Binary(t), args...))
	cmd.Env = peer.Env()
	text, err := cmd.CombinedOutput()
	if _, exited := errors.AsType[*exec.ExitError](err); !exited {
		noError(t, err)
	}
	return cmd.ProcessState.ExitCode(), string(text)
}
