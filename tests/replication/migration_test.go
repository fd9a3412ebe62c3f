package replication

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
)

// cutter is a way to a server that can be cut.
type cutter struct {
	l  net.Listener
	to string

	mu    sync.Mutex // guards conns
	conns []net.Conn
}

func newCutter(t *testing.T, to string) *cutter {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	c := &cutter{l: l, to: to}
	go c.run()
	t.Cleanup(func() { l.Close(); c.cut() })
	return c
}

func (c *cutter) run() {
	for {
		in, err := c.l.Accept()
		if err != nil {
			return
		}
		out, err := net.Dial("tcp", c.to)
		if err != nil {
			in.Close()
			continue
		}
		c.mu.Lock()
		c.conns = append(c.conns, in, out)
		c.mu.Unlock()
		go func() { io.Copy(in, out); in.Close() }()  //nolint:errcheck // a cut is meant
		go func() { io.Copy(out, in); out.Close() }() //nolint:errcheck // a cut is meant
	}
}

// cut breaks all connections in the middle of what they carry.
func (c *cutter) cut() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, conn := range c.conns {
		conn.Close()
	}
	c.conns = nil
}

// writers write all that Redis 7.0 can hold until they are stopped.
type writers struct {
	t    *testing.T
	addr string
	pass string
	stop atomic.Bool
	wg   sync.WaitGroup
	done [3]atomic.Int64 // acknowledged increments of each
}

func startWriters(t *testing.T, addr, password string) *writers {
	t.Helper()
	seed := suite.Seed(t)
	w := &writers{t: t, addr: addr, pass: password}
	for i := range w.done {
		w.wg.Go(func() { w.write(i, rand.New(rand.NewPCG(seed, uint64(i)))) })
	}
	t.Cleanup(func() { w.end() })
	return w
}

// end returns how many increments each was told of.
func (w *writers) end() (done []int64) {
	w.stop.Store(true)
	w.wg.Wait()
	for i := range w.done {
		done = append(done, w.done[i].Load())
	}
	return done
}

func (w *writers) write(i int, r *rand.Rand) {
	c, err := peer.Dial(w.addr)
	if err != nil {
		w.t.Error(err)
		return
	}
	defer c.Close()
	if w.pass != "" {
		if _, err := c.Do("AUTH", w.pass); err != nil {
			w.t.Error(err)
		}
	}
	for !w.stop.Load() {
		for _, line := range liveLines(i, r) {
			words := strings.Fields(line)
			if _, err := c.Do(words...); err != nil && !tolerable(err) {
				w.t.Errorf("%s: %v", line, err)
				return
			}
		}
		if _, err := c.Do("INCR", fmt.Sprint("acked:", i)); err != nil {
			w.t.Error(err)
			return
		}
		w.done[i].Add(1)
		time.Sleep(200 * time.Microsecond)
	}
}

// tolerable are errors that random commands come by.
func tolerable(err error) bool {
	for _, text := range []string{"no such key", "WRONGTYPE", "BUSYGROUP", "NOGROUP", "out of range", "key should exist", "source and destination"} {
		if strings.Contains(err.Error(), text) {
			return true
		}
	}
	return false
}

var liveForms = []string{
	"SET s:%d:%d v%d", "SET s:%d:%d v PX 40", "SETEX s:%d:%d 100 x", "GETEX s:%d:%d PX 30", "INCR n:%d:%d", "INCRBYFLOAT f:%d:%d 0.1", "APPEND s:%d:%d ab",
	"EXPIRE s:%d:%d 200 NX", "PEXPIRE h:%d:%d 60", "PERSIST s:%d:%d", "SETRANGE s:%d:%d 5 hello", "SETBIT b:%d:%d 77 1", "BITFIELD b:%d:%d INCRBY u8 8 3",
	"RPUSH l:%d:%d a b c", "LPUSH l:%d:%d x%d", "LPOP l:%d:%d", "LMPOP 1 l:%d:%d RIGHT COUNT 2", "LTRIM l:%d:%d -50 -1", "LINSERT l:%d:%d BEFORE a z", "BLPOP l:%d:%d 0.001", "BLMOVE l:%d:%d l:other LEFT RIGHT 0.001",
	"SADD t:%d:%d 1 2 3 a b c d", "SPOP t:%d:%d 2", "SREM t:%d:%d a", "SADD t:%d:%d m%d",
	"ZADD z:%d:%d 1 a 2.5 b 3 c", "ZINCRBY z:%d:%d 0.3 a", "ZPOPMIN z:%d:%d", "ZADD z:%d:%d GT 9 m%d", "ZREMRANGEBYRANK z:%d:%d 40 -1", "BZPOPMAX z:%d:%d 0.001",
	"HSET h:%d:%d f1 v1 f2 v2", "HINCRBY h:%d:%d n 3", "HINCRBYFLOAT h:%d:%d x 1.25", "HDEL h:%d:%d f1", "HSET h:%d:%d f%d y",
	"XADD x:%d:%d * f v", "XADD x:%d:%d MAXLEN ~ 100 * g w", "XGROUP CREATE x:%d:%d g 0 MKSTREAM", "XREADGROUP GROUP g bob COUNT 2 STREAMS x:%d:%d >", "XAUTOCLAIM x:%d:%d g alice 1 0 COUNT 3", "XTRIM x:%d:%d MAXLEN 300",
	"PFADD p:%d:%d a b c%d", "GEOADD g:%d:%d 13.36 38.11 Palermo", "SORT l:%d:%d ALPHA STORE l:sorted", "DEL s:%d:%d", "UNLINK t:%d:%d", "RENAME s:%d:%d s:renamed", "COPY h:%d:%d h:copied REPLACE", "MOVE n:%d:%d 9",
	"EVAL redis.call('INCR',KEYS[1]);redis.call('EXPIRE',KEYS[1],500) 1 n:%d:%d", "SUNIONSTORE t:union t:%d:%d", "ZUNIONSTORE z:union 1 z:%d:%d", "GETDEL s:%d:%d", "LSET l:%d:%d 0 q",
}

// liveLines are some commands of one writer, at times a transaction.
func liveLines(i int, r *rand.Rand) (lines []string) {
	one := func() string {
		form := liveForms[r.IntN(len(liveForms))]
		n := []any{i, r.IntN(12), r.IntN(20)}
		return fmt.Sprintf(form, n[:strings.Count(form, "%d")]...)
	}
	if r.IntN(10) > 0 {
		return []string{one()}
	}
	return []string{"MULTI", one(), "SELECT 9", one(), "SELECT 0", one(), "EXEC"}
}

// caughtUp waits until a replica has all that its master has.
func caughtUp(t *testing.T, master, replica *peer.Client) {
	t.Helper()
	var of, at map[string]string
	for range harness.MaxPolls {
		var err error
		if of, err = master.Info("replication"); err == nil {
			at, err = replica.Info("replication")
		}
		if err != nil {
			t.Fatal(err)
		}
		if at["master_link_status"] == "up" && at["slave_repl_offset"] == of["master_repl_offset"] {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Fatalf("the replica has not caught up: %v, of %v", at, of)
}

// linked waits until a replica follows.
func linked(t *testing.T, replica *peer.Client) {
	t.Helper()
	for range harness.MaxPolls {
		at, err := replica.Info("replication")
		if err != nil {
			t.Fatal(err)
		}
		if at["master_link_status"] == "up" {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Fatal("no link to the master")
}

// checkAcked tells whether the replica has each increment that was acknowledged.
func checkAcked(t *testing.T, c *peer.Client, done []int64) {
	t.Helper()
	for i, n := range done {
		if got := harness.Text(harness.Must(t, c, "GET", fmt.Sprint("acked:", i))); got != fmt.Sprint(n) || n == 0 {
			t.Errorf("writer %d was told of %d increments, and %s arrived", i, n, got)
		}
	}
}

func TestAMigrationFromALiveRedisLosesNothing(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	for _, diskless := range []string{"yes", "no"} {
		t.Run("diskless "+diskless, func(t *testing.T) {
			real := peer.Run(t, peer.Redis(harness.RedisBinary(t), "--repl-diskless-sync", diskless, "--repl-diskless-sync-delay", "0", "--repl-backlog-size", "8mb",
				"--requirepass", "secret", "--repl-ping-replica-period", "1"))
			theirs := dialAs(t, real, "secret")
			harness.FillAllTypes(t, theirs)
			harness.Must(t, theirs, "FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function(keys) return redis.call('INCR', keys[1]) end)")
			w := startWriters(t, real.Addr, "secret")
			way := newCutter(t, real.Addr)
			_, c := harness.StartCached(t, "--masterauth", "secret", "--appendonly", "yes", "--dir", t.TempDir())
			harness.Must(t, harness.AwaitLoaded(t, c), "SET", "before", "the copy")
			harness.Must(t, c, "REPLICAOF", "127.0.0.1", port.Of(way.l.Addr().String()))
			linked(t, c)
			if _, err := c.Do("SET", "x", "y"); err == nil || !strings.HasPrefix(err.Error(), "READONLY") {
				t.Errorf("a write on a replica: %v", err)
			}
			for range 3 {
				time.Sleep(300 * time.Millisecond)
				way.cut()
			}
			linked(t, c)
			time.Sleep(300 * time.Millisecond)
			done := w.end() // the writers are paused
			caughtUp(t, theirs, c)
			time.Sleep(100 * time.Millisecond) // what lives for moments expires
			caughtUp(t, theirs, c)
			for field, want := range map[string]string{"cached_master_full_syncs": "1", "cached_master_failed_commands": "0"} {
				if got := harness.InfoField(t, c, "replication", field); got != want {
					t.Errorf("%s: %s", field, got)
				}
			}
			if got := harness.InfoField(t, c, "replication", "cached_master_partial_syncs"); got == "0" {
				t.Error("the link never went on where it broke")
			}
			harness.Must(t, c, "REPLICAOF", "NO", "ONE")
			harness.Must(t, c, "SETNX", "mine", "now")
			harness.Must(t, c, "DEL", "mine")
			checkAcked(t, c, done)
			sameLive(t, c, theirs)
			harness.Must(t, c, "FCALL", "f", "1", "counted")
		})
	}
}

func dialAs(t *testing.T, p *peer.Process, password string) *peer.Client {
	t.Helper()
	c := harness.Dial(t, p)
	harness.Must(t, c, "AUTH", password)
	return c
}

// sameLive compares contents that were written by live clients: scores as numbers,
// and pending entries without what depends on a server's clock.
func sameLive(t *testing.T, got, want *peer.Client) {
	t.Helper()
	ours, theirs := harness.NormalizeContents(harness.Contents(t, got)), harness.NormalizeContents(harness.Contents(t, want))
	if len(ours) != len(theirs) || len(theirs) == 0 {
		t.Errorf("%d keys, want %d", len(ours), len(theirs))
	}
	for key, w := range theirs {
		g, at := ours[key], 0
		for at < min(len(g), len(w)) && g[at] == w[at] {
			at++
		}
		if g != w {
			t.Errorf("%q: ...%.200q, want ...%.200q", key, g[max(at-80, 0):], w[max(at-80, 0):])
		}
	}
}

func TestARedisFollowsAndTakesOverAgain(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	master, c := harness.StartCached(t, "--repl-backlog-size", "8mb", "--notify-keyspace-events", "KEA", "--repl-ping-replica-period", "1")
	harness.FillAllTypes(t, c)
	w := startWriters(t, master.Addr, "")
	way := newCutter(t, master.Addr)
	real := peer.Run(t, peer.Redis(harness.RedisBinary(t)))
	theirs := harness.Dial(t, real)
	harness.Must(t, theirs, "REPLICAOF", "127.0.0.1", port.Of(way.l.Addr().String()))
	linked(t, theirs)
	for range 2 {
		time.Sleep(300 * time.Millisecond)
		way.cut()
	}
	linked(t, theirs)
	time.Sleep(200 * time.Millisecond)
	harness.Must(t, c, "FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function(keys) return redis.call('INCR', keys[1]) end)")
	done := w.end()
	harness.Must(t, c, "SET", "last", "one")
	if n := harness.Must(t, c, "WAIT", "1", "60000"); n != int64(1) {
		t.Errorf("WAIT: %v", n)
	}
	time.Sleep(100 * time.Millisecond)
	caughtUp(t, c, theirs)
	for section, want := range map[string]string{"sync_full": "1"} {
		if got := harness.InfoField(t, c, "stats", section); got != want {
			t.Errorf("%s: %s", section, got)
		}
	}
	if got := harness.InfoField(t, c, "stats", "sync_partial_ok"); got == "0" {
		t.Error("the replica never went on where it stopped")
	}
	if list := harness.Text(harness.Must(t, c, "CLIENT", "LIST", "TYPE", "REPLICA")); strings.Count(list, "flags=S") != 1 {
		t.Errorf("CLIENT LIST: %s", list)
	}
	if line := harness.InfoField(t, c, "replication", "slave0"); !strings.Contains(line, "state=online") || !strings.Contains(line, "port="+port.Of(real.Addr)) {
		t.Errorf("slave0: %s", line)
	}
	checkAcked(t, theirs, done)
	sameLive(t, theirs, c)
	harness.Must(t, theirs, "REPLICAOF", "NO", "ONE")
	harness.Must(t, theirs, "FCALL", "f", "1", "counted")
	if strings.Contains(real.Log(), "CRITICAL") {
		t.Errorf("the replica complains: %s", real.Log())
	}
}

func TestACachedFollowsACached(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	master, c := harness.StartCached(t)
	harness.FillAllTypes(t, c)
	harness.Must(t, c, "HSET", "timed", "a", "1", "b", "2")
	harness.Must(t, c, "HPEXPIREAT", "timed", "4102444800000", "FIELDS", "1", "a")
	_, f := harness.StartCached(t, "--replicaof", "127.0.0.1 "+port.Of(master.Addr))
	linked(t, f)
	harness.Must(t, c, "HPEXPIRE", "timed", "4000000", "FIELDS", "1", "b")
	harness.Must(t, c, "SET", "k", "v", "EX", "1000")
	harness.Must(t, f, "SUBSCRIBE", "ch")
	if n := harness.Must(t, c, "WAIT", "1", "60000"); n != int64(1) {
		t.Errorf("WAIT: %v", n)
	}
	harness.Must(t, c, "PUBLISH", "ch", "hello")
	if got, err := f.Read(); err != nil || fmt.Sprint(got) != "[message ch hello]" {
		t.Errorf("of the master's message came %v (%v)", got, err)
	}
	harness.Must(t, f, "UNSUBSCRIBE")
	caughtUp(t, c, f)
	want := harness.Must(t, c, "HPEXPIRETIME", "timed", "FIELDS", "2", "a", "b")
	if got := harness.Must(t, f, "HPEXPIRETIME", "timed", "FIELDS", "2", "a", "b"); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("fields end at %v, want %v", got, want)
	}
	harness.ExpectContents(t, harness.Contents(t, f), harness.Contents(t, c))
	if _, err := f.Do("SYNC"); err == nil || !strings.HasPrefix(err.Error(), "NOMASTERLINK") {
		t.Errorf("SYNC of one that follows: %v", err)
	}
}

func TestAReplicaThatIsNoCachedIsNotGivenWhatItDoesNotKnow(t *testing.T) {
	t.Parallel()
	master, c := harness.StartCached(t)
	harness.Must(t, c, "HSET", "h", "a", "1")
	theirs := harness.Dial(t, peer.Run(t, peer.Redis(harness.RedisBinary(t), "--replicaof", "127.0.0.1 "+port.Of(master.Addr))))
	linked(t, theirs)
	harness.Must(t, c, "HEXPIRE", "h", "1000", "FIELDS", "1", "a")
	for range harness.MaxPolls {
		if harness.InfoField(t, theirs, "replication", "master_link_status") == "down" && strings.Contains(master.Log(), "Redis 7.2 replicas do not support it") {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Error("the replica goes on as if nothing had been lost")
}

// A Redis replica never expires keys itself, so it needs a DEL.
func TestExpiryInThePastDeletesKeyOnRedisReplica(t *testing.T) {
	t.Parallel()
	master, c := harness.StartCached(t)
	harness.Must(t, c, "SET", "n", "41")
	theirs := harness.Dial(t, peer.Run(t, peer.Redis(harness.RedisBinary(t), "--replicaof", "127.0.0.1 "+port.Of(master.Addr))))
	linked(t, theirs)
	harness.Must(t, c, "EXPIRE", "n", "-1")
	harness.Must(t, c, "INCR", "n")
	harness.Must(t, c, "WAIT", "1", "30000")
	if got, err := theirs.Do("GET", "n"); got != "1" {
		t.Errorf("GET n on the replica = %v, %v; want 1", got, err)
	}
}

func TestWritesWantReplicas(t *testing.T) {
	t.Parallel()
	master, c := harness.StartCached(t, "--min-replicas-to-write", "1")
	if _, err := c.Do("SET", "a", "1"); err == nil || !strings.HasPrefix(err.Error(), "NOREPLICAS") {
		t.Errorf("without a replica: %v", err)
	}
	linked(t, harness.Dial(t, peer.Run(t, peer.Redis(harness.RedisBinary(t), "--replicaof", "127.0.0.1 "+port.Of(master.Addr)))))
	for range harness.MaxPolls {
		if _, err := c.Do("SET", "a", "1"); err == nil {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Error("with a replica: still refused")
}

func TestWhatDoesNotFitIsNotCopied(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	real := peer.Run(t, peer.Redis(harness.RedisBinary(t), "--repl-diskless-sync-delay", "0"))
	theirs := harness.Dial(t, real)
	for i := range 40 {
		harness.Must(t, theirs, "SET", fmt.Sprint("k", i), strings.Repeat("x", 1<<20))
	}
	_, c := harness.StartCached(t, "--maxmemory", "20mb")
	harness.Must(t, c, "REPLICAOF", "127.0.0.1", port.Of(real.Addr))
	for range harness.MaxPolls {
		if why := harness.InfoField(t, c, "replication", "cached_master_link_error"); strings.Contains(why, "maxmemory") {
			harness.Must(t, c, "CONFIG", "SET", "maxmemory", "100mb")
			linked(t, c)
			harness.ExpectContents(t, harness.Contents(t, c), harness.Contents(t, theirs))
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Error("a copy that does not fit was taken")
}

func TestRedisCliTakesASnapshot(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	cli, err := exec.LookPath("redis-cli")
	if err != nil {
		t.Skip("no redis-cli")
	}
	ours, c := harness.StartCached(t)
	harness.FillAllTypes(t, c)
	file := filepath.Join(t.TempDir(), "taken.rdb")
	if out, err := exec.Command(cli, "-p", port.Of(ours.Addr), "--rdb", file).CombinedOutput(); err != nil {
		t.Fatalf("redis-cli --rdb: %v: %s", err, out)
	}
	back := harness.AwaitLoaded(t, harness.Dial(t, peer.Run(t, peer.Redis(harness.RedisBinary(t), "--dir", filepath.Dir(file), "--dbfilename", "taken.rdb"))))
	harness.ExpectContents(t, harness.Contents(t, back), harness.Contents(t, c))
	for range harness.MaxPolls {
		if harness.Text(harness.Must(t, c, "CLIENT", "LIST", "TYPE", "REPLICA")) == "" {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Error("redis-cli is still a replica")
}
