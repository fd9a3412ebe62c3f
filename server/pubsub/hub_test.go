package pubsub

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// ear is a client that keeps what it is sent.
type ear struct {
	proto int
	mu    sync.Mutex
	heard []string // guarded by mu
}

func (e *ear) Proto() int { return e.proto }

func (e *ear) Send(b []byte) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.heard = append(e.heard, strings.ReplaceAll(string(b), "\r\n", " "))
}

// told returns what was heard since the last call.
func (e *ear) told() []string {
	e.mu.Lock()
	defer e.mu.Unlock()
	heard := e.heard
	e.heard = nil
	return heard
}

// hub returns a hub that counts what its subscriptions take.
func hub(spread func([]byte)) (*Hub, *atomic.Int64) {
	var held atomic.Int64
	return NewHub(Options{Charge: func(delta int64) { held.Add(delta) }, Spread: spread}), &held
}

func expect(t *testing.T, what string, got, want any) {
	t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("%s: %q, want %q", what, got, want)
	}
}

func TestMessagesReachSubscribers(t *testing.T) {
	h, _ := hub(nil)
	by2, by3 := &ear{proto: 2}, &ear{proto: 3}
	old, young := h.NewSubscriber(by2), h.NewSubscriber(by3)
	say := func(m Message, want int) {
		t.Helper()
		expect(t, "subscribers", h.Publish(m), want)
	}
	say(Message{Channel: []byte("news"), Payload: []byte("x")}, 0)

	old.Add(Channels, "news")
	young.Add(Patterns, "n*")
	young.Add(Shards, "news")
	say(Message{Channel: []byte("news"), Payload: []byte("hi")}, 2)
	expect(t, "RESP2", by2.told(), []string{"*3 $7 message $4 news $2 hi "})
	expect(t, "RESP3", by3.told(), []string{">4 $8 pmessage $2 n* $4 news $2 hi "})

	say(Message{Channel: []byte("news"), Payload: []byte("s"), Sharded: true}, 1)
	expect(t, "sharded", by3.told(), []string{">3 $8 smessage $4 news $1 s "})
	expect(t, "channels do not hear it", len(by2.told()), 0)

	young.Remove(Patterns, "n*")
	old.Close()
	say(Message{Channel: []byte("news"), Payload: []byte("x")}, 0)
}

func TestWhoLeavesIsForgotten(t *testing.T) {
	h, held := hub(nil)
	s := h.NewSubscriber(&ear{proto: 2})
	for _, k := range []Kind{Channels, Patterns, Shards} {
		for _, name := range []string{"b", "a", "a"} {
			s.Add(k, name)
		}
		expect(t, "names", s.Names(k), []string{"a", "b"})
		expect(t, "count", s.Count(k), 2)
		expect(t, "of the hub", h.Len(k), 2)
		expect(t, "listens", []bool{s.Listens(k, "a"), s.Listens(k, "c")}, []bool{true, false})
	}
	if s.Bytes() != held.Load() || held.Load() < 6*300 {
		t.Errorf("the client holds %d bytes, the hub was charged %d", s.Bytes(), held.Load())
	}
	s.Remove(Channels, "never")
	s.Close()
	for _, k := range []Kind{Channels, Patterns, Shards} {
		expect(t, "left", []int{s.Count(k), h.Len(k)}, []int{0, 0})
	}
	expect(t, "bytes", []int64{s.Bytes(), held.Load()}, []int64{0, 0})
}

func TestChannelsAreListed(t *testing.T) {
	h, _ := hub(nil)
	a, b := h.NewSubscriber(&ear{}), h.NewSubscriber(&ear{})
	a.Add(Channels, "one")
	b.Add(Channels, "one")
	b.Add(Channels, "two")
	b.Add(Shards, "three")
	names := h.Names(false, nil)
	slices.Sort(names)
	expect(t, "all", names, []string{"one", "two"})
	expect(t, "matching", h.Names(false, []byte("t*")), []string{"two"})
	expect(t, "sharded", h.Names(true, nil), []string{"three"})
	expect(t, "subscribers", []int{h.Count(false, []byte("one")), h.Count(false, []byte("three"))}, []int{2, 0})
}

// TestMessagesReachSubscribersOfOtherNodesOnce has two hubs publish for each other.
func TestMessagesReachSubscribersOfOtherNodesOnce(t *testing.T) {
	var there *Hub
	here, _ := hub(func(b []byte) { there.Receive("peer", b) })
	there, _ = hub(func([]byte) { t.Error("what came from elsewhere is sent on") })
	e := &ear{proto: 2}
	s := there.NewSubscriber(e)
	s.Add(Channels, "c")
	s.Add(Shards, "c")
	here.Publish(Message{Channel: []byte("c"), Payload: []byte("x")})
	here.Publish(Message{Channel: []byte("c"), Payload: nil, Sharded: true})
	expect(t, "heard", e.told(), []string{"*3 $7 message $1 c $1 x ", "*3 $8 smessage $1 c $0  "})
	there.Receive("peer", []byte{0, 200})
	there.Receive("peer", nil)
	expect(t, "of what is torn", len(e.told()), 0)
}

// TestWhoAnnouncesWaitsForNoPattern holds up who publishes while events are announced
// that many patterns are matched with: they come later, in their order, and so do those
// behind them that are matched with few.
func TestWhoAnnouncesWaitsForNoPattern(t *testing.T) {
	var gate sync.Mutex
	var got bytes.Buffer
	done := make(chan struct{})
	h, _ := hub(func(b []byte) {
		gate.Lock()
		defer gate.Unlock()
		if got.WriteByte(b[len(b)-1]); b[len(b)-1] == 'z' {
			close(done)
		}
	})
	h.NewSubscriber(&ear{proto: 2}).Add(Patterns, strings.Repeat("p", 8<<10)+"*")
	long := []byte(strings.Repeat("y", 1<<10))
	if !h.Floods(long) || h.Floods([]byte("short")) {
		t.Fatal("a long name is published at once, or a short one is not")
	}
	gate.Lock()
	for c := byte('a'); c < 'z'; c++ {
		h.Announce(long, []byte{c})
	}
	h.Announce([]byte("short"), []byte("z"))
	gate.Unlock()
	<-done
	expect(t, "order", got.String(), "abcdefghijklmnopqrstuvwxyz")
}
