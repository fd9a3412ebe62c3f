package clustered

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// Nodes end while they are written to, hand batches to one another, have calls that
// wait, and lose what they ran ahead: whatever is under way is through with the keys
// before their memory is given back, else the process would die of it.
func TestNodesEndInTheMidstOfEverything(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	c := testcluster.RunInProcess(t)
	quit := make(chan struct{})
	var load sync.WaitGroup
	var served atomic.Int64
	for i := range 12 {
		load.Go(func() {
			conn, err := peer.Dial(c.Nodes[i%3].Addr())
			if err != nil {
				t.Error(err)
				return
			}
			defer conn.Close()
			for n := 0; err == nil; n++ {
				select {
				case <-quit:
					return
				default:
					err = everything(conn, fmt.Sprintf("{%d}", n%97))
					served.Add(1)
				}
			}
		})
	}
	c.Await("load", func() bool { return served.Load() > 10 })
	for i := range c.Nodes {
		ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
		c.Nodes[i].Close(ctx)
		cancel()
	}
	close(quit)
	load.Wait()
}

// everything is a call of each way in which a node works on keys: transactions and
// scripts that another leads, calls that wait, plain ones.
func everything(conn *peer.Client, key string) error {
	for _, cmd := range [][]string{
		{"MULTI"}, {"INCR", key + "a"}, {"RPUSH", key + "l", "x"}, {"EXEC"},
		{"EVAL", "for i=1,2000 do redis.call('HSET',KEYS[1],i,i) end return 1", "1", key + "h"},
		{"BLPOP", key + "none", "0.01"}, {"SET", key + "s", "v"},
	} {
		if _, err := conn.Do(cmd...); err != nil {
			return err
		}
	}
	return nil
}

// TestAScriptIsWholeThoughItsNodeCloses: it was asked for through another node, had written,
// and was not through. The next leader runs it. On a busy machine there may be none within
// the time that a call waits: then nothing was changed, and it is tried once more.
func TestAScriptIsWholeThoughItsNodeCloses(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	ran := false
	for n := 0; n < 10 && !ran && !t.Failed(); n++ {
		t.Run(fmt.Sprint(n), func(t *testing.T) { ran = closeUnderAScript(t) })
	}
	if !ran {
		t.Error("no script was run by the next leader")
	}
}

func closeUnderAScript(t *testing.T) (ran bool) {
	c := testcluster.RunInProcess(t)
	const key = "k"
	partitions := c.Nodes[0].Node().Topology().Partitions
	leader := partitions[int(protocol.Slot([]byte(key)))*len(partitions)/protocol.Slots].Leader
	lead := slices.IndexFunc(c.Nodes, func(srv *server.Server) bool { return srv.Node().ID() == leader })
	w := harness.DialWire(t, c.Nodes[(lead+1)%3].Addr()).WithPreciseErrors(t)
	w.Send("EVAL", "redis.call('SET',KEYS[1],'half') for i=1,1e7 do end redis.call('SET',KEYS[1],'whole') return 'done'", "1", key)
	time.Sleep(200 * time.Millisecond) // it works
	ctx, cancel := context.WithCancel(context.Background())
	cancel() // no patience
	c.Nodes[lead].Close(ctx)
	want := `"whole"`
	switch got := w.Reply(t); {
	case got == `"done"`:
		ran = true
	case strings.HasPrefix(got, "(error) CLUSTERDOWN") && strings.HasSuffix(got, "nothing was changed"):
		want = "(nil)"
	default:
		t.Errorf("the script: %s", got)
	}
	var left string
	c.Await("the key is read", func() bool {
		left = w.Do(t, "GET "+key)
		return !strings.HasPrefix(left, "(error) CLUSTERDOWN")
	})
	if left != want {
		t.Errorf("it left %s, want %s", left, want)
	}
	return ran
}
