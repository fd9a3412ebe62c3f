package join_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/internal/join"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
)

// TestJoinErrorsNameTheCause checks what a person reads who has made a mistake.
func TestJoinErrorsNameTheCause(t *testing.T) {
	for want, err := range map[string]error{
		"--join lists the bus ports of running nodes (by default, the client port + 10000)": join.ErrNobodyToJoin([]string{"10.0.0.1:6379"}, nil, errors.New("connection refused")),
		"points only to this node":                  join.ErrNobodyToJoin([]string{"10.0.0.1"}, nil, nil),
		"start one node with --cluster-enabled yes": join.ErrNobodyToJoin([]string{"10.0.0.1"}, []join.Hello{{Node: "x"}}, nil),
	} {
		if !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "%!") {
			t.Errorf("no %q in %q", want, err)
		}
	}
	var out bytes.Buffer
	n := nodetest.Assemble(t, cluster.Options{Machine: nodetest.NewToy(), Logger: slog.New(slog.NewTextHandler(&out, nil)), Join: []string{"file:/nowhere/nodes"}})
	for range 3 {
		n.Peers.JoinAddresses()
	}
	if told := strings.Count(out.String(), "/nowhere/nodes"); told != 1 {
		t.Errorf("told %d times: %s", told, out.String())
	}
	dir := t.TempDir()
	if _, err := cluster.New(cluster.Options{Machine: nodetest.NewToy(), Dir: dir, NodeID: "a"}); err != nil {
		t.Fatal(err)
	}
	if _, err := cluster.New(cluster.Options{Machine: nodetest.NewToy(), Dir: dir, NodeID: "b"}); err == nil || !strings.Contains(err.Error(), "its own --dir") {
		t.Errorf("another node's dir: %v", err)
	}
}

func TestUnansweredJoinIsAWarning(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		var out bytes.Buffer
		logger := slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelWarn}))
		n := nodetest.Start(t, cluster.Options{Logger: logger, Join: []string{"127.0.0.1"}, JoinPort: 16380})
		time.Sleep(join.JoinWarnAfter + join.JoinWarnEvery*3/2)
		n.Close()
		if log := out.String(); strings.Count(log, "no address in --join responds") != 2 || !strings.Contains(log, "127.0.0.1:16380") {
			t.Errorf("want two warnings with the addresses, got %s", log)
		}
	})
}

// everywhere is the system's network, whose listeners say that they are bound to all
// addresses of the machine.
type everywhere struct{ bus.System }

func (w everywhere) Listen(string) (net.Listener, net.PacketConn, error) {
	l, p, err := w.System.Listen("127.0.0.1:0")
	return unbound{l}, p, err
}

type unbound struct{ net.Listener }

func (u unbound) Addr() net.Addr {
	return &net.TCPAddr{IP: net.IPv4zero, Port: u.Listener.Addr().(*net.TCPAddr).Port}
}

// TestTheFirstNodeHasAnAddressThoughBoundToAll: it is seen by nobody when it enters
// itself, and clients are sent to what it enters.
func TestTheFirstNodeHasAnAddressThoughBoundToAll(t *testing.T) {
	t.Parallel()
	o := nodetest.Fast(cluster.Options{Bind: []string{"0.0.0.0"}})
	o.OpenBus = func(b bus.Options) (*bus.Bus, error) {
		b.Network = everywhere{}
		return bus.Open(b)
	}
	first := nodetest.Start(t, o)
	nodetest.Eventually(t, 10*time.Second, "the first node in its topology", func() string {
		for _, m := range first.Topology().Nodes {
			if ip := net.ParseIP(m.Host); ip != nil && !ip.IsUnspecified() {
				return ""
			}
		}
		return fmt.Sprintf("%+v", first.Topology().Nodes)
	})
}
