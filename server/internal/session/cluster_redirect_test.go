package session_test

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/internal/servertest"
	"github.com/cachedserver/cached/server/internal/session"
)

// member is a node that is a cluster of its own, and a connection to its cluster port.
func member(t *testing.T, args ...string) (*Server, *client) {
	t.Helper()
	srv := start(t, append(args, "--cluster-enabled", "yes", "--partitions", "16", "--replicas", "1")...)
	if err := srv.OpenCluster(); err != nil {
		t.Fatal(err)
	}
	conn, err := net.Dial("tcp", srv.AddrCluster())
	if err != nil {
		t.Fatal(err)
	}
	c := newClient(t, conn)
	servertest.Eventually(t, "the node leads all partitions", func() bool {
		led := 0
		for p := range srv.Cluster.Shards.Layout().Durable().Count() {
			if srv.Cluster.Shards.Leads(p) {
				led++
			}
		}
		return led == srv.Cluster.Shards.Layout().Durable().Count() && c.Text("SET warm 1") == "OK"
	})
	return srv, c
}

// replies reads so many, as text.
func (c *client) replies(n int) (all []string) {
	for range n {
		r := c.Reply()
		if r.Str != nil {
			all = append(all, string(r.Str))
			continue
		}
		all = append(all, fmt.Sprint(r.Int))
	}
	return all
}

// TestALostLeaderIsToldOnceToEachConnection: MOVED for whatever a client has sent together, for it
// sends again what was refused after what was not.
func TestALostLeaderIsToldOnceToEachConnection(t *testing.T) {
	suite.Extended(t)
	t.Parallel()
	srv, c := member(t)
	c.Expect("CLIENT SETINFO LIB-NAME go-redis", "OK")
	moved := func(key string) string { return "MOVED " + fmt.Sprint(slotOfKey(key)) + " " + srv.AddrCluster() }
	c.Expect("DEL list", "(integer) 0")
	srv.Outages.CountLoss()
	c.Expect("PING", "PONG", "GET warm", moved("warm"), "GET warm", "1")

	srv.Outages.CountLoss()
	batch := []string{"DEL list", "RPUSH list a", "PING", "RPUSH list b"}
	c.Send(batch...)
	if got, want := c.replies(4), []string{moved("list"), moved("list"), "PONG", moved("list")}; fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("a pipeline: %q, want %q", got, want)
	}
	c.Send(batch...)
	if got := fmt.Sprint(c.replies(4)); got != "[0 1 PONG 2]" {
		t.Errorf("the same again: %s", got)
	}

	other := dial(t, srv)
	srv.Outages.CountLoss()
	other.Expect("GET warm", "1") // any node serves any key there
	c.Expect("MULTI", "OK")       // nothing is broken for it
	srv.Outages.CountLoss()
	c.Expect("INCR n", "QUEUED")
	c.Do("EXEC")
	c.Expect("GET warm", moved("warm"), "GET warm", "1")
}

// TestAPipelineInPiecesKeepsItsOrder sends the first command alone, as clients do before a long one:
// those behind it would be served before it if it were refused.
func TestAPipelineInPiecesKeepsItsOrder(t *testing.T) {
	suite.Extended(t)
	t.Parallel()
	srv, c := member(t)
	c.Expect("CLIENT SETINFO LIB-NAME go-redis", "OK")
	for _, length := range []int{10, 2 * session.OnePiece} {
		paused := make(chan func(), 1)
		srv.Sessions().SetRedirectPause(func(wake func()) { paused <- wake })
		srv.Outages.CountLoss()
		c.Send("RPUSH list a")
		wake := <-paused
		c.Send("RPUSH list " + strings.Repeat("x", length))
		c.Send("RPUSH list b")
		c.delivered()
		wake()
		n := 0
		for _, r := range c.replies(3) {
			if strings.HasPrefix(r, "MOVED") {
				n++
			}
		}
		if n != 0 {
			t.Errorf("a pipeline of %d bytes, of which more came: %d of 3 commands were refused", length, n)
		}
	}
}

// TestRedirectedCommandsPassTheOtherChecks: a redirection is no way around them.
func TestRedirectedCommandsPassTheOtherChecks(t *testing.T) {
	suite.Extended(t)
	t.Parallel()
	srv, c := member(t)
	c.Expect("CLIENT SETINFO LIB-NAME go-redis", "OK")
	c.Expect("CONFIG SET maxmemory-policy noeviction maxmemory 1", "OK")
	srv.Outages.CountLoss()
	if got := c.Text("SET k v"); !strings.HasPrefix(got, "MOVED") {
		t.Errorf("SET after a leader was lost: %s", got)
	}
	c.Expect("SET k v", string(protocol.ErrOOM))
}

func TestSelfRedirectDependsOnClientLibrary(t *testing.T) {
	suite.Extended(t)
	t.Parallel()
	srv, c := member(t)
	moved := fmt.Sprint("MOVED ", slotOfKey("warm"), " ", srv.AddrCluster())
	srv.Outages.CountLoss()
	c.Expect("GET warm", "1") // no library name
	for library, want := range map[string]string{
		"go-redis(,go1.24.0)": moved, "node-redis": moved, "node-redis(app)": moved, "cached-go": moved,
		"SE.Redis": "1", "jedis": "1", "Lettuce": "1", "GlideJS": "1", "ioredis": "1", "rueidis": "1",
	} {
		c.Expect("CLIENT SETINFO LIB-NAME "+library, "OK")
		srv.Outages.CountLoss()
		if got := c.Text("GET warm"); got != want {
			t.Errorf("%s got %q after a failover, want %q", library, got, want)
		}
		c.Expect("GET warm", "1")
	}
}

func TestRefusalIsRepeatedForItsSlotUntilPipelineEnds(t *testing.T) {
	suite.Extended(t)
	t.Parallel()
	srv, _ := member(t)
	s := srv.Sessions().Detached()
	expect := func(when string, slot int, want error) {
		t.Helper()
		if got := s.RouteSlot(slot, command.Write); got != want {
			t.Errorf("%s: slot %d got %v, want %v", when, slot, got, want)
		}
	}
	// The node leads every slot, so only a recorded refusal can redirect a command.
	s.BeginRedirect()
	moved := s.RouteSlot(7, command.Write)
	if !session.IsRedirection(moved) {
		t.Fatalf("the first command got %v, want MOVED", moved)
	}
	s.EndRedirect()
	recordAt := func(offset int64) { s.SetRefusalTime(7, srv.Clock.Millis()+offset) }
	recordAt(time.Hour.Milliseconds())
	expect("in the same pipeline", 7, moved)
	expect("in the same pipeline", 8, nil)
	recordAt(-session.RefusalLifetime)
	expect("after the refusal expired", 7, nil)
	recordAt(time.Hour.Milliseconds())
	s.EndPipeline()
	expect("in the next pipeline", 7, nil)
}

func slotOfKey(key string) int { n, _ := request.SameSlot(-1, []byte(key)); return n }
