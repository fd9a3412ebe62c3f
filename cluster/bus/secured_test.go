package bus_test

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/secret"
)

func ring(s *secret.Secret) secret.Ring {
	if s == nil {
		return nil
	}
	return secret.Ring{s}
}

// guarded opens a bus with a secret; only: it takes nobody who does not know it.
func guarded(t *testing.T, name string, s *secret.Secret, only bool) *bus.Bus {
	t.Helper()
	b, err := bus.Open(bus.Options{Self: name, Incarnation: 1, Listen: "127.0.0.1:0", ClusterName: "test", ClusterID: "id", Secrets: ring(s), AllowClear: !only,
		DialTimeout: time.Minute, CallTimeout: time.Minute}) // nothing here ends by them
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { b.Close() })
	b.Handle(1, func(r bus.Request) { r.Reply(bytes.Clone(r.Body)) })
	return b
}

func TestSecretDecidesWhoConnects(t *testing.T) {
	ours, other := secret.New(), secret.New()
	same, err := secret.Parse(ours.Text())
	if err != nil {
		t.Fatal(err)
	}
	const refused = "cluster-secret"
	for _, x := range []struct {
		name             string
		caller, listener *secret.Secret
		proves, requires bool
		fails            string
	}{
		{"both know it", same, ours, true, true, ""},
		{"the caller finds out that it has to prove it", same, ours, false, true, ""},
		{"the listener does not require it yet", same, ours, true, false, ""},
		{"neither requires it yet", same, ours, false, false, ""},
		{"a listener that does not require it takes clear connections", nil, ours, false, false, ""},
		{"another secret", other, ours, true, true, refused},
		{"another secret, found out", other, ours, false, true, refused},
		{"another secret, not required", other, ours, true, false, refused},
		{"no secret", nil, ours, false, true, refused},
		{"the listener has none", ours, nil, true, false, refused},
	} {
		t.Run(x.name, func(t *testing.T) {
			t.Parallel()
			from, to := guarded(t, "a", x.caller, x.proves), guarded(t, "b", x.listener, x.requires)
			from.SetResolver(func(bus.NodeID) string { return to.Addr() })
			body := bytes.Repeat([]byte("x"), 1<<20)
			got, err := from.Call(t.Context(), "b", 1, body)
			switch {
			case x.fails == "" && (err != nil || !bytes.Equal(got, body)):
				t.Errorf("%d bytes, %v", len(got), err)
			case x.fails != "" && (!errors.Is(err, bus.ErrUnsent) || !strings.Contains(err.Error(), x.fails)):
				t.Errorf("%v, want one that names %s", err, x.fails)
			}
		})
	}
}

// TestSecretIsNotTakenFromATamperedText has each changed letter found.
func TestSecretIsNotTakenFromATamperedText(t *testing.T) {
	text := secret.New().Text()
	if s, err := secret.Parse(" " + text + "\r\n"); err != nil || s.Text() != text {
		t.Errorf("%v, %v", s, err)
	}
	for i := range text {
		for _, c := range []string{"", "A", "b", "-", "é"} {
			changed := text[:i] + c + text[i+1:]
			if _, err := secret.Parse(changed); changed != text && !errors.Is(err, secret.ErrText) {
				t.Errorf("letter %d as %q: %v", i, c, err)
			}
		}
	}
}

func TestRequiringTheSecretEndsClearConnections(t *testing.T) {
	s := secret.New()
	a, b := guarded(t, "a", s, false), guarded(t, "b", s, false)
	a.SetResolver(func(bus.NodeID) string { return b.Addr() })
	b.SetResolver(func(bus.NodeID) string { return a.Addr() })
	works := func(from *bus.Bus, to string) {
		t.Helper()
		if got, err := from.Call(t.Context(), to, 1, []byte("x")); err != nil || string(got) != "x" {
			t.Errorf("%s to %s: %q, %v", from.Self(), to, got, err)
		}
	}
	works(a, "b")
	a.RequireSecret() // b has not heard of it yet
	works(a, "b")
	works(b, "a")
	b.RequireSecret()
	works(a, "b")
	works(b, "a")
	stranger := guarded(t, "c", nil, false)
	for end := time.Now().Add(time.Minute); b.Stats().Refused == 0; time.Sleep(10 * time.Millisecond) {
		if _, err := stranger.Gossip().WriteToAddress([]byte("x"), memberlist.Address{Addr: b.Addr(), Name: "b"}); err != nil || time.Now().After(end) {
			t.Fatalf("no datagram was refused: %v", err)
		}
	}
	if n := b.Stats().PacketsIn; n != 0 {
		t.Errorf("%d datagrams were taken in", n)
	}
}

// TestProofsHoldOnOneConnectionOnly leads a node's connections back to it, and
// plays what was recorded of one to another.
func TestProofsHoldOnOneConnectionOnly(t *testing.T) {
	s := secret.New()
	a, b := guarded(t, "a", s, true), guarded(t, "b", s, true)
	var target atomic.Pointer[string]
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	sent := make(chan []byte, 16)
	go func() { // passes bytes on and keeps those of the caller
		for {
			near, err := l.Accept()
			if err != nil {
				return
			}
			far, err := net.Dial("tcp", *target.Load())
			if err != nil {
				near.Close()
				continue
			}
			go func() { io.Copy(near, far); near.Close() }()
			go func() {
				var kept bytes.Buffer
				io.Copy(far, io.TeeReader(near, &kept))
				far.Close()
				sent <- kept.Bytes()
			}()
		}
	}()
	a.SetResolver(func(bus.NodeID) string { return l.Addr().String() })
	own := a.Addr()
	target.Store(&own)
	if _, err := a.Call(t.Context(), "b", 1, []byte("x")); !errors.Is(err, bus.ErrUnsent) {
		t.Errorf("led back to itself: %v", err)
	}
	there := b.Addr()
	target.Store(&there)
	for end := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) { // a refused peer is left alone for a moment
		if got, err := a.Call(t.Context(), "b", 1, []byte("x")); err == nil && string(got) == "x" {
			break
		} else if time.Now().After(end) {
			t.Fatalf("%q, %v", got, err)
		}
	}
	a.Close()
	refused := b.Stats().Refused
	for range 2 {
		recorded := <-sent
		nc, err := net.Dial("tcp", there)
		if err != nil {
			t.Fatal(err)
		}
		nc.Write(recorded) //nolint:errcheck // it may have been closed already
		nc.SetReadDeadline(time.Now().Add(time.Minute))
		io.Copy(io.Discard, nc) //nolint:errcheck // ends when b closes
		nc.Close()
	}
	for end := time.Now().Add(time.Minute); b.Stats().Refused < refused+1; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("a recorded call was not refused")
		}
	}
}

// heldNetwork holds back the first answer of each accepted connection.
type heldNetwork struct {
	bus.System
	answering, release chan struct{}
}

type heldListener struct {
	net.Listener
	n *heldNetwork
}

type heldConn struct {
	net.Conn
	n    *heldNetwork
	once sync.Once
}

func (n *heldNetwork) Listen(addr string) (net.Listener, net.PacketConn, error) {
	l, p, err := n.System.Listen(addr)
	return &heldListener{l, n}, p, err
}

func (l *heldListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return &heldConn{Conn: c, n: l.n}, err
}

func (c *heldConn) Write(b []byte) (int, error) {
	c.once.Do(func() {
		c.n.answering <- struct{}{}
		<-c.n.release
	})
	return c.Conn.Write(b)
}

// TestClearConnectionEndsWithTheSwitch has one greeted just before the secret is required.
func TestClearConnectionEndsWithTheSwitch(t *testing.T) {
	n := &heldNetwork{answering: make(chan struct{}, 16), release: make(chan struct{})}
	b, err := bus.Open(bus.Options{Self: "b", Listen: "127.0.0.1:0", ClusterName: "test", ClusterID: "id", Secrets: ring(secret.New()), AllowClear: true, Network: n})
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	b.Handle(1, func(r bus.Request) { r.Reply(bytes.Clone(r.Body)) })
	clear := guarded(t, "c", nil, false)
	clear.SetResolver(func(bus.NodeID) string { return b.Addr() })
	failed := make(chan error, 1)
	go func() {
		_, err := clear.Call(t.Context(), "b", 1, []byte("x"))
		failed <- err
	}()
	<-n.answering
	b.RequireSecret()
	close(n.release)
	if err := <-failed; err == nil {
		t.Error("a clear call was answered")
	}
}

func TestClearStreamEndsWithTheSwitch(t *testing.T) {
	a, b := guarded(t, "a", nil, false), guarded(t, "b", secret.New(), false)
	came := make(chan net.Conn, 1)
	go func() { came <- <-b.Gossip().StreamCh() }()
	nc, err := a.Gossip().DialAddressTimeout(memberlist.Address{Addr: b.Addr()}, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	stream := <-came
	b.RequireSecret()
	nc.Write([]byte("x")) //nolint:errcheck // it may be closed already
	stream.SetReadDeadline(time.Now().Add(time.Minute))
	if n, err := stream.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a clear stream brings %d bytes, %v", n, err)
	}
}
