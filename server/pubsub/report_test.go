package pubsub

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// link is a hub that reports to another hub in virtual time.
type link struct {
	from, to         *Hub
	down             atomic.Bool
	latency          atomic.Int64
	updates, charged atomic.Int64
}

func withLink(t *testing.T, test func(*testing.T, *link)) {
	synctest.Test(t, func(t *testing.T) {
		l := new(link)
		l.from, _ = hub(nil)
		l.to = NewHub(Options{Charge: func(int64) {}, ChargeRemote: func(n int64) { l.charged.Add(n) }})
		go l.from.Report(t.Context(), NewFlusher(), func(update []byte) bool {
			if len(update) > 2*updateBytes {
				t.Errorf("update of %d bytes", len(update))
			}
			l.updates.Add(1)
			wait(t.Context(), nil, time.After(time.Duration(l.latency.Load())))
			return !l.down.Load() && l.to.ApplyReport("from", update)
		})
		test(t, l)
	})
}

func subscribeTo(h *Hub, k Kind, names ...string) *Subscriber {
	s := h.NewSubscriber(&ear{proto: 2})
	for _, name := range names {
		s.Add(k, name)
	}
	return s
}

func TestClusterViewAddsOtherNodes(t *testing.T) {
	withLink(t, func(t *testing.T, l *link) {
		for _, h := range []*Hub{l.from, l.from, l.to} {
			subscribeTo(h, Channels, "news")
			subscribeTo(h, Patterns, "n*")
			subscribeTo(h, Shards, "news")
		}
		subscribeTo(l.from, Channels, "", "sports")
		other := subscribeTo(l.from, Patterns, "s*")
		time.Sleep(time.Second)
		v, news := l.to.Cluster(), []byte("news")
		expect(t, "NUMSUB", v.Count(false, news), 3)
		expect(t, "NUMPAT", v.NumPatterns(""), 2)
		expect(t, "CHANNELS", v.Names(false, nil), []string{"", "news", "sports"})
		expect(t, "CHANNELS s*", v.Names(false, []byte("s*")), []string{"sports"})
		expect(t, "SHARDCHANNELS", v.Names(true, nil), []string{"news"})
		expect(t, "PUBLISH", v.Publish(Message{Channel: news}), 6)
		expect(t, "SPUBLISH", v.Publish(Message{Channel: news, Sharded: true}), 3)
		expect(t, "local PUBLISH", l.to.Local().Publish(Message{Channel: news}), 2)
		other.Close()
		time.Sleep(time.Second)
		expect(t, "NUMPAT after PUNSUBSCRIBE", l.to.Cluster().NumPatterns(""), 1)
	})
}

func TestUnreachableNodeIsNotCounted(t *testing.T) {
	withLink(t, func(t *testing.T, l *link) {
		s := subscribeTo(l.from, Channels, "0")
		for i, outage := range []time.Duration{StaleAfter + time.Second, StaleAfter + time.Second, time.Minute} {
			time.Sleep(time.Second)
			expect(t, "channels", l.to.Cluster().Names(false, nil), []int{i})
			l.down.Store(true)
			s.Close()
			s.Add(Channels, fmt.Sprint(i+1))
			time.Sleep(outage)
			expect(t, "channels in an outage", l.to.Cluster().Names(false, nil), "[]")
			expect(t, "memory is freed", l.charged.Load() == 0, outage > forgetAfter)
			l.down.Store(false)
		}
	})
}

func TestManyChannelsConvergeAndIdleHubSendsNothing(t *testing.T) {
	withLink(t, func(t *testing.T, l *link) {
		const channels = 2 * backlogSlack
		l.latency.Store(int64(time.Millisecond))
		stays, leaves := subscribeTo(l.from, Channels, "stays"), subscribeTo(l.from, Channels)
		for i := range channels {
			leaves.Add(Channels, fmt.Sprint(i))
		}
		time.Sleep(time.Second)
		expect(t, "channels", len(l.to.Cluster().Names(false, nil)), channels+1)
		expect(t, "listing needs a worker", l.to.Cluster().SlowToList(Channels), true)
		leaves.Close() // overflows the backlog
		for range 1000 {
			time.Sleep(time.Millisecond)
			expect(t, "count during a snapshot", l.to.Cluster().Count(false, []byte("stays")), 1)
		}
		expect(t, "remaining channels", len(l.to.Cluster().Names(false, nil)), 1)
		stays.Close()
		time.Sleep(time.Second)
		expect(t, "memory", l.charged.Load(), 0)
		before := l.updates.Load()
		time.Sleep(time.Minute)
		expect(t, "updates without subscribers", l.updates.Load()-before, 0)
	})
}

func TestInvalidUpdatesAreRejected(t *testing.T) {
	withLink(t, func(t *testing.T, l *link) {
		expect(t, "update before a snapshot", l.to.ApplyReport("n", []byte{0, 1}), false)
		expect(t, "snapshot", l.to.ApplyReport("n", []byte{snapshotBegins, 1}), true)
		for name, update := range map[string][]byte{
			"empty": nil, "gap": {0, 3}, "replay": {0, 1}, "unknown kind": {0, 2, 9, 1, 'a', 1}, "truncated": {0, 2, 0, 5, 'a'},
		} {
			expect(t, name, l.to.ApplyReport("n", update), false)
		}
	})
}
