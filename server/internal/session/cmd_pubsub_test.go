package session_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/internal/servertest"
	"github.com/cachedserver/cached/server/pubsub"
)

// TestSubscribersSeeOneOrder has several clients publish at once: every subscriber
// gets all messages of a channel, and in the same order.
func TestSubscribersSeeOneOrder(t *testing.T) {
	srv := startWide(t)
	const publishers, each, listeners = 3, 200, 5
	var subs []*client
	for i := range listeners {
		c := dial(t, srv)
		if i%2 == 1 {
			c.Do("HELLO 3")
		}
		c.Do("SUBSCRIBE news")
		subs = append(subs, c)
	}
	var wg sync.WaitGroup
	for p := range publishers {
		c := dial(t, srv)
		wg.Go(func() {
			for i := range each {
				if got := c.Text(fmt.Sprintf("PUBLISH news %d-%d", p, i)); got != fmt.Sprint("(integer) ", listeners) {
					t.Errorf("PUBLISH: %s", got)
				}
			}
		})
	}
	wg.Wait()
	var first []string
	for i, c := range subs {
		var got []string
		for range publishers * each {
			got = append(got, string(c.Reply().Elems[2].Str))
		}
		if i == 0 {
			first = got
		} else if strings.Join(got, " ") != strings.Join(first, " ") {
			t.Fatalf("listener %d saw another order", i)
		}
	}
}

// TestNoMessageComesAfterTheGoodbye: what was on its way when a client stopped to
// listen comes before the confirmation, so that the reply of the next command is
// not taken for it.
func TestNoMessageComesAfterTheGoodbye(t *testing.T) {
	srv := startWide(t)
	stop := make(chan struct{})
	var wg sync.WaitGroup
	pub := dial(t, srv)
	wg.Go(func() {
		for {
			select {
			case <-stop:
				return
			default:
				pub.Do("PUBLISH a x")
			}
		}
	})
	c := dial(t, srv)
	for range 200 {
		c.Send("SUBSCRIBE a", "UNSUBSCRIBE", "ECHO hello")
		left := false
		for !left {
			left = string(c.Reply().Elems[0].Str) == "unsubscribe"
		}
		if got := string(c.Reply().Str); got != "hello" {
			t.Fatalf("after the goodbye came %q", got)
		}
	}
	close(stop)
	wg.Wait()
}

func TestASlowSubscriberIsCutOff(t *testing.T) {
	srv := start(t, "--client-output-buffer-limit", "pubsub 1mb 0 0")
	slow, pub := dial(t, srv), dial(t, srv)
	slow.Do("SUBSCRIBE a")
	payload := strings.Repeat("x", 100_000)
	servertest.Eventually(t, "the subscriber is gone", func() bool {
		return pub.Text("PUBLISH a "+payload) == "(integer) 0"
	})
	if got := pub.Info("client_output_buffer_limit_disconnections"); got != "1" {
		t.Errorf("disconnections: %s", got)
	}
}

func TestSubscribersThatLeaveAreForgotten(t *testing.T) {
	srv := start(t)
	for range 20 {
		c := dial(t, srv)
		c.Send("SUBSCRIBE a b", "PSUBSCRIBE *", "SSUBSCRIBE s")
		for range 4 {
			c.Reply()
		}
		c.Conn.Close()
	}
	ps := srv.Hub
	servertest.Eventually(t, "all are forgotten", func() bool {
		return ps.Len(pubsub.Channels) == 0 && ps.Len(pubsub.Shards) == 0 && ps.Len(pubsub.Patterns) == 0
	})
}

func TestEvictedKeysAreTold(t *testing.T) {
	if suite.RunsAlone(t) {
		return
	}
	srv := start(t, "--maxmemory", "8mb", "--maxmemory-policy", "allkeys-lru", "--notify-keyspace-events", "Ee")
	sub, c := dial(t, srv), dial(t, srv)
	sub.Do("SUBSCRIBE __keyevent@0__:evicted")
	for i := range 1500 {
		c.Do(fmt.Sprintf("SET k%d %s", i, strings.Repeat("x", 10_000)))
	}
	if r := sub.Reply(); len(r.Elems) != 3 || !strings.HasPrefix(string(r.Elems[2].Str), "k") {
		t.Errorf("got %v", r)
	}
}

// TestAMessageWithManyPatternsLeavesTheLoop publishes where matching would hold up others:
// it runs on a worker, by itself and within a transaction, and all get it.
func TestAMessageWithManyPatternsLeavesTheLoop(t *testing.T) {
	srv := startWide(t)
	sub, c := dial(t, srv), dial(t, srv)
	sub.Do("PSUBSCRIBE *x " + strings.Repeat("p", 8<<10) + "*")
	channel := strings.Repeat("y", 1<<10) + "x"
	floods := srv.Hub.Floods
	if !floods([]byte(channel)) || floods([]byte("short")) {
		t.Error("a long name runs on the loop, or a short one does not")
	}
	if got := c.Text("PUBLISH " + channel + " one"); got != "(integer) 1" {
		t.Errorf("PUBLISH: %s", got)
	}
	c.Do("MULTI")
	c.Do("PUBLISH " + channel + " two")
	c.Do("EXEC")
	sub.Reply() // the second confirmation
	for _, want := range []string{"one", "two"} {
		if got := string(sub.Reply().Elems[3].Str); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// TestEventsThatManyPatternsAreMatchedWithKeepTheirOrder changes a key whose events are
// not published by those who change it.
func TestEventsThatManyPatternsAreMatchedWithKeepTheirOrder(t *testing.T) {
	srv := startWide(t, "--notify-keyspace-events", "KEA")
	sub, c := dial(t, srv), dial(t, srv)
	sub.Do("PSUBSCRIBE __keyspace* " + strings.Repeat("p", 8<<10) + "*")
	sub.Reply() // the second confirmation
	key := strings.Repeat("y", 1<<10)

	for range 20 {
		c.Send("SET "+key+" 1", "INCR "+key, "DEL "+key)
	}
	for range 60 {
		c.Reply()
	}
	for i := range 20 {
		for _, want := range []string{"set", "incrby", "del"} {
			if got := string(sub.Reply().Elems[3].Str); got != want {
				t.Fatalf("round %d: got %s, want %s", i, got, want)
			}
		}
	}
}

// TestSubscriptionsCountAsTheirClients subscribes to more than clients may hold: the
// client is closed, and all that it took is given back.
func TestSubscriptionsCountAsTheirClients(t *testing.T) {
	srv := start(t, "--maxmemory", "1gb", "--maxmemory-clients", "4mb")
	before := srv.HeldByClients.Load()
	c := dial(t, srv)
	for i := range 200 {
		var names strings.Builder
		for k := range 100 {
			fmt.Fprintf(&names, " p%d-%d*", i, k)
		}
		if _, err := fmt.Fprintf(c.Conn, "PSUBSCRIBE%s\r\n", names.String()); err != nil {
			break
		}
	}
	servertest.Eventually(t, "the client is closed", func() bool { return srv.Sessions().Figures().Evicted == 1 })
	servertest.Eventually(t, "its patterns are gone", func() bool { return srv.Hub.Len(pubsub.Patterns) == 0 })
	servertest.Eventually(t, "its memory is given back", func() bool { return srv.HeldByClients.Load() <= before })
}
