package clusteradmin

import (
	"strings"
	"testing"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/membership"
)

type fakeConn struct {
	Conn
	seesCluster bool
}

func (c fakeConn) SeesCluster() bool { return c.seesCluster }

type notJoining struct{ SharedConfig }

func (notJoining) Joining() bool { return false }

// run calls a subcommand on a node that is not attached to a cluster, and returns the encoded reply.
func run(t *testing.T, conn Conn, line string) string {
	t.Helper()
	var out protocol.Writer
	c := &engine.Call{Call: command.Call{Out: &out}}
	words := strings.Fields(line)
	for _, w := range words {
		c.Args = append(c.Args, []byte(w))
	}
	h := Handler{New(Options{Config: config.New(), Member: &membership.Membership{}, Shared: notJoining{}}), conn}
	for _, parent := range append(ClusterCommands(), NodeCommands()...) {
		for _, sub := range parent.Subcommands {
			if parent.Name == words[0] && sub.Name == words[1] {
				sub.Run(h, c)
			}
		}
	}
	reply, _ := out.Bytes()
	return strings.TrimSpace(string(reply))
}

func TestClusterSubcommandsAreRefusedWithoutCluster(t *testing.T) {
	for _, parent := range ClusterCommands() {
		for _, sub := range parent.Subcommands {
			if got := run(t, fakeConn{}, "CLUSTER "+sub.Name); got != "-"+errNoCluster.Error() {
				t.Errorf("CLUSTER %s: got %q", sub.Name, got)
			}
		}
	}
	if got := run(t, fakeConn{seesCluster: true}, "CLUSTER KEYSLOT foo"); got != ":12182" {
		t.Errorf("CLUSTER KEYSLOT: got %q", got)
	}
}

func TestNodeChecksSyntaxBeforeRefusingStandalone(t *testing.T) {
	for line, want := range map[string]error{
		"NODE DRAIN n1":          admin.ErrStandalone,
		"NODE REMOVE n1 DEAD":    admin.ErrStandalone,
		"NODE REMOVE n1 GONE":    protocol.ErrSyntax,
		"NODE RECOVER":           admin.ErrStandalone,
		"NODE RECOVERSAVED KEEP": admin.ErrStandalone,
		"NODE RECOVERSAVED ALL":  protocol.ErrSyntax,
		"NODE ROTATESECRET":      admin.ErrStandalone,
		"NODE VERIFY":            admin.ErrStandalone,
	} {
		if got := run(t, fakeConn{}, line); got != "-"+want.Error() {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

func TestSlotOrderIsStableAndLimited(t *testing.T) {
	q, err := parseSlotOrder([][]byte{[]byte("key-count"), []byte("LIMIT"), []byte("2")}, slotMetrics[:])
	if err != nil {
		t.Fatal(err)
	}
	list := []slotUsage{{0, [4]int64{1}}, {1, [4]int64{5}}, {2, [4]int64{5}}}
	q.order(&list)
	if len(list) != 2 || list[0].slot != 1 || list[1].slot != 2 {
		t.Errorf("got %v, want slots 1 and 2", list)
	}
}
