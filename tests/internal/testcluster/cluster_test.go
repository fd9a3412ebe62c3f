package testcluster

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
)

func TestMain(m *testing.M) {
	code := m.Run()
	peer.Clean()
	os.Exit(code)
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func expect(t *testing.T, n *Node, command, want string) {
	t.Helper()
	if got, err := n.Do(strings.Fields(command)...); err != nil || fmt.Sprint(got) != want {
		t.Fatalf("%s = %v, %v; want %s", command, got, err, want)
	}
}

func TestDataSurvivesRestartUntilWipe(t *testing.T) {
	n := Run(t, Options{Nodes: 1, Mode: Standalone, Config: "appendonly yes\n"}).Node(0)
	expect(t, n, "INCR k", "1")
	noError(t, n.Restart())
	expect(t, n, "INCR k", "2")
	n.Kill()
	noError(t, n.Wipe())
	noError(t, n.Restart())
	expect(t, n, "INCR k", "1")
}

func TestStartReportsWhyANodeExited(t *testing.T) {
	err := Prepare(t, Options{Nodes: 1, Args: []string{"--maxmemory", "plenty"}}).Start()
	if err == nil || !strings.Contains(err.Error(), "has exited") || !strings.Contains(err.Error(), "maxmemory") {
		t.Errorf("Start returned %v", err)
	}
}

func TestConfigOverridesWriteTimeout(t *testing.T) {
	suite.Long(t)
	n := Run(t, Options{Nodes: 1, Config: "replicas 1\ncluster-write-timeout 7\n"}).Node(0)
	expect(t, n, "CONFIG GET cluster-write-timeout", "[cluster-write-timeout 7]")
}

func TestMoveLeadersStartsANewTerm(t *testing.T) {
	suite.Long(t)
	for _, partitions := range []string{"1", "16"} {
		t.Run(partitions, func(t *testing.T) {
			t.Parallel()
			c := Run(t, Options{Nodes: 3, Args: []string{"--partitions", partitions}})
			noError(t, c.AwaitSettled(Timeout))
			leader, err := c.Leader("k")
			noError(t, err)
			expect(t, leader, "INCR k", "1")
			before, err := leader.Partitions()
			noError(t, err)
			noError(t, c.MoveLeaders(leader))
			after, err := leader.Partitions()
			noError(t, err)
			for i, p := range before {
				if string(p.Leader) == leader.ID && after[i].Term <= p.Term {
					t.Errorf("partition %d is still in term %d", i, p.Term)
				}
			}
			expect(t, leader, "INCR k", "2")
		})
	}
}
