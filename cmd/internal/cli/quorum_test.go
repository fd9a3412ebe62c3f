package cli

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/port"
)

// statusServer starts a server that sends reply to NODE STATUS, and returns its address.
func statusServer(t *testing.T, reply string) string {
	l, err := net.Listen("tcp", port.Addr(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			for lines := bufio.NewScanner(c); lines.Scan(); {
				if lines.Text() == "STATUS" {
					fmt.Fprint(c, reply)
				}
			}
			c.Close()
		}
	}()
	return l.Addr().String()
}

// statusReply returns the status of a node that reaches so many of three voters.
func statusReply(clusterID string, alive int) string {
	s := cluster.Status{Cluster: clusterID}
	s.Meta.Voters, s.Meta.Alive, s.Meta.Needed = []string{"a", "b", "c"}, alive, 2
	text, _ := json.Marshal(s)
	return fmt.Sprintf("$%d\r\n%s\r\n", len(text), text)
}

func TestProfilePrefersANodeWithQuorum(t *testing.T) {
	t.Chdir(t.TempDir())
	dead, isolated, serving := port.Addr(t), statusServer(t, statusReply("x", 1)), statusServer(t, statusReply("x", 2))
	for want, addrs := range map[string][]string{serving: {isolated, dead, serving}, isolated: {dead, isolated}, dead: {dead, port.Addr(t)}} {
		text, _ := json.Marshal(map[string]any{"addrs": addrs})
		if err := os.WriteFile("p", text, 0o600); err != nil {
			t.Fatal(err)
		}
		if to, err := statusTarget("--profile p"); err != nil || to.addr != want {
			t.Errorf("%v: got %s and %v, want %s", addrs, to.addr, err, want)
		}
	}
}

func TestRecoverRefusesToGiveUpServingNodes(t *testing.T) {
	for _, c := range []struct{ addr, refusal, warning string }{
		{statusServer(t, statusReply("x", 2)), "is not lost", ""},
		{statusServer(t, "-NOAUTH Authentication required.\r\n"), "may be serving", ""},
		{statusServer(t, statusReply("x", 1)), "<nil>", "still accepts connections"},
		{statusServer(t, statusReply("another", 2)), "<nil>", ""},
		{port.Addr(t), "<nil>", ""},
	} {
		host, p, _ := net.SplitHostPort(c.addr)
		s := &cluster.Status{Cluster: "x", Nodes: []cluster.NodeStatus{{ID: "b", Host: host, Port: int(number(p))}}}
		var out strings.Builder
		err := (&target{ignoreEnvironment: true}).checkLost(s, []string{"b"}, &out)
		if !strings.Contains(fmt.Sprint(err), c.refusal) || !strings.Contains(out.String(), c.warning) || c.warning == "" && out.Len() > 0 {
			t.Errorf("got %v and %q, want %+v", err, out.String(), c)
		}
	}
}
