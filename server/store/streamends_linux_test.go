package store

import (
	"runtime"
	"runtime/debug"
	"slices"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/value"
)

var streamLimits = &value.StreamLimits{Entries: 100, Bytes: 4096}

// waiting makes a stream of n entries, each pending of one of some consumers.
func (c *collections) waiting(key string, n, consumers int) {
	c.db.Create([]byte(key), Stream, StreamTree, value.StreamSize)
	s := c.stream(key)
	g := s.CreateGroup([]byte("group"), value.StreamID{}, 0)
	var who []*value.StreamConsumer
	for i := range consumers {
		who = append(who, g.CreateConsumer([]byte{'a' + byte(i)}, c.now))
	}
	for i := range n {
		id := value.StreamID{Ms: uint64(i + 1)}
		s.Append(id, [][]byte{[]byte("field"), []byte("value")})
		who[i%consumers].Deliver(id, c.now, 1)
	}
}

func (c *collections) stream(key string) value.Stream {
	it, _, ok := c.db.Item([]byte(key))
	if !ok {
		c.t.Fatalf("no stream %q", key)
	}
	return value.OpenStream(it, streamLimits)
}

func (c *collections) group(key string) *value.StreamGroup {
	s := c.stream(key)
	g, ok := s.Group([]byte("group"))
	if !ok {
		c.t.Fatalf("no group of %q", key)
	}
	return g
}

// However much is pending, who ends a consumer, a group or a stream's entries holds
// the lock for no longer than any other, and so does who comes after him (judged by
// `make soak`), and what is told of the rest is right.
func TestPendingWorkEndsInShortSteps(t *testing.T) {
	suite.Extended(t)
	if testing.Short() {
		t.Skip("fills a million entries")
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	c := newCollections(t, Options{Stripes: 1})
	for round := range suite.Rounds(2, 8) { // so that there are more steps than outliers
		n := 50_000
		if round == 0 {
			n = suite.Rounds(200_000, 1_000_000)
		}
		l := &longest{t, map[string][]int64{}}
		c.waiting("stream", n, 3)
		once := func(what string, f func()) {
			start := threadTime()
			f()
			if us := (threadTime() - start) / 1000; us > 1000 {
				t.Logf("%s of %d: %d us", what, n, us)
				if us > 3000 && soak() { // once there is no telling it from a moment of the hypervisor's
					t.Errorf("%s of %d: %d us under a lock", what, n, us)
				}
			}
		}
		once("DELCONSUMER", func() { who, _ := c.group("stream").Consumer([]byte("a")); who.Delete() })
		once("XPENDING", func() { c.group("stream").NextPending(value.StreamID{}); c.group("stream").LastPending() })
		for i := range 200 {
			l.time("acknowledge among ghosts", func() { c.group("stream").Acknowledge(value.StreamID{Ms: uint64(3*i + 2)}) })
		}
		want := 0
		for i := range n {
			if i%3 == 2 || i%3 == 1 && i >= 600 {
				want++
			}
		}
		if got := c.group("stream").Pending(); got != want {
			t.Fatalf("%d pending, want %d", got, want)
		}
		once("DESTROY", func() { c.group("stream").Delete() })
		once("XTRIM", func() { s := c.stream("stream"); s.Trim(&value.StreamTrim{MaxLen: 1000}) })
		for more := true; more; {
			l.time("free chunks, compact", func() { more = c.ks.stripes[0].maintain() })
		}
		l.report()
		c.db.Delete([]byte("stream"))
	}
	for c.ks.stripes[0].maintain() {
	}
	c.gone()
}

// What is cut out of a stream while a snapshot is to read it is there for it, whether
// the stream stays or goes meanwhile, and freed behind it.
func TestASnapshotSeesWhatWasCutMeanwhile(t *testing.T) {
	for _, deleted := range []bool{false, true} {
		c := newCollections(t, Options{Stripes: 1})
		c.waiting("stream", 20_000, 3)
		sn, err := c.ks.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		g := c.group("stream")
		who, _ := g.Consumer([]byte("b"))
		who.Delete()
		c.group("stream").Delete()
		s := c.stream("stream")
		s.Trim(&value.StreamTrim{MaxLen: 10})
		if deleted {
			c.db.Delete([]byte("stream"))
		}
		for i := range 100 { // takes chunks that were free
			set := value.OpenSet(c.open("other", Set), &wide)
			set.Add([]byte{byte(i)})
		}
		var got []int
		for {
			r, err := sn.Next()
			if err != nil || r == nil {
				break
			}
			r.View(func() {
				old := value.OpenStream(r, streamLimits)
				g, _ := old.Group([]byte("group"))
				n := 0
				for range old.Range(value.StreamID{}, value.MaxStreamID) {
					n++
				}
				for range g.EachPending(value.StreamID{}, nil) {
					n++
				}
				got = append(got, n, g.Consumers())
			})
		}
		sn.Close()
		if want := []int{40_000, 3}; !slices.Equal(got, want) {
			t.Fatalf("deleted %v: the snapshot saw %v, want %v", deleted, got, want)
		}
		c.db.Delete([]byte("stream"))
		c.db.Delete([]byte("other"))
		for c.ks.stripes[0].maintain() {
		}
		c.gone()
	}
}
