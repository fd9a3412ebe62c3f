package cli

import (
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster"
)

func TestToolsNameWhatIsWrongWithTheirWords(t *testing.T) {
	for _, args := range [][]string{{"status", "--bad"}, {"drain", "n1", "--bad"}, {"remove", "--bad", "n1"}, {"recover", "--bad"}} {
		if exit, _, err := tool(args...); exit != 2 || !strings.Contains(err, "-bad") || !strings.Contains(err, "usage: cached "+args[0]) {
			t.Errorf("%v: exit %d: %s", args, exit, err)
		}
	}
	if exit, out, err := tool("drain", "--help"); exit != 0 || err != "" || !strings.Contains(out, "usage: cached drain") {
		t.Errorf("--help: exit %d: %s%s", exit, out, err)
	}
}

// TestToolsKnowAWrongPort asks an http port, and one that hangs up as a bus does.
func TestToolsKnowAWrongPort(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go http.Serve(l, nil) //nolint:errcheck // ends with the listener
	defer l.Close()
	if exit, _, said := tool("status", "--addr", l.Addr().String()); exit != 1 || !strings.Contains(said, "Use the client port") {
		t.Errorf("an http port: %d %s", exit, said)
	}
	bus, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer bus.Close()
	go func() {
		for {
			c, err := bus.Accept()
			if err != nil {
				return
			}
			c.Close()
		}
	}()
	if exit, _, said := tool("nodes", "--addr", bus.Addr().String()); exit != 1 || !strings.Contains(said, "client port, not the cluster bus port") {
		t.Errorf("a bus port: %d %s", exit, said)
	}
}

func TestWhatIsInTheWayOfARemovalIsTold(t *testing.T) {
	s := &cluster.Status{Problems: []cluster.Problem{{What: "a node is silent"}}}
	if err := stuck(s, "n1"); err != nil {
		t.Errorf("all is served: %v", err)
	}
	s.Problems = append(s.Problems, cluster.Problem{What: "no leader", Remedy: "start n2", Down: true})
	if err := stuck(s, "n1"); err == nil || !strings.Contains(err.Error(), "no leader") || !strings.Contains(err.Error(), "start n2") {
		t.Errorf("it says %v", err)
	}
}
