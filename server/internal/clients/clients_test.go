package clients

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/acl"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/membership"
	"github.com/cachedserver/cached/server/internal/pause"
)

// fakeConn implements the methods of Conn that these tests need.
type fakeConn struct {
	Conn
	d               Description
	settings        Settings
	killed, closing bool
}

func (c *fakeConn) Describe() Description                { return c.d }
func (c *fakeConn) Settings() *Settings                  { return &c.settings }
func (c *fakeConn) Kill()                                { c.killed = true }
func (c *fakeConn) CloseAfterReply()                     { c.closing = true }
func (c *fakeConn) CoversAllNodes(*command.Command) bool { return false }
func (c *fakeConn) PausesAllNodes() bool                 { return true }
func (c *fakeConn) NotePause(_, _ string)                {}

// fakeNode is a Directory and a MasterLink.
type fakeNode struct {
	Directory
	conns  []*fakeConn
	broken bool
}

func (n *fakeNode) All() (all []Client) {
	for _, c := range n.conns {
		all = append(all, c)
	}
	return all
}

func (n *fakeNode) Break(match func(remote, local string) bool) bool {
	n.broken = match("10.0.0.9:6379", "10.0.0.1:50000")
	return n.broken
}

// setUp returns the handler of the first of three connections.
func setUp(t *testing.T) (Handler, *fakeNode) {
	t.Helper()
	table, err := command.NewTable(command.Data())
	if err != nil {
		t.Fatal(err)
	}
	users := acl.New(table)
	user := users.Lookup("default")
	n := &fakeNode{conns: []*fakeConn{
		{d: Description{ID: 1, RemoteAddr: "10.0.0.2:1", User: user, Queued: -1, Name: "me"}},
		{d: Description{ID: 2, RemoteAddr: "10.0.0.2:2", User: user, Queued: -1, Channels: 1}},
		{d: Description{ID: 3, RemoteAddr: "10.0.0.3:3", User: user, Queued: 2, DB: 4}},
	}}
	r := New(Options{Config: config.New(), Directory: n, Master: n, Member: &membership.Membership{}, Pause: &pause.Gate{}, Users: users, Now: time.Now})
	return Handler{r, n.conns[0]}, n
}

// run calls a subcommand and returns the encoded reply.
func run(h Handler, line string) string {
	var out protocol.Writer
	c := &engine.Call{Call: command.Call{Args: bytes.Fields([]byte("CLIENT " + line)), Out: &out}}
	for _, sub := range Commands()[0].Subcommands {
		if sub.Name == string(c.Args[1]) {
			sub.Run(h, c)
		}
	}
	reply, _ := out.Bytes()
	return strings.TrimSpace(string(reply))
}

func TestListAppliesAllFilters(t *testing.T) {
	h, _ := setUp(t)
	for filter, want := range map[string]string{
		"":                           "id=1 id=2 id=3",
		"SKIPME yes":                 "id=2 id=3",
		"IP 10.0.0.2 NOT-NAME me":    "id=2",
		"TYPE pubsub":                "id=2",
		"FLAGS x DB 4":               "id=3",
		"ID 1 ID 3 USER default":     "id=1 id=3",
		"NAME other NAME me":         "id=1",
		"NOT-ID 1 2 NOT-TYPE normal": "",
	} {
		ids := slices.DeleteFunc(strings.Fields(run(h, "LIST "+filter)), func(f string) bool { return !strings.HasPrefix(f, "id=") })
		if got := strings.Join(ids, " "); got != want {
			t.Errorf("%q: got %q, want %q", filter, got, want)
		}
	}
}

func TestKillSparesTheCallerUnlessAddressed(t *testing.T) {
	h, n := setUp(t)
	me := n.conns[0]
	if got := run(h, "KILL IP 10.0.0.2"); got != ":1" || me.killed || me.closing || !n.conns[1].killed {
		t.Errorf("by filter: reply %q, caller closed %v", got, me.killed || me.closing)
	}
	if got := run(h, "KILL 10.0.0.2:1"); got != "+OK" || me.killed || !me.closing {
		t.Errorf("by address: reply %q, killed %v, closing %v", got, me.killed, me.closing)
	}
}

func TestKillMatchesMasterLinkOnlyByItsOwnAttributes(t *testing.T) {
	h, n := setUp(t)
	for filter, want := range map[string]bool{"TYPE master": true, "IP 10.0.0.9": true, "NOT-NAME me": false, "NOT-ID 1": false} {
		if run(h, "KILL "+filter); n.broken != want {
			t.Errorf("%q: link closed %v, want %v", filter, n.broken, want)
		}
	}
}

func TestPeerRequestsIgnoreLocalIDs(t *testing.T) {
	h, n := setUp(t)
	h.idBase.Store(2 * idsPerNode)
	h.runRequest("", filterRequest(opKill, bytes.Fields([]byte("ID 2 2000000000003"))))
	if n.conns[1].killed || !n.conns[2].killed {
		t.Errorf("killed by local ID %v, by cluster-wide ID %v", n.conns[1].killed, n.conns[2].killed)
	}
}

func TestReplySkipMutesOnlyTheNextCommand(t *testing.T) {
	h, _ := setUp(t)
	run(h, "REPLY SKIP")
	s := h.Conn.Settings()
	for i, want := range []bool{false, true, false} { // the first is CLIENT REPLY itself
		if got := s.MayMute() && s.Mute(); got != want {
			t.Errorf("command %d: muted %v, want %v", i, got, want)
		}
	}
}

func TestPauseAndUnpauseOperateTheGate(t *testing.T) {
	h, _ := setUp(t)
	if got := run(h, "PAUSE 3600000 WRITE"); got != "+OK" || !h.o.Pause.Active(time.Now()) {
		t.Errorf("PAUSE replied %q and did not pause", got)
	}
	if got := run(h, "UNPAUSE"); got != "+OK" || h.o.Pause.On() {
		t.Errorf("UNPAUSE replied %q and did not resume", got)
	}
}
