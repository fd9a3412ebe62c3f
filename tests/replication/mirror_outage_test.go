package replication

import (
	"context"
	"fmt"
	"io"
	"net"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// detour is an address behind which a test chooses who answers.
type detour struct {
	net.Listener
	mu    sync.Mutex
	to    string // "": nobody
	conns []net.Conn
}

func newDetour(t testing.TB, to string) *detour {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	d := &detour{Listener: l, to: to}
	t.Cleanup(func() { l.Close(); d.lead("") })
	go func() {
		for {
			in, err := l.Accept()
			if err != nil {
				return
			}
			d.join(in)
		}
	}()
	return d
}

// lead ends all connections; those that follow go elsewhere.
func (d *detour) lead(to string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.to = to
	for _, c := range d.conns {
		c.Close()
	}
	d.conns = nil
}

func (d *detour) join(in net.Conn) {
	d.mu.Lock()
	defer d.mu.Unlock()
	out, err := net.Dial("tcp", d.to)
	if err != nil {
		in.Close()
		return
	}
	d.conns = append(d.conns, in, out)
	go io.Copy(in, out) //nolint:errcheck // it ends with the connection
	go io.Copy(out, in) //nolint:errcheck // it ends with the connection
}

// TestMirrorAfterAnOutage writes while the other cluster cannot be reached, which then has lost all.
func TestMirrorAfterAnOutage(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	a, b, another := lone(t), lone(t), lone(t)
	way := newDetour(t, b.Nodes[0].Addr())
	wa, wb := harness.DialWire(t, a.Nodes[0].Addr()), harness.DialWire(t, b.Nodes[0].Addr())
	wa.Do(t, fmt.Sprintf("MIRROR ADD m %s PREFIX session:", way.Addr()))
	mirrorTo(b, "a", a)
	for i := range 300 {
		wa.Do(t, fmt.Sprintf("SET session:%d 0", i))
	}
	wb.Do(t, "SET session:theirs 1")
	wa.AwaitReply(t, "GET session:theirs", `"1"`)
	wb.AwaitReply(t, "DBSIZE", "(integer) 301")

	for _, to := range []*testcluster.InProcess{b, another} {
		sent := mirrorFigure(t, wa, "sent")
		way.lead("")
		for turn := 1; turn <= 10; turn++ {
			for i := range 300 {
				wa.Do(t, fmt.Sprintf("SET session:%d %d", i, turn))
			}
		}
		wa.Do(t, "SET session:299 last")
		way.lead(to.Nodes[0].Addr())
		w := harness.DialWire(t, to.Nodes[0].Addr())
		w.AwaitReply(t, "GET session:299", `"last"`)
		w.AwaitReply(t, "DBSIZE", "(integer) 301")
		w.AwaitReply(t, "GET session:theirs", `"1"`) // written by the other cluster
		a.Await("no lag", func() bool { return mirrorFigure(t, wa, "lag-ms") == 0 })
		if n := mirrorFigure(t, wa, "sent") - sent; n < 300 || n > 301 {
			t.Errorf("%d keys were sent for 301", n)
		}
	}
}

// mirrored are two clusters of one node, the first of which mirrors its sessions over a detour.
type mirrored struct {
	from, to   *testcluster.InProcess
	way        *detour
	home, away *harness.Wire
}

func newMirrored(t *testing.T, args ...string) *mirrored {
	t.Helper()
	l := connectClusters(t, lone(t, args...), lone(t))
	harness.Expect(t, l.home, fmt.Sprintf("MIRROR ADD m %s PREFIX session:", l.way.Addr()), "OK")
	return l
}

// connectClusters is newMirrored without the mirror.
func connectClusters(t *testing.T, from, to *testcluster.InProcess) *mirrored {
	t.Helper()
	l := &mirrored{from: from, to: to, way: newDetour(t, to.Nodes[0].Addr())}
	l.home, l.away = harness.DialWire(t, from.Nodes[0].Addr()), harness.DialWire(t, to.Nodes[0].Addr())
	return l
}

func (l *mirrored) settle(t *testing.T) {
	t.Helper()
	l.to.Await("nothing is left to send", func() bool { return mirrorFigure(t, l.home, "to-send") == 0 })
}

// A key whose TTL was shortened may expire before the change is sent. Its copy must not live on.
func TestMirrorDropsCopiesOfKeysThatExpiredEarly(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	l := newMirrored(t)
	l.settle(t) // keys get marks from here on
	harness.Expect(t, l.home, "SET session:0 x", "OK", "SET session:1 x", "OK", "SET session:2 x EX 1000", "OK", "SET session:stays x", "OK")
	l.away.AwaitReply(t, "DBSIZE", "(integer) 4")
	harness.Expect(t, l.home, "PEXPIRE session:0 1", "(integer) 1")
	l.away.AwaitReply(t, "EXISTS session:0", "(integer) 0")

	l.way.lead("")
	harness.Expect(t, l.home, "PEXPIRE session:1 1000", "(integer) 1", "PEXPIRE session:1 1", "(integer) 1", "SET session:2 y PX 1", "OK")
	l.home.AwaitReply(t, "EXISTS session:1 session:2", "(integer) 0")
	l.way.lead(l.to.Nodes[0].Addr())
	l.away.AwaitReply(t, "KEYS *", `1) "session:stays"`)
}

// The same of keys that are older than their mirror, and so have no marks. New keys that have expired are no reason
// to look for such copies, nor are older ones that still live: the copy of a key which was flushed here stays.
func TestMirrorDropsCopiesOfOlderKeysThatExpiredEarly(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	const create = `redis.call('set', KEYS[1], 'y') return redis.call('pexpire', KEYS[1], 1)`
	for name, write := range map[string][]string{
		"PEXPIRE": {"PEXPIRE", "cart:{1}:old", "1"},
		"SET":     {"SET", "cart:{1}:old", "y", "PX", "1"},
		"script":  {"EVAL", `redis.call('del', KEYS[1]) ` + create, "1", "cart:{1}:old"},
	} {
		t.Run(name, func(t *testing.T) {
			l := newMirrored(t)
			harness.Expect(t, l.home, "SET cart:{1}:old x", "OK", "SET cart:{1}:lives x", "OK", "SELECT 1", "OK", "SET cart:{1}:flushed x", "OK",
				fmt.Sprintf("MIRROR ADD m %s PREFIX cart:", l.way.Addr()), "OK")
			harness.Expect(t, l.away, "SELECT 1", "OK")
			l.away.AwaitReply(t, "DBSIZE", "(integer) 1")
			l.settle(t)
			outage := func(write ...string) {
				l.way.lead("")
				if got := l.home.DoArgs(t, write...); strings.HasPrefix(got, "(error)") {
					t.Fatal(got)
				}
				time.Sleep(3 * roundEvery) // the key expires, and the mirror finds its link gone
				l.way.lead(l.to.Nodes[0].Addr())
				l.settle(t)
			}
			harness.Expect(t, l.home, "FLUSHDB", "OK", "SELECT 0", "OK")
			outage("EVAL", create, "1", "cart:{1}:new")
			outage("EXPIRE", "cart:{1}:lives", "1000")
			harness.Expect(t, l.away, "DBSIZE", "(integer) 1", "SELECT 0", "OK", "DBSIZE", "(integer) 2")
			outage(write...)
			harness.Expect(t, l.away, "KEYS *", `1) "cart:{1}:lives"`)
		})
	}
}

// roundEvery is how often a mirror sends.
const roundEvery = 100 * time.Millisecond

// More keys are deleted than a partition keeps marks of: while the link is down, and while it hangs, so that
// the queue of changes overflows. No copy stays, and keys that did not change are not sent again.
func TestMirrorAfterMoreDeletionsThanMarks(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	const deleted, kept = 1<<16 + 9000, 1000
	for name, interrupt := range map[string]func(*testing.T, *mirrored) (resume func()){
		"down": func(_ *testing.T, l *mirrored) func() {
			l.way.lead("")
			return func() { l.way.lead(l.to.Nodes[0].Addr()) }
		},
		"hangs": func(t *testing.T, l *mirrored) func() {
			harness.Expect(t, l.away, "CLIENT PAUSE 100000 WRITE", "OK")
			return func() { harness.Expect(t, l.away, "CLIENT UNPAUSE", "OK") }
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := newMirrored(t)
			l.home.Each(t, deleted, "SET session:{one}:%d x")
			l.home.Each(t, kept, "SET session:{one}:kept:%d x")
			l.settle(t)
			harness.Expect(t, l.away, "SET session:{one}:theirs x", "OK")
			sent := mirrorFigure(t, l.home, "sent")
			resume := interrupt(t, l)
			l.home.Each(t, deleted, "DEL session:{one}:%d")
			resume()
			l.away.AwaitReply(t, "DBSIZE", fmt.Sprint("(integer) ", kept+1))
			l.settle(t)
			if n := mirrorFigure(t, l.home, "sent") - sent; name == "down" && n > 1<<16 {
				t.Errorf("%d keys were sent for %d marks", n, 1<<16)
			}
		})
	}
}

// A script's writes are in the leader's keyspace before they are committed. This one is rolled back for its size.
func TestMirrorSendsNothingThatIsRolledBack(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	l := newMirrored(t, "--cluster-max-write", "1mb")
	const script = `redis.call('set', KEYS[1], 'rolled back') for i = 1, 3e7 do end redis.call('set', KEYS[2], string.rep('x', 2^21)) redis.call('set', KEYS[2], 1)`
	for i := range 5 {
		key := fmt.Sprintf("session:{%d}", i)
		harness.Expect(t, l.home, "SET "+key+" committed", "OK") // to be read while the script runs
		if got := l.home.DoArgs(t, "EVAL", script, "2", key, key+":long"); !strings.Contains(got, "cluster-max-write") {
			t.Fatal(got)
		}
		l.settle(t)
		harness.Expect(t, l.away, "GET "+key, `"committed"`)
	}
}

var mirrorApplies = regexp.MustCompile(`cmdstat_mirror\|apply:calls=(\d+)`)

// New leaders go on from the cursor in the log: keys that the other cluster has are not sent again.
func TestMirrorDuringARollingRestart(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	const old = 30_000
	a, b := &testcluster.InProcess{T: t, Options: server.Options{Heartbeat: 2 * time.Second}}, lone(t) // an election during the first writes would resend them
	dirs := []string{t.TempDir(), t.TempDir(), t.TempDir()}
	start := func(dir string, args ...string) { // on a busy machine a write may take longer than the default allows
		a.Join(a.Listen(dir, append(args, "--drain-timeout", "30", "--cluster-write-timeout", "30")...))
	}
	start(dirs[0], "--cluster-enabled", "yes")
	for _, dir := range dirs[1:] {
		start(dir, "--join", a.BusAddr(0))
	}
	a.Await("three voters everywhere", func() bool { return a.Healthy(3) })
	mirrorTo(a, "b", b)
	w, away := harness.DialWire(t, a.Nodes[0].Addr()), harness.DialWire(t, b.Nodes[0].Addr())
	w.Each(t, old, "SET session:old:%d x")
	away.AwaitReply(t, "DBSIZE", fmt.Sprint("(integer) ", old))
	time.Sleep(3 * time.Second) // the cursors are logged once a second, and nothing shows when
	applied := func() int {
		m := mirrorApplies.FindStringSubmatch(away.Do(t, "INFO commandstats"))
		if m == nil {
			t.Fatal("INFO does not count MIRROR APPLY")
		}
		n, _ := strconv.Atoi(m[1])
		return n
	}
	// Leaders can move during the first writes, which resends some of them. The restarts have not caused that.
	resentBefore := applied() - old
	t.Logf("%d keys were resent before the restarts", resentBefore)

	written := old
	for _, dir := range dirs {
		w = harness.DialWire(t, a.Nodes[1].Addr())
		back := make(chan struct{})
		go func() {
			defer close(back)
			ctx, stop := context.WithTimeout(context.Background(), time.Minute)
			defer stop()
			a.Nodes[0].Close(ctx)
		}()
		write := func() {
			written++
			w.AwaitReply(t, fmt.Sprintf("SET session:%d x", written), "OK")
		}
		a.Await("the node has left", func() bool {
			write()
			select {
			case <-back:
				return true
			default:
				return false
			}
		})
		a.Nodes = a.Nodes[1:]
		start(dir, "--join", a.BusAddr(0))
		a.Await("the node is back", func() bool { write(); return a.Nodes[2].Ready() == nil && a.Healthy(3) })
	}
	away.AwaitReply(t, "DBSIZE", fmt.Sprint("(integer) ", written))
	sent := applied() - resentBefore
	t.Logf("%d keys were sent for %d writes", sent, written)
	if sent > written+written/10 {
		t.Error("that is more than a tenth too many")
	}
}

func TestAClusterHasSixteenMirrorsAtMost(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	l := newMirrored(t)
	add := func(i int) string { return fmt.Sprintf("MIRROR ADD m%d %s PREFIX other:", i, l.way.Addr()) }
	for i := range 15 {
		harness.Expect(t, l.home, add(i), "OK")
	}
	harness.Expect(t, l.home, add(15), "(error) ERR the limit of 16 mirrors has been reached: remove one with MIRROR DEL", add(0), "OK")
}

// The user that docs/operate/mirrors.md makes can take copies, and cannot have keys copied elsewhere.
func TestMirrorWithTheRightsOfTheManual(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	l := newMirrored(t)
	harness.Expect(t, l.away, "ACL SETUSER mirror on >secret +mirror|apply +mirror|drop +mirror|tag +scan +select ~session:* ~cart:*", "OK")
	harness.Expect(t, l.home, "CONFIG SET slowlog-log-slower-than 0", "OK",
		fmt.Sprintf("MIRROR ADD m %s AUTH mirror secret PREFIX session:", l.way.Addr()), "OK",
		"SET session:1 x", "OK", "INVALIDATETAG any", "OK")
	l.away.AwaitReply(t, "GET session:1", `"x"`)
	l.settle(t)
	if got := l.home.Do(t, "SLOWLOG GET -1"); strings.Contains(got, "secret") || !strings.Contains(got, "MIRROR") {
		t.Errorf("SLOWLOG: %s", got)
	}
	harness.Expect(t, l.away, "AUTH mirror secret", "OK",
		fmt.Sprintf("MIRROR ADD out %s PREFIX a", l.way.Addr()), "(error) NOPERM User mirror has no permissions to run the 'mirror|add' command")
}
