package claim

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/store"
)

// TestScenarios runs the files in testdata. Each line has a client, a step, the step's sizes in KiB, and after "->" the
// expected result. The clients share an empty cluster node with a maxmemory of 64 MiB, whose peers are full.
func TestScenarios(t *testing.T) {
	files, _ := filepath.Glob("testdata/*.txt")
	if len(files) == 0 {
		t.Fatal("no scenarios")
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		t.Run(filepath.Base(file), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { runScenario(t, string(text)) })
		})
	}
}

func runScenario(t *testing.T, text string) {
	node, clients := newNode(t), map[string]*client{}
	for i, line := range strings.Split(text, "\n") {
		if line == "" || line[0] == '#' {
			continue
		}

		var name, step string
		var x, y int64
		action, want, _ := strings.Cut(line, "->")
		_, _ = fmt.Sscan(action, &name, &step, &x, &y) // the sizes are optional
		if clients[name] == nil {
			c := new(client)
			c.Init(node, network.Detached(0), idleSession{})
			defer c.Finish()
			defer c.Close()
			clients[name] = c
		}

		if got := clients[name].do(step, x*kib, y*kib); got != strings.TrimSpace(want) {
			t.Errorf("line %d: %s: got %q", i+1, line, got)
		}
	}
}

func newNode(t *testing.T) *Node {
	ks, err := store.Open(store.Options{Databases: 1, Partitions: 1})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ks.Close() })
	ks.SetMaxMemory(64 * mib)
	ks.Reservations().SetPeerRoom(0)

	n := &Node{Keyspace: ks, Config: config.New(), Cluster: remoteCluster{}, ClientBound: new(atomic.Int64)}
	n.ClientBound.Store(32 * mib)
	return n
}

// remoteCluster has all keys on other nodes.
type remoteCluster struct{}

func (remoteCluster) Forwards(int, []byte) bool  { return true }
func (remoteCluster) Stores(int, []byte) bool    { return false }
func (remoteCluster) CheckWriteSize(int64) error { return nil }

type idleSession struct{}

func (idleSession) Blocking() bool                 { return false }
func (idleSession) Dismissed() bool                { return false }
func (idleSession) LeaveThrottle()                 {}
func (idleSession) DeclaresKeys(request.Call) bool { return true }

type client struct {
	Claim
	out protocol.Writer
}

// do runs one step of a scenario, and describes its result.
func (c *client) do(step string, x, y int64) string {
	script := []request.Call{{Cmd: eval, Args: [][]byte{make([]byte, x)}}}
	switch step {
	case "announce":
		if err := c.node.CheckSize(Incoming{Cmd: set, Size: x}, 0); err != nil {
			return "refused"
		}
		return "accepted"
	case "queue":
		return c.describe(c.Queue(x, y))
	case "start":
		c.StartOnWorker(new(command.Attempt), script, x, false)
	case "expect":
		return fmt.Sprint("allowance ", c.ExpectReply()/kib)
	case "limit":
		a := command.Attempt{Claim: &c.Claim}
		c.Limit(&a)
		return fmt.Sprint("allowance ", a.Allowance/kib)
	case "defer":
		c.RequestReplyTurn(x, func(bool) {})
	case "reply":
		mark := c.out.Mark()
		c.out.Bulk(make([]byte, x))
		c.Deliver(&c.out, mark, false, false)
	case "finish":
		c.Finish()
	case "close":
		c.Close()
	case "show":
	default:
		return "unknown step"
	}
	return c.describe(Wait{})
}

// describe lists what the claim holds or waits for.
func (c *client) describe(w Wait) string {
	var words []string
	if w.For == Memory {
		words = append(words, "waits for memory")
	} else if c.Held() {
		words = append(words, fmt.Sprint("reserves ", c.reservation.Size()/kib))
	}

	if _, queued := c.Waiting(); queued {
		words = append(words, "waits for a turn")
	} else if c.turn.Load() != nil && !c.Closed() {
		words = append(words, "has a turn")
	}

	if c.pool().RepliesFull() {
		words = append(words, "lane full")
	}
	if len(words) == 0 {
		return "nothing"
	}
	return strings.Join(words, ", ")
}

func TestWritesCountTheirCopiesInACluster(t *testing.T) {
	n, head := newNode(t), [][]byte{[]byte("SET"), []byte("key")}
	if got, want := n.NewUpload(0, head, false).route, reserve.Logged|reserve.Sent; got != want {
		t.Errorf("a forwarded write has route %b, want %b", got, want)
	}
}

func TestRepliesOfDeferredWritesAreReservedApartFromTheRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Claim
		c.Init(newNode(t), network.Detached(0), idleSession{})

		reserved, release := c.ReserveReplies(100*mib, reserve.Deadline(0))
		if reserved != 16*mib || c.pool().Granted() != reserved || c.Held() {
			t.Errorf("reserved %d bytes, of which the pool has %d; the request holds memory: %v", reserved, c.pool().Granted(), c.Held())
		}

		release()
		release()
		if left := c.pool().Granted(); left != 0 {
			t.Errorf("%d bytes stay reserved", left)
		}
	})
}
