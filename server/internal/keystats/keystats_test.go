package keystats

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/internal/membership"
	"github.com/cachedserver/cached/server/store"
)

type fixture struct {
	*Reporter
	db *store.DB
}

func newFixture(t testing.TB) fixture {
	ks, err := store.Open(store.Options{Seed: 1, Stripes: 2})
	if err != nil {
		t.Fatal(err)
	}
	r := New(Options{Keyspace: ks, Member: new(membership.Membership), Now: time.Now})
	t.Cleanup(func() { r.Close(); ks.Close() })
	return fixture{r, ks.View()}
}

// set writes n keys. Their numbers are spelled in letters, so they do not look like IDs.
func (f fixture) set(n int, format string, size int) {
	f.db.LockAll()
	defer f.db.Unlock()
	for i := range n {
		name := strings.Map(func(c rune) rune { return c - '0' + 'a' }, fmt.Sprint(i))
		f.db.SetString(fmt.Appendf(nil, format, name), make([]byte, size), 0)
	}
}

func (f fixture) get(key string) {
	f.db.LockAll()
	defer f.db.Unlock()
	f.db.Get([]byte(key))
}

// current returns a report of a new census.
func (f fixture) current() *activity.Keys {
	if f.led.last != nil {
		f.led.last.finished = time.Time{}
	}
	<-f.refresh(&f.led, []int{0}, nil)
	f.led.last.finished = time.Now().Add(time.Hour)
	return f.report(activity.KeysQuery{Sizes: true})
}

func TestPrefixOf(t *testing.T) {
	for key, want := range map[string]string{
		"": "", "plain": "", "user:42:name": "user:", "app:v2:user:x:y": "app:v2:user:", "user_42": "user_",
		"/img/1.png": "/img/", "3fa85f64-5717": "", "s:3fa85f64:x": "s:", "::": "::", strings.Repeat("x", 99) + ":": "",
		":1:user:42": ":1:user:", ":1:views.cache.x": ":1:views.", ":12:name": ":12:", "shop:1:user_42": "shop:1:user_",
		"{42}:cart": "{*}:cart", "{user:42}:cart:7": "{user:*}:cart:", "{user42}.seen": "{user*}.seen", "{fa85-57}:9": "{*}:",
		"{mail}:jobs": "{mail}:", "{42": "", "{}": "", "{7}": "{*}",
	} {
		if got := string(prefixOf(nil, []byte(key))); got != want {
			t.Errorf("%q: %q, want %q", key, got, want)
		}
	}
}

func TestGrouping(t *testing.T) {
	for want, keys := range map[string]map[string]int{
		"a:=20 b:=10 ":                {"a:x:%s": 20, "b:%s": 10},
		"app:a:=200 app:b:=100 z:=1 ": {"app:a:%s": 200, "app:b:%s": 100, "z:%s": 1},
		"user:=5000 rare:=2 ":         {"user:%s:name": 5000, "rare:%s": 2},
		":1:a:=40 :1:b_=20 z:=10 ":    {":1:a:%s": 40, ":1:b_%s": 20, "z:%s": 10},
		"s:1:a:=40 s:1:b:=20 ":        {"s:1:a:%s": 40, "s:1:b:%s": 20},
		"user:=60 ":                   {"user:1:a:%s": 40, "user:2:a:%s": 20},
		"{*}:cart=900 {u:*}:a:=400 ":  {"{1%s}:cart": 900, "{u:%s}:a:1": 400},
		"page:=500 =5000 ":            {"%s:x": 5000, "page:%s": 500},
	} {
		f, got := newFixture(t), ""
		for format, n := range keys {
			f.set(n, format, 10)
		}
		for _, p := range f.current().Prefixes {
			got += fmt.Sprintf("%s=%d ", p.Prefix, p.Keys)
		}
		if rows := len(f.led.last.tables[0].rows); got != want || rows > maxDepth*rowsPerDepth+1 {
			t.Errorf("%q from %d rows, want %q", got, rows, want)
		}
	}
}

func TestPrefixesAreLimitedAndLargestKeyIsFound(t *testing.T) {
	f := newFixture(t)
	f.set(400, "%s:x", 10)
	f.db.Select(3)
	f.set(1, "big\x1b:%s", 1<<20)
	r, keys := f.current(), int64(0)
	for _, p := range r.Prefixes {
		keys += p.Keys
	}
	if len(r.Prefixes) != prefixesShown+2 || keys != 401 || r.Prefixes[0].Prefix != `big\x1b:` {
		t.Errorf("%d keys in %+v", keys, r.Prefixes)
	}
	if k := r.Largest[0]; k.Key != `big\x1b:a` || k.DB != 3 || len(r.Largest) != keysShown {
		t.Errorf("largest keys: %+v", r.Largest)
	}
}

func TestReadsSurviveOverwritesAndIdleKeysAreNotRescanned(t *testing.T) {
	f := newFixture(t)
	f.set(10, "k:%s", 10)
	f.current()
	first := f.led.last.scan
	if f.current(); f.led.last.scan != first {
		t.Error("an idle keyspace was scanned again")
	}
	f.get("k:a")
	for _, size := range []int{10, 30, 100_000, 1} {
		if got := f.current().Prefixes[0].NeverRead; got != 9 {
			t.Errorf("before writing %d bytes: %d keys never read, want 9", size, got)
		}
		f.set(10, "k:%s", size)
	}
}

func TestHitRatioOfPeriodicTrafficWithHotKey(t *testing.T) {
	f := newFixture(t)
	f.set(1, "k:%s", 10)
	for i := range 200_000 {
		if i%4 == 0 {
			f.get(fmt.Sprint("k:", i))
		} else {
			f.get("k:a")
		}
		if i%10_000 == 0 {
			f.CollectLookups()
		}
	}
	if got, _ := f.current().Prefixes[0].HitRatio(); math.Abs(got-0.75) > 0.02 {
		t.Errorf("hit ratio %.3f, want 0.75", got)
	}
}

func BenchmarkCensus(b *testing.B) {
	const keys = 500_000
	for _, format := range []string{"user:%s", "user:%s:name"} {
		b.Run(format, func(b *testing.B) {
			f := newFixture(b)
			f.set(keys, format, 50)
			for b.Loop() {
				f.o.Keyspace.Census(0, 1, new(scan).visit, func() bool { return true })
			}
			b.ReportMetric(float64(b.Elapsed())/float64(b.N*keys), "ns/key")
		})
	}
}
