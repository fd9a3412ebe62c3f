package operations

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// counting is a client that counts a key up, whatever nodes are lost.
type counting struct {
	key         string
	acked, sent atomic.Int64
}

func (c *counting) run(r *testcluster.Cluster, at int, stop chan struct{}) {
	for ; ; at++ {
		conn, err := r.Node(at % r.Size()).Dial()
		for err == nil {
			select {
			case <-stop:
				conn.Close()
				return
			default:
			}
			n := c.sent.Add(1)
			if _, err = conn.Do("SET", c.key, strconv.FormatInt(n, 10)); err == nil {
				c.acked.Store(n)
			}
		}
		if conn != nil {
			conn.Close()
		}
		select {
		case <-stop:
			return
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// TestABackupOfAClusterThatLosesANode is taken while clients write and the node that was asked,
// which leads a third of the partitions, is killed. It goes into a cluster of another size.
func TestABackupOfAClusterThatLosesANode(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	r := testcluster.Run(t, options(3))
	const keys = 60_000
	steady := peer.Loader{Key: peer.Keys20, Value: func(i int) string { return strings.Repeat(strconv.Itoa(i), 20) }}
	if err := steady.Load(r.Node(0).Addr(), 0, keys); err != nil {
		t.Fatal(err)
	}
	c := r.Node(0).Client(t)
	for _, words := range [][]string{
		{"FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 7 end)"},
		{"ACL", "SETUSER", "ada", "on", ">secret", "~*", "+@all"},
		{"CONFIG", "SET", "slowlog-max-len", "77"},
		{"PREFIX", "SET", "app:", "QUOTA", "10%"},
	} {
		if _, err := c.Do(words...); err != nil {
			t.Fatal(err)
		}
	}
	stop := make(chan struct{})
	counters := make([]counting, 4)
	var work sync.WaitGroup
	for i := range counters {
		counters[i].key = fmt.Sprint("counter:", i)
		work.Go(func() { counters[i].run(r, i, stop) })
	}
	var least [4]int64
	noError(t, r.Node(0).AwaitStatus("each client has written", time.Minute, func(*cluster.Status) bool {
		for i := range counters {
			if least[i] = counters[i].acked.Load(); least[i] == 0 {
				return false
			}
		}
		return true
	}))
	path := filepath.Join(t.TempDir(), "b.tar")
	backupWithLoss(t, path, r.Node(1))
	close(stop)
	work.Wait()

	to := testcluster.Run(t, options(2, "--partitions", "64", "--replicas", "2"))
	if exit, out := tool(t, "restore", path, "--addr", to.Node(1).Addr()); exit != 0 {
		t.Fatalf("cached restore: %s", out)
	}
	there := to.Node(0).Client(t)
	if n, err := there.Int("DBSIZE"); err != nil || n != keys+int64(len(counters)) {
		t.Errorf("%d keys were restored, %v", n, err)
	}
	for i := range keys {
		there.Queue("GET", peer.Keys20(i))
		if i%1000 != 999 {
			continue
		}
		if err := there.Flush(); err != nil {
			t.Fatal(err)
		}
		for k := i - 999; k <= i; k++ {
			if v, err := there.Read(); err != nil || fmt.Sprintf("%s", v) != steady.Value(k) {
				t.Fatalf("%s is %.50v, %v", peer.Keys20(k), v, err)
			}
		}
	}
	for i := range counters {
		k := &counters[i]
		v, err := there.Do("GET", k.key)
		n, _ := strconv.ParseInt(fmt.Sprintf("%s", v), 10, 64) //nolint:errcheck // 0 shows
		if err != nil || n < least[i] || n > k.sent.Load() {
			t.Errorf("%s is %d, %v: %d was acknowledged before the backup, %d sent till its end", k.key, n, err, least[i], k.sent.Load())
		}
	}
	if n, err := there.Int("FCALL", "f", "0"); n != 7 || err != nil {
		t.Errorf("the function answers %d, %v", n, err)
	}
	if _, err := there.Do("AUTH", "ada", "secret"); err != nil {
		t.Errorf("ada: %v", err)
	}
	if v, err := there.Do("CONFIG", "GET", "slowlog-max-len"); err != nil || !strings.Contains(fmt.Sprintf("%s", v), "77") {
		t.Errorf("the setting is %s, %v", v, err)
	}
	if v, err := there.Do("PREFIX", "LIST"); err != nil || !strings.Contains(fmt.Sprintf("%s", v), "10%") {
		t.Errorf("prefixes are %s, %v", v, err)
	}
}

// backupWithLoss takes a backup of which nobody reads more than the beginning until a node was
// killed: most partitions are copied after that.
func backupWithLoss(t *testing.T, path string, victim *testcluster.Node) {
	t.Helper()
	cmd := suite.EndWithParent(exec.Command(victim.Binary, "backup", "-", "--addr", victim.Addr(), "--per-partition"))
	var said bytes.Buffer
	cmd.Env, cmd.Stderr = peer.Env(), &said
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	if _, err := io.CopyN(f, out, 100); err != nil {
		t.Fatalf("cached backup: %v: %s", err, said.String())
	}
	victim.Kill()
	_, err = io.Copy(f, out)
	if wrong := cmd.Wait(); wrong != nil || err != nil {
		t.Fatalf("cached backup: %v, %v: %s", wrong, err, said.String())
	}
	t.Logf("cached backup: %s", said.String())
}
