package bus

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// yard opens buses that know each other.
type yard struct {
	t     testing.TB
	buses map[NodeID]*Bus
	mu    sync.Mutex
}

func newYard(t testing.TB) *yard { return &yard{t: t, buses: map[NodeID]*Bus{}} }

func (y *yard) open(node NodeID, change ...func(*Options)) *Bus {
	y.t.Helper()
	o := Options{Self: node, Incarnation: 1, Listen: "127.0.0.1:0", ClusterName: "test", ClusterID: "id-1"}
	for _, f := range change {
		f(&o)
	}
	b, err := Open(o)
	if err != nil {
		y.t.Fatal(err)
	}
	b.SetResolver(y.addr)
	y.mu.Lock()
	y.buses[node] = b
	y.mu.Unlock()
	y.t.Cleanup(func() { b.Close() })
	return b
}

func (y *yard) addr(node NodeID) string {
	y.mu.Lock()
	defer y.mu.Unlock()
	if b := y.buses[node]; b != nil {
		return b.Addr()
	}
	return ""
}

func echo(r Request) { r.Reply(r.Body) }

func within(t testing.TB, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	t.Cleanup(cancel)
	return ctx
}

func eventually(t testing.TB, what string, f func() bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
		if f() {
			return
		}
	}
	t.Fatalf("never: %s", what)
}

func TestACallGetsItsAnswer(t *testing.T) {
	y := newYard(t)
	a, b := y.open("a"), y.open("b")
	b.Handle(1, func(r Request) { r.Reply([]byte(r.From + ":" + string(r.Body))) })
	got, err := a.Call(within(t, time.Second), "b", 1, []byte("hello"))
	if err != nil || string(got) != "a:hello" {
		t.Fatalf("got %q, %v", got, err)
	}
	if got, err = a.Call(within(t, time.Second), "a", 1, nil); !errors.Is(err, ErrUnsent) {
		t.Fatalf("a call to oneself without a handler: %q, %v", got, err)
	}
}

func TestCallsArriveInOrderHoweverLong(t *testing.T) {
	y := newYard(t)
	a, b := y.open("a"), y.open("b")
	var next atomic.Int64
	var bad atomic.Int64
	b.Handle(1, func(r Request) {
		n := int64(binary.LittleEndian.Uint64(r.Body))
		if n != next.Add(1)-1 {
			bad.Add(1)
		}
		r.Reply(r.Body[:8])
	})
	var wg sync.WaitGroup
	for i := range 300 {
		size := 8
		if i%50 == 7 {
			size = 3 << 20
		}
		if i%50 == 9 {
			size = 100_000
		}
		body := make([]byte, size)
		binary.LittleEndian.PutUint64(body, uint64(i))
		wg.Add(1)
		a.CallAsync("b", 1, body, 0, func(got []byte, err error) {
			if err != nil || binary.LittleEndian.Uint64(got) != uint64(i) {
				t.Errorf("call %d: %v, %v", i, got, err)
			}
			wg.Done()
		})
	}
	wg.Wait()
	if bad.Load() != 0 {
		t.Fatalf("%d calls out of order", bad.Load())
	}
	eventually(t, "nothing is left over", func() bool { // the answer may come before the writer has counted
		s := a.Stats()
		return s.Queued == 0 && s.Calls == 0
	})
}

func TestLongBodiesGoBothWays(t *testing.T) {
	y := newYard(t)
	a, b := y.open("a"), y.open("b")
	b.Handle(1, func(r Request) { r.Reply(append([]byte(nil), r.Body...)) })
	body := make([]byte, 20<<20)
	for i := range body {
		body[i] = byte(i * 7 >> 3)
	}
	got, err := a.Call(within(t, 20*time.Second), "b", 1, body)
	if err != nil || !bytes.Equal(got, body) {
		t.Fatalf("%d bytes back, %v", len(got), err)
	}
	if _, err := a.Call(within(t, time.Second), "b", 1, make([]byte, 1<<30)); !errors.Is(err, ErrUnsent) || !errors.Is(err, ErrTooLarge) {
		t.Fatalf("a body over the limit: %v", err)
	}
}

func TestErrorsTellUnsentFromUnknown(t *testing.T) {
	y := newYard(t)
	a, b := y.open("a"), y.open("b")
	entered := make(chan struct{}, 1)
	b.Handle(1, func(Request) { entered <- struct{}{} }) // never answers
	b.Handle(2, func(r Request) { r.Refuse("not now") })
	check := func(what string, err, want error) {
		t.Helper()
		if !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", what, err, want)
		}
	}
	_, err := a.Call(within(t, time.Second), "nobody", 1, nil)
	check("a node without address", err, ErrUnsent)
	_, err = a.Call(within(t, time.Second), "b", 99, nil)
	check("a kind without handler", err, ErrUnsent)
	_, err = a.Call(within(t, time.Second), "b", 2, nil)
	if check("refused by the handler", err, ErrUnsent); !strings.Contains(err.Error(), "not now") {
		t.Errorf("the reason is lost: %v", err)
	}
	_, err = a.Call(within(t, 150*time.Millisecond), "b", 1, nil)
	check("no answer in time", err, ErrUnknown)
	<-entered
	done := make(chan error, 1)
	a.CallAsync("b", 1, nil, 0, func(_ []byte, err error) { done <- err })
	<-entered
	b.Close()
	check("closed while it was handled", <-done, ErrUnknown)
	_, err = a.Call(within(t, time.Second), "b", 1, nil)
	check("nobody listens", err, ErrUnsent)
	a.CallAsync("b", 1, nil, 100*time.Millisecond, func(_ []byte, err error) { done <- err })
	check("async, nobody listens", <-done, ErrUnsent)
}

func TestAnotherNodeAtTheAddressIsRefused(t *testing.T) {
	y := newYard(t)
	a, b := y.open("a"), y.open("b")
	b.Handle(1, echo)
	a.SetResolver(func(NodeID) string { return b.Addr() })
	_, err := a.Call(within(t, time.Second), "c", 1, nil)
	if !errors.Is(err, ErrUnsent) || !errors.Is(err, ErrRefused) {
		t.Fatal(err)
	}
}

func TestRefusalsKeepTheirAdviceAndAreBounded(t *testing.T) {
	y := newYard(t)
	a, b := y.open("a"), y.open("b")
	other := y.open("other", func(o *Options) { o.ClusterName = "production-europe-west" })
	if _, err := other.Call(within(t, 5*time.Second), "b", 1, nil); err == nil || !strings.Contains(err.Error(), "on all nodes") {
		t.Errorf("the refusal of a handshake is cut off: %v", err)
	}
	b.Handle(1, func(r Request) { r.Refuse(strings.Repeat("#", 4*maxPeerText)) })
	if _, err := a.Call(within(t, 5*time.Second), "b", 1, nil); err == nil || strings.Count(err.Error(), "#") != maxPeerText {
		t.Errorf("a long refusal is not limited to %d bytes: %v", maxPeerText, err)
	}
}

func TestAPeerThatRestartsIsFoundAgain(t *testing.T) {
	y := newYard(t)
	a, b := y.open("a"), y.open("b")
	b.Handle(1, echo)
	if _, err := a.Call(within(t, time.Second), "b", 1, nil); err != nil {
		t.Fatal(err)
	}
	b.Close()
	y.open("b", func(o *Options) { o.Incarnation = 2 }).Handle(1, echo)
	eventually(t, "the new life answers", func() bool {
		_, err := a.Call(within(t, time.Second), "b", 1, nil)
		return err == nil
	})
}

// TestGroupsAndCallsShareConnectionsToANodeThatMoved: each of a kind takes the other's place.
func TestGroupsAndCallsShareConnectionsToANodeThatMoved(t *testing.T) {
	y := newYard(t)
	a, b := y.open("a"), y.open("b")
	b.Handle(1, echo)
	from, to := a.Transport(1, ServerID("a", "1", 1), 1), b.Transport(1, ServerID("b", "1", 1), 1)
	to.SetIntercept(func(rpc *raft.RPC) bool {
		rpc.Respond(&raft.AppendEntriesResponse{Success: true}, nil)
		return false
	})
	both := func() {
		t.Helper()
		req := &raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 1}
		if err := from.AppendEntries(to.local, "", req, new(raft.AppendEntriesResponse)); err != nil {
			t.Errorf("an append: %v", err)
		}
		if _, err := a.Call(within(t, time.Second), "b", 1, nil); err != nil {
			t.Errorf("a call: %v", err)
		}
	}
	both()
	a.Forget("b") // it said that it lives elsewhere now
	before := a.serial.Load()
	for range 5 {
		both()
	}
	if dialled := a.serial.Load() - before; dialled != 1 {
		t.Errorf("%d connections were dialled", dialled)
	}
}

func TestNonMembersReachOnlyOpenHandlers(t *testing.T) {
	y := newYard(t)
	var log logged
	member := y.open("m", log.option)
	joiner := y.open("j", func(o *Options) { o.ClusterID = "" })
	other := y.open("o", func(o *Options) { o.ClusterID = "id-2" })
	named := y.open("n", func(o *Options) { o.ClusterName = "prod" })
	member.Handle(1, echo)
	member.HandleStranger(2, func(r Request) { r.Reply([]byte(r.Peer.ClusterID)) })
	_, err := joiner.Call(within(t, time.Second), "m", 1, nil)
	if !errors.Is(err, ErrUnsent) {
		t.Errorf("a stranger's call: %v", err)
	}
	answer, peer, err := joiner.CallAddr(within(t, time.Second), member.Addr(), 2, nil)
	if err != nil || string(answer) != "" || peer.Node != "m" || peer.ClusterID != "id-1" {
		t.Errorf("join: %q %+v %v", answer, peer, err)
	}
	for range 3 {
		time.Sleep(2 * dialPause)
		for _, b := range []*Bus{other, named} {
			if _, err := b.Call(within(t, time.Second), "m", 2, nil); !errors.Is(err, ErrRefused) || !errors.Is(err, ErrUnsent) {
				t.Errorf("%s: %v", b.Self(), err)
			}
		}
	}
	joiner.SetClusterID("id-1")
	eventually(t, "the joiner is a member", func() bool {
		_, err := joiner.Call(within(t, time.Second), "m", 1, nil)
		return err == nil
	})
	eventually(t, "they are refused again and again", func() bool { return member.Stats().Refused >= 6 })
	if n := log.count(); n != 2 {
		t.Errorf("logged %d times, want once a cause: %s", n, log.text())
	}
	if s := member.Stats(); s.Strangers != 1 {
		t.Errorf("%+v", s)
	}
}

// TestACallToAnAddressIsNoLink: who goes through the links asks their nodes whether they
// respond, and an address is none.
func TestACallToAnAddressIsNoLink(t *testing.T) {
	y := newYard(t)
	a, b := y.open("a"), y.open("b")
	asked, answer := make(chan struct{}), make(chan struct{})
	b.HandleStranger(2, func(r Request) {
		close(asked)
		go func() { <-answer; r.Reply(nil) }()
	})
	ended := make(chan error, 1)
	go func() {
		_, _, err := a.CallAddr(within(t, 10*time.Second), b.Addr(), 2, nil)
		ended <- err
	}()
	<-asked
	if links := a.Links(); len(links) > 0 {
		t.Errorf("links: %+v", links)
	}
	close(answer)
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

// logged counts log lines.
type logged struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (l *logged) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.Write(p)
}

func (l *logged) option(o *Options) { o.Log = slog.New(slog.NewTextHandler(l, nil)) }
func (l *logged) text() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.String()
}
func (l *logged) count() int { return strings.Count(l.text(), "\n") }

func TestAFullQueueIsBusyNotEndless(t *testing.T) {
	y := newYard(t)
	a := y.open("a", func(o *Options) { o.MaxQueued = 1 << 20 })
	deaf, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer deaf.Close()
	a.SetResolver(func(NodeID) string { return deaf.Addr().String() }) // accepts, says nothing
	var busy, other atomic.Int64
	calls := int64(0)
	for ; calls < 200 || busy.Load() == 0 && calls < 100_000; calls++ { // a slow machine gives some up meanwhile
		a.CallAsync("b", 1, make([]byte, 30_000), time.Second, func(_ []byte, err error) {
			if errors.Is(err, ErrBusy) && errors.Is(err, ErrUnsent) {
				busy.Add(1)
			} else if err != nil {
				other.Add(1)
			}
		})
	}
	if q := a.Stats().Queued; q > 2<<20 || busy.Load() == 0 {
		t.Fatalf("%d bytes wait, %d busy", q, busy.Load())
	}
	eventually(t, "all were told", func() bool { return busy.Load()+other.Load() == calls })
}

// TestOrderHoldsAcrossConnections breaks connections under calls that are sent
// one after another: whatever arrives, arrives in order.
func TestOrderHoldsAcrossConnections(t *testing.T) {
	y := newYard(t)
	a, b := y.open("a"), y.open("b")
	var last, handled, bad atomic.Int64
	b.Handle(1, func(r Request) {
		n := int64(binary.LittleEndian.Uint64(r.Body))
		if handled.Add(1)%50 == 0 {
			time.Sleep(3 * time.Millisecond) // so that it is behind when its connection breaks
		}
		if last.Swap(n) >= n {
			bad.Add(1)
		}
		r.Reply(nil)
	})
	var failed atomic.Int64
	var wg sync.WaitGroup
	for i := range uint64(20_000) {
		if i%2000 == 0 { // let a connection stand again, so that calls are under way on it
			eventually(t, "it is connected", func() bool {
				_, err := a.Call(within(t, time.Second), "b", 99, nil)
				return err != nil && strings.Contains(err.Error(), "unsupported request")
			})
		}
		wg.Add(1)
		a.CallAsync("b", 1, binary.LittleEndian.AppendUint64(nil, i+1), 0, func(_ []byte, err error) {
			if err != nil {
				failed.Add(1)
			}
			wg.Done()
		})
		if i%2000 == 1999 {
			for before := handled.Load(); handled.Load() < before+100 && handled.Load() < int64(i); {
				time.Sleep(time.Millisecond)
			}
			if c := a.peer("b").conns[slotCalls].Load(); c != nil {
				c.fail(errors.New("test"))
			}
		}
	}
	wg.Wait()
	if bad.Load() != 0 || handled.Load() == 0 {
		t.Fatalf("%d of %d out of order; %d failed", bad.Load(), handled.Load(), failed.Load())
	}
}
