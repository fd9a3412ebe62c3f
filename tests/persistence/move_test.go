package persistence

import (
	"fmt"
	"os/exec"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// TestAClusterMovesToAnotherNumberOfPartitions does what the manual says: writes are paused
// on all nodes, one node saves, and its file is imported into the new cluster. In long runs
// it moves back, too.
func TestAClusterMovesToAnotherNumberOfPartitions(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	bin := peer.Binary(t) // before anybody waits
	many, one := testcluster.RunInProcess(t), testcluster.RunInProcess(t, "--partitions", "1")
	old := dialNode(t, many.Nodes[0])
	harness.FillAllTypes(t, old)
	harness.Must(t, old, "FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 7 end)")
	moveData(t, many, one, bin)
	if r := harness.Must(t, dialNode(t, one.Nodes[1]), "FCALL", "f", "0"); r != int64(7) {
		t.Errorf("a function in the new cluster answers %v", r)
	}
	if !suite.IsLong() {
		return
	}
	harness.Must(t, old, "FLUSHALL")
	moveData(t, one, many, bin)
}

// moveData moves all that a cluster has to another, while its clients write, and compares.
func moveData(t *testing.T, c *testcluster.InProcess, to *testcluster.InProcess, bin string) {
	t.Helper()
	var clients [3]counter
	defer func() {
		for _, n := range c.Nodes {
			harness.Must(t, dialNode(t, n), "CLIENT", "UNPAUSE")
		}
		for i := range clients {
			clients[i].end()
		}
	}()
	for i, n := range c.Nodes {
		clients[i].start(t, harness.DialWire(t, n.Addr()), fmt.Sprint("counter:", i))
	}
	c.Await("each client writes", func() bool {
		return min(clients[0].acked.Load(), clients[1].acked.Load(), clients[2].acked.Load()) > 50
	})
	for _, n := range c.Nodes {
		harness.Must(t, dialNode(t, n), "CLIENT", "PAUSE", "600000", "WRITE")
	}
	c.Await("writes that were under way are answered", func() bool {
		for i := range clients {
			if harness.Text(harness.Must(t, dialNode(t, c.Nodes[0]), "GET", fmt.Sprint("counter:", i))) != fmt.Sprint(clients[i].acked.Load()) {
				return false
			}
		}
		return true
	})
	w := harness.DialWire(t, c.Nodes[2].Addr())
	harness.Expect(t, w, "SAVE", "OK")
	out, err := exec.Command(bin, "import-rdb", dirOf(t, w)+"/dump.rdb", "--addr", to.Nodes[1].Addr()).CombinedOutput()
	if err != nil {
		t.Fatalf("import-rdb: %v: %s", err, out)
	}
	harness.ExpectContents(t, harness.Contents(t, dialNode(t, to.Nodes[2])), harness.Contents(t, dialNode(t, c.Nodes[0])))
}

// counter is a client that increments a key without end.
type counter struct {
	acked atomic.Int64 // the key's value, as the last reply says
	stop  atomic.Bool
	work  sync.WaitGroup
}

func (k *counter) start(t *testing.T, w *harness.Wire, key string) {
	k.work.Go(func() {
		for !k.stop.Load() {
			w.Send("INCR", key)
			r, err := w.In.Read()
			if err != nil || r.Kind == protocol.ErrorKind {
				t.Errorf("INCR %s: %s, %v", key, r.Str, err)
				return
			}
			k.acked.Store(r.Int)
		}
	})
	t.Cleanup(k.end)
}

func (k *counter) end() {
	k.stop.Store(true)
	k.work.Wait()
}

// dialNode is a client at a node's port for any key.
func dialNode(t *testing.T, n *server.Server) *peer.Client {
	t.Helper()
	c, err := peer.Dial(n.Addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}
