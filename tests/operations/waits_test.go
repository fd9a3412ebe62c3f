package operations

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func TestOperatorsSeeWhyARequestWaits(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	c := testcluster.Run(t, testcluster.Options{Nodes: 1, Mode: testcluster.Standalone})
	n := c.Node(0)
	if _, out := tool(t, "doctor", "--addr", n.Addr()); !strings.Contains(out, "no requests are waiting") {
		t.Errorf("doctor on an idle node:\n%s", out)
	}
	wantReply(t, n, "CLIENT PAUSE 600000 WRITE", "OK")
	writer, written := n.Client(t), make(chan error, 1)
	go func() {
		_, err := writer.Do("SET", "k", "v")
		written <- err
	}()
	noError(t, c.Await("the paused client", testcluster.Timeout, func(n *testcluster.Node) error {
		if list, _ := n.Do("CLIENT", "LIST"); !strings.Contains(fmt.Sprint(list), " wait=pause\n") {
			return fmt.Errorf("CLIENT LIST returned %v", list)
		}
		return nil
	}))
	if _, out := tool(t, "doctor", "--addr", n.Addr()); !strings.Contains(out, "wait for the end of CLIENT PAUSE") {
		t.Errorf("doctor does not name the pause:\n%s", out)
	}
	wantReply(t, n, "CLIENT UNPAUSE", "OK")
	noError(t, <-written)
}
