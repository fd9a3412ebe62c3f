package operations

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func TestOnlyNewClustersGetPartitionsAuto(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	for want, flags := range map[string][]string{"auto": nil, "16": {"--partitions", "16"}} {
		o := testcluster.Options{Nodes: 1, DefaultPartitions: true, Args: []string{"--maxmemory", "128mb"}}
		c := testcluster.Prepare(t, o)
		first := c.Node(0)
		noError(t, first.Start(flags...))
		noError(t, first.AwaitReady(time.Minute))
		noError(t, first.Stop(time.Minute))
		noError(t, first.Start())
		_, err := c.Add()
		noError(t, err)

		for _, n := range c.Nodes() {
			noError(t, n.AwaitReady(time.Minute))
			if got := configGet(t, n, "partitions"); got != "[partitions "+want+"]" || n.Logged("ignoring the partitions setting") {
				t.Errorf("%s has %s, want %s and no warning", n.ID, got, want)
			}
		}
	}
}

func TestJoiningOnLoopbackNeedsAPasswordThatIsSetAtRunTime(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	for _, command := range []string{"CONFIG SET requirepass secret", "ACL SETUSER default >secret"} {
		c := testcluster.Run(t, testcluster.Options{Nodes: 3, DefaultPartitions: true, Args: []string{"--maxmemory", "128mb"}})
		must(t, c.Node(0).Client(t), strings.Fields(command)...)
		c.SetPassword("secret")
		noError(t, c.Await("the bus is closed", time.Minute, func(n *testcluster.Node) error {
			if !n.Logged("bus connections now require authentication") {
				return errors.New("it is open")
			}
			return nil
		}))

		noError(t, c.Node(1).Restart()) // its own configuration has no password
		_, err := c.Add("--requirepass", "secret")
		noError(t, err)
		noError(t, c.AwaitHealthy(testcluster.Timeout))

		stranger, err := c.Add()
		noError(t, err)
		for end := time.Now().Add(time.Minute); !stranger.Logged("cannot join the cluster yet", "same password"); time.Sleep(20 * time.Millisecond) {
			if time.Now().After(end) {
				t.Fatalf("after %s, a node without the password was not refused", command)
			}
		}
		c.Close()
	}
}
