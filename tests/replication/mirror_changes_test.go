package replication

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// cursorsLogged is how long a mirror takes to log its cursors. It does so once a second, and nothing shows when.
const cursorsLogged = 2500 * time.Millisecond

func (l *mirrored) add(t *testing.T, options string) {
	t.Helper()
	harness.Expect(t, l.home, fmt.Sprintf("MIRROR ADD m %s %s", l.way.Addr(), options), "OK")
	l.settle(t)
}

func stopLastNode(c *testcluster.InProcess) {
	ctx, stop := context.WithTimeout(context.Background(), time.Minute)
	defer stop()
	last := len(c.Nodes) - 1
	c.Nodes[last].Close(ctx)
	c.Nodes = c.Nodes[:last]
}

func TestMirrorSendsExactlyTheChangedKeys(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	// The target holds the keys a, b and c in databases 0 and 1. The source holds a list b in database 0.
	cases := []struct{ write, changed string }{
		{"DEL k:a", "0a"},
		{"UNLINK k:a k:c", "0a 0c"},
		{"MULTI; DEL k:a; DEL k:c; EXEC", "0a 0c"},
		{"EVAL redis.call('del','k:a')redis.call('unlink','k:c') 0", "0a 0c"},
		{"LMPOP 2 k:a k:b LEFT", "0b"},
		{"BLPOP k:a k:b 1", "0b"},
		{"COPY k:b k:a DB 1", "1a"},
		{"MOVE k:b 1", "0b 1b"},
		{"SWAPDB 0 1", "0b 1b"},
		{"MULTI; SWAPDB 0 1; SELECT 1; DEL k:b; EXEC", "0b 1b"},
		{"SORT k:b ALPHA STORE k:c", "0c"},
		{"SUNIONSTORE k:a k:c; EXPIRE k:a 100; LREM k:b 0 absent", ""},
	}
	for _, mode := range []string{"VALUES", "INVALIDATE"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			l := connectClusters(t, lone(t), lone(t))
			l.add(t, "PREFIX k: MODE "+mode)
			cases := cases
			if mode == "INVALIDATE" {
				cases = append([]struct{ write, changed string }{{"SELECT 1; FLUSHDB", "1a 1b 1c"}}, cases...)
			}
			for _, c := range cases {
				l.home.Run(t, "FLUSHALL; SELECT 0; RPUSH k:b x y")
				l.settle(t)
				l.away.Run(t, "FLUSHALL; SELECT 0; MSET k:a old k:b old k:c old; SELECT 1; MSET k:a old k:b old k:c old")
				l.home.Run(t, c.write)
				l.home.Run(t, "EXISTS k:a k:b k:c") // waits until all partitions have finished a transaction

				// A change counts in to-send only once it is marked, so settle alone could return too early.
				isKept := func(key string) bool {
					l.away.Run(t, "SELECT "+key[:1])
					return l.away.Do(t, "GET k:"+key[1:]) == `"old"`
				}
				l.to.Await("the changes of "+c.write, func() bool { return !slices.ContainsFunc(strings.Fields(c.changed), isKept) })
				l.settle(t)
				changed := slices.DeleteFunc(strings.Fields("0a 0b 0c 1a 1b 1c"), isKept)
				if got := strings.Join(changed, " "); got != c.changed {
					t.Errorf("%s changed %q on the target, want %q", c.write, got, c.changed)
				}
			}
		})
	}
}

// The refused keys are still known after a failover, and arrive when the quota is raised.
func TestMirrorContinuesPastAFullPrefix(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	const keys = 40
	l := connectClusters(t, testcluster.RunInProcess(t, "--cluster-write-timeout", "60"), lone(t))
	l.add(t, "PREFIX login: PREFIX cart:")
	l.home.Each(t, keys, "SET login:%d old")
	l.home.Run(t, "SET login:deleted old")
	l.settle(t)
	l.away.Run(t, "SET login:theirs old; PREFIX SET login: POLICY noeviction QUOTA 1")
	l.away.AwaitReply(t, "SET login:theirs old", "(error) "+string(protocol.PrefixFull("login:")))

	l.home.Each(t, keys, "SET login:%d new")
	l.home.Run(t, "SET login:theirs new; DEL login:deleted; SET cart:1 new")
	l.away.AwaitReply(t, "KEYS *", `1) "cart:1"`)
	allRefused := func() bool { return mirrorFigure(t, l.home, "refused") == keys+1 }
	l.from.Await("the refused keys are counted", allRefused)
	for line, want := range map[string]string{"MIRROR LIST": "used up its quota", "NODE STATUS": "refuses to store 41 keys", "INFO mirrors": ",refused="} {
		if got := l.home.Do(t, line); !strings.Contains(got, want) {
			t.Errorf("%s lacks %q: %s", line, want, got)
		}
	}

	time.Sleep(cursorsLogged)
	stopLastNode(l.from)
	l.from.Await("the new leaders know the refused keys", allRefused)
	l.away.Run(t, "PREFIX DEL login:")
	l.away.AwaitReply(t, "DBSIZE", fmt.Sprint("(integer) ", keys+2))
	harness.Expect(t, l.away, "GET login:theirs", `"new"`)
	l.from.Await("no key is refused", func() bool { return mirrorFigure(t, l.home, "refused") == 0 })
}

func TestMirrorSkipsADatabaseThatTheTargetLacks(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	l := connectClusters(t, lone(t), lone(t, "--databases", "4"))
	for mode, want := range map[string]string{"VALUES": `"zero"`, "INVALIDATE": "(nil)"} {
		l.add(t, "PREFIX k: MODE "+mode)
		l.away.Run(t, "MSET k:1 theirs k:2 theirs")
		time.Sleep(5 * time.Millisecond) // the later write wins only if it has a later millisecond
		l.home.Run(t, "SELECT 5; SET k:1 five; SELECT 0; SET k:2 zero")
		l.settle(t)
		harness.Expect(t, l.away, "GET k:1", `"theirs"`, "GET k:2", want)
		if n := mirrorFigure(t, l.home, "refused"); n != 1 {
			t.Errorf("%s: %d keys are refused, want 1", mode, n)
		}
	}
}

// A key expires on the source during an outage, and the target holds a value that it wrote itself.
func TestMirrorDeletesKeysThatExpireDuringAnOutage(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	l := connectClusters(t, lone(t), lone(t))
	l.home.Run(t, "SET older:1 x")
	for options, write := range map[string]string{"PREFIX older:": "SET older:1 y PX 1", "PREFIX new: MODE INVALIDATE": "SET new:1 x PX 1"} {
		key := strings.Fields(write)[1]
		l.add(t, options)
		l.away.Run(t, "FLUSHALL; SET "+key+" theirs")
		l.way.lead("")
		l.home.Run(t, write)
		time.Sleep(3 * roundEvery) // the key expires, and the mirror finds its link gone
		l.way.lead(l.to.Nodes[0].Addr())
		l.settle(t)
		harness.Expect(t, l.away, "GET "+key, "(nil)")
	}
}

// During an outage the source deletes many absent keys, and evicts changed keys. The second mirror has no
// cursor afterwards, like a mirror whose leader changed before its first cursor was logged.
func TestMirrorOfASourceWithFullMemory(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	const keys = 200
	source := testcluster.Run(t, testcluster.Options{Nodes: 3, Args: []string{"--maxmemory", "32mb", "--maxmemory-policy", "allkeys-lru"}}).Node(0)
	l := &mirrored{to: lone(t), home: harness.DialWire(t, source.Addr())}
	l.way, l.away = newDetour(t, l.to.Nodes[0].Addr()), harness.DialWire(t, l.to.Nodes[0].Addr())
	l.add(t, "PREFIX k:")
	l.home.Run(t, fmt.Sprintf("MIRROR ADD second %s PREFIX second:; SET second:0 old", l.way.Addr()))
	l.away.AwaitReply(t, "GET second:0", `"old"`)
	l.home.Each(t, keys, "SET k:%d old")
	l.settle(t)
	l.way.lead("")
	l.home.Run(t, "SET second:0 new; MIRROR RESYNC second")
	l.home.Each(t, keys, "SET k:%d new")
	l.home.Each(t, 40_000, "SET filler:%d "+strings.Repeat("x", 1000))
	harness.Expect(t, l.home, "EXISTS k:0 second:0", "(integer) 0")
	l.way.lead(l.to.Nodes[0].Addr())
	l.settle(t)
	for i := range keys {
		if got := l.away.Do(t, fmt.Sprint("GET k:", i)); got == `"old"` {
			t.Fatalf("k:%d still has its old value", i)
		}
	}
	l.away.AwaitReply(t, "GET second:0", "(nil)")

	if _, text := source.Get("/metrics"); !strings.Contains(text, `cached_mirror_keys_refused{mirror="m"} 0`) {
		t.Error("the metrics lack cached_mirror_keys_refused")
	}

	l.way.lead("")
	l.home.Each(t, 100_000, "DEL k:%d:"+strings.Repeat("x", 300)) // more tombstones than fit in maxmemory
	harness.Expect(t, l.home, "SET k:0 x", "OK")
	if got := l.home.Do(t, "DBSIZE"); len(got) < len("(integer) 1000") {
		t.Errorf("tombstones have displaced the keys: DBSIZE is %s", got)
	}
}

func TestMirroredSwapObeysTheWriteLimit(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	l := connectClusters(t, lone(t, "--cluster-max-write", "1mb"), lone(t))
	l.add(t, "PREFIX k:")
	for _, tag := range []string{"{06S}", "{x}"} { // the first partition coordinates the swap
		l.home.Run(t, "FLUSHALL")
		l.home.Each(t, 1000, "SET k:"+tag+strings.Repeat("x", 1000)+"%d x")
		if got := l.home.Do(t, "SWAPDB 0 1"); !strings.Contains(got, "cluster-max-write") {
			t.Errorf("SWAPDB: %s", got)
		}
		harness.Expect(t, l.home, "DBSIZE", "(integer) 1000")
	}
}
