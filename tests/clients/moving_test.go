package clients

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// TestARollingRestartMovesClientsOfOneAddress restarts three nodes while go-redis, which was told of the
// first alone, goes on.
func TestARollingRestartMovesClientsOfOneAddress(t *testing.T) {
	t.Parallel()
	suite.Long(t)
	bin := goCompat(t, t.TempDir())
	f := startCluster(t, testcluster.Bootstrap)
	flag := filepath.Join(t.TempDir(), "load")
	if err := os.WriteFile(flag, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	var verdict func()
	var work sync.WaitGroup
	work.Go(func() {
		text, _, err := output(t, compat, []string{"COMPAT_LOAD=" + flag, "COMPAT_ADDR=" + f.Node(0).Addr()}, bin, "-test.v", "-test.run", "^TestLoadOneAddress$")
		verdict = func() { judge(t, text, err, goVerdict, 1) }
	})
	awaitFiles(t, flag, 1)
	for _, n := range f.Nodes() {
		if err := n.Restart(); err != nil {
			t.Fatal(err)
		}
		awaitSlots(t, f, "three leaders and replicas", time.Minute, spreadOverThree)
	}
	os.Remove(flag)
	work.Wait()
	verdict()
}

// TestClientsThatAskAreToldWhereToMove reads what a node says before it goes, for each kind of address.
func TestClientsThatAskAreToldWhereToMove(t *testing.T) {
	t.Parallel()
	suite.Long(t)
	t.Run("by default", func(t *testing.T) { checkMoving(t, "PING", "null") })
	t.Run("with moving-address", func(t *testing.T) { checkMoving(t, "CONFIG SET moving-address yes", "address") })
}

// checkMoving sends the command setup to a node and stops it. external is the endpoint that a
// client outside the nodes' network must receive.
func checkMoving(t *testing.T, setup, external string) {
	f := startCluster(t, testcluster.Bootstrap)
	type client struct {
		ask, want string // want: "address", "null", or "" for nothing
		replies   *protocol.Decoder
	}
	clients := []client{
		{ask: setup},
		{ask: "CLIENT MAINT_NOTIFICATIONS OFF"},
		{ask: "CLIENT MAINT_NOTIFICATIONS ON", want: "address"},
		{ask: "CLIENT MAINT_NOTIFICATIONS ON moving-endpoint-type internal-ip", want: "address"},
		{ask: "CLIENT MAINT_NOTIFICATIONS ON moving-endpoint-type internal-fqdn", want: "null"},
		{ask: "CLIENT MAINT_NOTIFICATIONS ON moving-endpoint-type external-ip", want: external},
		{ask: "CLIENT MAINT_NOTIFICATIONS ON moving-endpoint-type none", want: "null"},
	}
	for i := range clients {
		conn, err := net.Dial("tcp", f.Node(0).Addr())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		clients[i].replies = protocol.NewDecoder(conn)
		if _, err := fmt.Fprintf(conn, "HELLO 3\r\n%s\r\n", clients[i].ask); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if r, err := clients[i].replies.Read(); err != nil || r.Kind == protocol.ErrorKind {
				t.Fatalf("%s: %s, %v", clients[i].ask, protocol.Format(r), err)
			}
		}
	}
	if err := f.Node(0).Stop(time.Minute); err != nil {
		t.Fatal(err)
	}
	for _, c := range clients {
		r, err := c.replies.Read()
		got := ""
		switch {
		case err != nil: // closed without a word
		case r.Kind != protocol.PushKind || len(r.Elems) != 4 || string(r.Elems[0].Str) != "MOVING":
			got = protocol.Format(r)
		case r.Elems[3].Kind == protocol.NullKind:
			got = "null"
		case slices.Contains([]string{f.Node(1).Addr(), f.Node(2).Addr()}, string(r.Elems[3].Str)):
			got = "address"
		default:
			got = string(r.Elems[3].Str)
		}
		if got != c.want {
			t.Errorf("%s: it was told %q, want %q", c.ask, got, c.want)
		}
	}
}
