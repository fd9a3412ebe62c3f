package clustered

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func TestNearCaches(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	c := testcluster.RunInProcess(t)
	c.Run("NearCachesHearOfChangesOnOtherNodes", nearCachesHearOfChangesOnOtherNodes)
	c.Run("NearCachesByPrefixHearOfChangesOnOtherNodes", nearCachesByPrefixHearOfChangesOnOtherNodes)
	c.Run("NoLoopHoldsOnEveryNode", noLoopHoldsOnEveryNode)
	c.Run("EventsOfKeysAreToldOnceOnEveryNode", eventsOfKeysAreToldOnceOnEveryNode)
	c.Run("NearCachesForgetALostLeadersKeys", nearCachesForgetALostLeadersKeys) // last, because it closes a node
}

// caching is a client that caches what it reads, as CLIENT TRACKING lets it.
type caching struct {
	*harness.Wire
	t     testing.TB
	cache map[string]string
}

func dialCaching(c *testcluster.InProcess, i int, how ...string) *caching {
	w := &caching{harness.DialWire(c.T, c.Nodes[i].Addr()), c.T, map[string]string{}}
	w.Do(c.T, "HELLO 3")
	if got := w.Do(c.T, strings.TrimSpace("CLIENT TRACKING ON "+strings.Join(how, " "))); got != "OK" {
		c.T.Fatalf("CLIENT TRACKING: %s", got)
	}
	return w
}

// next returns the next reply, and takes in all that is pushed before it.
func (w *caching) next() string {
	for {
		got := w.Reply(w.t)
		if !strings.Contains(got, "invalidate") {
			return got
		}
		w.forget(got)
	}
}

func (w *caching) forget(push string) {
	if strings.Contains(push, "(nil)") || strings.Contains(push, "(null)") {
		clear(w.cache)
		return
	}
	for key := range w.cache {
		if strings.Contains(push, fmt.Sprintf("%q", key)) {
			delete(w.cache, key)
		}
	}
}

func (w *caching) get(key string) string {
	if v, there := w.cache[key]; there {
		return v
	}
	w.Send("GET", key)
	v := w.next()
	w.cache[key] = v
	return v
}

// settle takes in what has come.
func (w *caching) settle() {
	w.Send("PING")
	for w.next() != "PONG" {
	}
}

func nearCachesHearOfChangesOnOtherNodes(t *testing.T, c *testcluster.InProcess) {
	for i := range c.Nodes {
		near, far := dialCaching(c, i), harness.DialWire(t, c.Nodes[(i+1)%3].Addr())
		for k := range 30 {
			key := fmt.Sprint("near", i, "-", k)
			far.Do(t, "SET "+key+" old")
			c.Await("a read can be kept", func() bool { // once the news of the SET is through
				near.get(key)
				near.settle()
				return near.cache[key] != ""
			})
			far.Do(t, "SET "+key+" new")
			c.Await("the new value is seen", func() bool {
				near.settle()
				return near.get(key) == `"new"`
			})
		}
	}
	chooser := dialCaching(c, 0, "OPTIN")
	ask := func(words ...string) string { chooser.Send(words...); return chooser.next() }
	for k := range 30 { // some are read here, and some elsewhere
		ask("CLIENT", "CACHING", "YES")
		ask("GET", fmt.Sprint("near0-", k))
		if got := ask("CLIENT", "TRACKINGINFO"); strings.Contains(got, "caching-yes") {
			t.Errorf("what was said of one read holds for the next: %s", got)
		}
	}
}

func nearCachesByPrefixHearOfChangesOnOtherNodes(t *testing.T, c *testcluster.InProcess) {
	near, far := dialCaching(c, 0, "BCAST", "PREFIX", "b:"), harness.DialWire(t, c.Nodes[1].Addr())
	for k := range 20 {
		key := fmt.Sprint("b:", k)
		near.cache[key] = "old"
		far.Do(t, "SET "+key+" new")
		c.Await("a push", func() bool { near.settle(); return near.cache[key] == "" })
	}
}

// noLoopHoldsOnEveryNode has a client with NOLOOP write what it caches, in all the ways
// that a write may take, to partitions that all nodes lead: others are told, and itself is
// not. The mark is news of the same partition that come later. A cache may be in doubt at
// any time, where the machine is slow, so each write has several chances.
func noLoopHoldsOnEveryNode(t *testing.T, c *testcluster.InProcess) {
	near, other, far := dialCaching(c, 0, "NOLOOP"), dialCaching(c, 1), harness.DialWire(t, c.Nodes[2].Addr())
	ways := map[string]struct{ before, own []string }{
		"SET":   {own: []string{"SET %s x"}},
		"SPOP":  {[]string{"SADD %s a b c"}, []string{"SPOP %s"}}, // its effects are replicated, and not it
		"BLPOP": {[]string{"RPUSH %s a"}, []string{"BLPOP %s 0"}},
		"EXEC":  {own: []string{"MULTI", "SET %s x", "EXEC"}},
		"EVAL":  {own: []string{`EVAL "return redis.call('SET', KEYS[1], 'x')" 1 %s`}},
	}
	holds := func(w *caching, keys ...string) {
		c.Await("what is read can be kept", func() bool {
			for _, key := range keys {
				w.Send("TYPE", key)
				w.cache[key] = w.next()
			}
			w.settle()
			return len(w.cache) == len(keys)
		})
	}
	told := func(way, tag string) bool {
		key, mark := "{"+tag+"}key", "{"+tag+"}mark"
		clear(near.cache)
		clear(other.cache)
		for _, command := range ways[way].before {
			far.Do(t, strings.ReplaceAll(command, "%s", key))
		}
		holds(near, key, mark)
		holds(other, key)
		for _, command := range ways[way].own {
			words, _ := protocol.SplitLine(strings.ReplaceAll(command, "%s", key))
			near.Send(words...)
			near.next()
		}
		c.Await("another client is told", func() bool { other.settle(); return len(other.cache) == 0 })
		far.Do(t, "SET "+mark+" x")
		c.Await("the client is told of the mark", func() bool { near.settle(); return near.cache[mark] == "" })
		return near.cache[key] == ""
	}
	for way := range ways {
		for tag := range 8 {
			chances := 5
			for told(way, fmt.Sprint(way, tag)) {
				if chances--; chances == 0 {
					t.Fatalf("%s, %d: a client with NOLOOP is told of its own writes", way, tag)
				}
			}
		}
	}
}

// nearCachesForgetALostLeadersKeys kills the node that leads what a client of
// another one caches, while others write.
func nearCachesForgetALostLeadersKeys(t *testing.T, c *testcluster.InProcess) {
	near, far := dialCaching(c, 1), harness.DialWire(t, c.Nodes[2].Addr())
	const keys = 60
	for k := range keys {
		far.Do(t, fmt.Sprint("SET k", k, " 0"))
	}
	for round := 1; round <= 40; round++ {
		if round == 10 {
			c.Nodes[0].Node().Close()
		}
		for k := range keys {
			near.get(fmt.Sprint("k", k))
		}
		for k := round % 3; k < keys; k += 3 {
			if got := far.Do(t, fmt.Sprint("SET k", k, " ", round)); got != "OK" {
				t.Fatalf("SET: %s", got)
			}
		}
	}
	truth := map[string]string{}
	for k := range keys {
		key := fmt.Sprint("k", k)
		truth[key] = far.Do(t, "GET "+key)
	}
	end := time.Now().Add(time.Minute)
	for {
		near.settle()
		stale := 0
		for k := range keys {
			key := fmt.Sprint("k", k)
			if near.get(key) != truth[key] {
				stale++
			}
		}
		if stale == 0 {
			break
		}
		if time.Now().After(end) {
			t.Fatalf("%d values are stale for ever", stale)
		}
		time.Sleep(50 * time.Millisecond)
	}
	kept := len(near.cache)
	near.settle()
	if len(near.cache) < kept/2 {
		t.Errorf("only %d of %d are kept in quiet times", len(near.cache), kept)
	}
}

func eventsOfKeysAreToldOnceOnEveryNode(t *testing.T, c *testcluster.InProcess) {
	w := harness.DialWire(t, c.Nodes[0].Addr())
	w.Do(t, "CONFIG SET notify-keyspace-events KEA")
	defer w.Do(t, `CONFIG SET notify-keyspace-events ""`)
	var ears []*harness.Wire
	for _, n := range c.Nodes {
		ear := harness.DialWire(t, n.Addr())
		ear.Do(t, "PSUBSCRIBE __keyevent@0__:*")
		ears = append(ears, ear)
	}
	for k := range 20 {
		w.Do(t, fmt.Sprint("SET e", k, " 1"))
	}
	w.Do(t, "SET last 1 PX 300")
	for i, ear := range ears {
		seen := map[string]int{}
		for expired := false; !expired || len(seen) < 23; { // the events of different partitions arrive in any order
			m := ear.Reply(t)
			seen[m]++
			expired = expired || strings.Contains(m, "expired")
		}
		for m, n := range seen {
			if n != 1 {
				t.Errorf("node %d: %d times %q", i, n, m)
			}
		}
		if len(seen) != 23 {
			t.Errorf("node %d heard of %d events", i, len(seen))
		}
	}
}
