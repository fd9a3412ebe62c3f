package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/internal/test/suite"
)

func TestAJoinListIsLookedUp(t *testing.T) {
	file := filepath.Join(t.TempDir(), "nodes")
	if err := os.WriteFile(file, []byte("10.0.0.1 # the first\n\n[::1]:7\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	got, err := lookUp(t.Context(), net.DefaultResolver, []string{"10.0.0.9:5", "::1", "file:" + file, "localhost:3"}, 16380)
	if err != nil {
		t.Error(err)
	}
	for _, want := range []string{"10.0.0.9:5", "[::1]:16379", "10.0.0.1:16379", "10.0.0.1:16380", "[::1]:7"} {
		if !slices.Contains(got, want) {
			t.Errorf("no %s in %v", want, got)
		}
	}
	if len(got) < 7 || !strings.HasSuffix(got[len(got)-1], ":3") || net.ParseIP(strings.TrimSuffix(got[6], ":3")) == nil {
		t.Errorf("localhost: %v", got)
	}
	if _, err := lookUp(t.Context(), net.DefaultResolver, []string{"file:" + file + "x"}, 0); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a file that is not there: %v", err)
	}
}

// phoneBook is a DNS of one service and one host.
type phoneBook struct{ host string }

func (b *phoneBook) LookupHost(_ context.Context, host string) ([]string, error) {
	if host != "cached.local" {
		return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
	}
	return []string{b.host}, nil
}

func (b *phoneBook) LookupSRV(_ context.Context, service, proto, name string) (string, []*net.SRV, error) {
	if service+proto != "" || name != "_bus._tcp.cached.local" {
		return "", nil, &net.DNSError{Err: "no such host", Name: name, IsNotFound: true}
	}
	return name, []*net.SRV{{Target: "a.cached.local.", Port: 7001}, {Target: "b.cached.local.", Port: 7002}}, nil
}

// TestJoinAddressesAreResolvedEachTime: in containers a name soon stands for another address.
func TestJoinAddressesAreResolvedEachTime(t *testing.T) {
	dns := &phoneBook{}
	for _, dns.host = range []string{"10.0.0.1", "10.0.0.2"} {
		got, err := lookUp(t.Context(), dns, []string{"_bus._tcp.cached.local", "cached.local:5", "cached.local", "elsewhere"}, DefaultBusPort)
		want := []string{"a.cached.local:7001", "b.cached.local:7002", dns.host + ":5", dns.host + ":16379", "elsewhere:16379"}
		if !slices.Equal(got, want) || err != nil {
			t.Errorf("%q, %v; want %q", got, err, want)
		}
	}
	if got, err := lookUp(t.Context(), dns, []string{"_other._tcp.cached.local"}, 0); len(got) > 0 || err == nil {
		t.Errorf("a service that is not there: %q, %v", got, err)
	}
}

// TestJoinErrorsNameTheCause checks what a person reads who has made a mistake.
func TestJoinErrorsNameTheCause(t *testing.T) {
	for want, err := range map[string]error{
		"--join lists the bus ports of running nodes (by default, the client port + 10000)": errNobodyToJoin([]string{"10.0.0.1:6379"}, nil, errors.New("connection refused")),
		"points only to this node":                  errNobodyToJoin([]string{"10.0.0.1"}, nil, nil),
		"start one node with --cluster-enabled yes": errNobodyToJoin([]string{"10.0.0.1"}, []hello{{Node: "x"}}, nil),
	} {
		if !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "%!") {
			t.Errorf("no %q in %q", want, err)
		}
	}
	var out bytes.Buffer
	n, err := New(Options{Machine: newToy(), Logger: slog.New(slog.NewTextHandler(&out, nil)), Join: []string{"file:/nowhere/nodes"}})
	if err != nil {
		t.Fatal(err)
	}
	for range 3 {
		n.peers.joinAddresses()
	}
	if told := strings.Count(out.String(), "/nowhere/nodes"); told != 1 {
		t.Errorf("told %d times: %s", told, out.String())
	}
	dir := t.TempDir()
	if _, err := New(Options{Machine: newToy(), Dir: dir, NodeID: "a"}); err != nil {
		t.Fatal(err)
	}
	if _, err := New(Options{Machine: newToy(), Dir: dir, NodeID: "b"}); err == nil || !strings.Contains(err.Error(), "its own --dir") {
		t.Errorf("another node's dir: %v", err)
	}
}

func TestUnansweredJoinIsAWarning(t *testing.T) {
	virtual(t, func(t *testing.T) {
		var out bytes.Buffer
		logger := slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelWarn}))
		n := start(t, Options{Logger: logger, Join: []string{"127.0.0.1"}, JoinPort: 16380})
		time.Sleep(joinWarnAfter + joinWarnEvery*3/2)
		n.Close()
		if log := out.String(); strings.Count(log, "no address in --join responds") != 2 || !strings.Contains(log, "127.0.0.1:16380") {
			t.Errorf("want two warnings with the addresses, got %s", log)
		}
	})
}

// TestNewControllerKnowsHowLongANodeIsSilent: the meta group's leader may change more often
// than dead-after.
func TestNewControllerKnowsHowLongANodeIsSilent(t *testing.T) {
	suite.Virtual(t, func(t *testing.T) {
		c := idleController(t, Options{})
		book := c.peers.Book()
		c.leadershipChanged(true)
		book.heard("gone", 7, "10.0.0.1:1")
		book.missed("gone", 6) // of an earlier life: not this one
		time.Sleep(2 * time.Hour)
		c.since = time.Now().Add(-time.Hour)
		if h := c.health("gone", time.Now()); h.Alive || h.DeadFor != time.Hour {
			t.Errorf("before it was missed: %+v", h)
		}
		book.missed("gone", 7)
		time.Sleep(2 * time.Hour)
		book.missed("gone", 7) // not from now on
		now := time.Now()
		c.since = now.Add(-time.Hour)
		if h := c.health("gone", now); h.Alive || h.DeadFor != 2*time.Hour {
			t.Errorf("missed for two hours, leading for one: %+v", h)
		}
		c.since = now
		if h := c.health("gone", now); h.DeadFor != 0 {
			t.Errorf("it has had no time to report to the new controller: %+v", h)
		}
		c.since = now.Add(-time.Hour)
		book.heard("gone", 8, "10.0.0.1:1")
		if h := c.health("gone", now); h.DeadFor != time.Hour {
			t.Errorf("heard again: %+v", h)
		}
	})
}

// TestANodeThatHasNotJoinedIsNotReady: clients sent to it would get nothing but errors. Only
// nodes that wait for each other are, as some systems start one when the last is ready.
func TestANodeThatHasNotJoinedIsNotReady(t *testing.T) {
	nowhere := fast(Options{Join: []string{"127.0.0.1:1"}})
	if ready, why := start(t, nowhere).Ready(); ready || !strings.Contains(why, "not a member of a cluster yet") {
		t.Errorf("with nobody to join: %v %q", ready, why)
	}
	nowhere.BootstrapExpect = 3
	if ready, why := start(t, nowhere).Ready(); !ready {
		t.Errorf("before a cluster is formed: %q", why)
	}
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
	o := fast(Options{Bind: []string{"0.0.0.0"}})
	o.OpenBus = func(b bus.Options) (*bus.Bus, error) {
		b.Network = everywhere{}
		return bus.Open(b)
	}
	first := start(t, o)
	eventually(t, 10*time.Second, "the first node in its topology", func() string {
		for _, m := range first.Topology().Nodes {
			if ip := net.ParseIP(m.Host); ip != nil && !ip.IsUnspecified() {
				return ""
			}
		}
		return fmt.Sprintf("%+v", first.Topology().Nodes)
	})
}

// TestANodeOfSeveralNamesKeepsItsConnections: it was dialled by one, says another of itself
// or none at all, and gossip tells a third.
func TestANodeOfSeveralNamesKeepsItsConnections(t *testing.T) {
	suite.Extended(t)
	t.Parallel()
	a := start(t, fast(Options{NodeID: "a"}))
	b := start(t, fast(Options{NodeID: "b", Join: []string{a.Addr()}}))
	eventually(t, 20*time.Second, "two nodes", formed(2, a, b))
	b.proc.Bus().Handle(200, func(r bus.Request) {
		time.AfterFunc(100*time.Millisecond, func() { r.Reply(nil) })
	})
	_, port, _ := net.SplitHostPort(b.Addr()) //nolint:errcheck // the bus's own
	answered := make(chan error, 1)
	a.proc.Bus().CallAsync("b", 200, nil, 5*time.Second, func(_ []byte, err error) { answered <- err })
	for _, name := range []string{b.Addr(), "", "localhost:" + port, ""} {
		a.peers.Book().heard("b", b.Incarnation(), name)
	}
	if err := <-answered; err != nil {
		t.Error(err)
	}
}
