package shard_test

import (
	"bytes"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/multikey"
	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/transfer"
)

// transferWrite is the cluster-max-write of these tests. Their values are several times as large.
const transferWrite = 32 << 10

var tableOfNodes = table.With(multikey.Commands)

// stepsOf returns shard.Options.Steps for one node.
func stepsOf(t testing.TB, parts int) func(*engine.Call, engine.Step, func(int64), *transfer.Set) bool {
	ks, err := store.Open(store.Options{Partitions: parts})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ks.Close() })
	pool := multikey.NewPool(multikey.Options{Table: table, Keyspace: ks, Limit: transferWrite})
	t.Cleanup(pool.Close)
	return func(c *engine.Call, step engine.Step, makeRoom func(int64), transfers *transfer.Set) (done bool) {
		if err := pool.With(func(r *multikey.Runner) { done = r.RunWithRoom(&c.Call, multikey.Step(step), makeRoom, transfers) }); err != nil {
			t.Error(err)
		}
		return done
	}
}

// largeKind builds, changes and reads a large value. $k stands for the key, $i for a number, and $v for a long word.
type largeKind struct {
	create      string
	add, change []string
	read        []string
}

var largeKinds = map[string]largeKind{
	"string": {
		add:    []string{"APPEND $k $i$v"},
		change: []string{"SETRANGE $k $i7 changed", "APPEND $k $i"},
		read:   []string{"GET $k"},
	},
	"list": {
		add:    []string{"RPUSH $k $i $v$i"},
		change: []string{"LPOP $k", "RPUSH $k new$i", "LSET $k $i changed", "LREM $k 1 $i"},
		read:   []string{"LRANGE $k 0 -1"},
	},
	"set": {
		add:    []string{"SADD $k $i $v$i"},
		change: []string{"SREM $k $i", "SADD $k new$i"},
		read:   []string{"SMEMBERS $k"},
	},
	"zset": {
		add:    []string{"ZADD $k $i m$i 0.5 $v$i"},
		change: []string{"ZINCRBY $k 100 m$i", "ZPOPMIN $k", "ZADD $k 1 new$i"},
		read:   []string{"ZRANGE $k 0 -1 WITHSCORES", "ZSCORE $k m7"},
	},
	"hash": {
		add:    []string{"HSET $k f$i $v n$i $i", "HEXPIREAT $k 2000000000 FIELDS 1 n$i"},
		change: []string{"HSET $k f$i $w", "HDEL $k n$i", "HSET $k new$i x"},
		read:   []string{"HGETALL $k", "HPEXPIRETIME $k FIELDS 3 n1 n199 f1"},
	},
	"stream": {
		create: "XGROUP CREATE $k g 0 MKSTREAM",
		add:    []string{"XADD $k 1$i-1 f $v", "XREADGROUP GROUP g c$i COUNT 1 STREAMS $k >"},
		change: []string{"XACK $k g 1$i-1", "XDEL $k 1$i-1", "XADD $k 9000$i-1 f new"},
		read:   []string{"XRANGE $k - +", "XINFO GROUPS $k", "XPENDING $k g", "XLEN $k"},
	},
	"json": {
		create: "JSON.SET $k $ {}",
		add:    []string{`JSON.SET $k $.f$i {"n":$i,"s":"$v"}`},
		change: []string{"JSON.NUMINCRBY $k $.f$i.n 1", "JSON.DEL $k $.f$i.s"},
		read:   []string{"JSON.GET $k"},
	},
	"bloom": {
		create: "BF.RESERVE $k 0.01 100000",
		add:    []string{"BF.ADD $k $i"},
		change: []string{"BF.ADD $k new$i"},
		read:   []string{"DUMP $k", "BF.INFO $k"},
	},
}

// transferFake is a cluster of two partitions, and a standalone keyspace that runs the same commands for comparison.
type transferFake struct {
	*fake
	src, dst string
	mu       sync.Mutex // guards alone
	alone    *engine.Engine
}

func newTransferFake(t *testing.T) *transferFake {
	f := &transferFake{fake: newFakeOf(t, 3, 2, time.Millisecond, 0).servesExec()}
	for _, n := range f.nodes {
		n.log.SetLargestWrite(transferWrite)
	}
	keys := keysAmong(2, 2)
	f.src, f.dst = keys[0], keys[1]
	ks, err := store.Open(store.Options{Stripes: 16})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ks.Close() })
	f.alone = engine.New(ks, func(p engine.HandlerPanic) { panic(p) })
	return f
}

// runOn runs a command directly on an engine.
func runOn(e *engine.Engine, line string) string {
	var out protocol.Writer
	args := bytes.Fields([]byte(line))
	cmd, err := table.Resolve(args)
	if err != nil {
		return err.Error()
	}
	e.Apply(&engine.Call{Call: command.Call{Cmd: cmd, Args: args, DB: e.Keyspace().View(), Out: &out, Now: time.Now().UnixMilli(), Settings: settings}})
	return strings.TrimSpace(strings.ReplaceAll(string(out.Drain()), "\r\n", " "))
}

// both runs commands in the cluster and in the standalone keyspace.
func (f *transferFake) both(key string, i int, lines ...string) {
	words := strings.NewReplacer("$k", key, "$i", fmt.Sprint(i), "$v", strings.Repeat("v", 600), "$w", strings.Repeat("w", 600))
	for _, line := range lines {
		line = words.Replace(line)
		f.compare(line)
		if got := f.client(0).look(line); strings.HasPrefix(got, "-") {
			f.t.Errorf("%.50s: %s", line, got)
		}
	}
}

// compare runs commands in the standalone keyspace, and returns the reply of an EXEC.
func (f *transferFake) compare(lines ...string) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	reply := fmt.Sprint("*", len(lines))
	for _, line := range lines {
		reply += " " + runOn(f.alone, line)
	}
	return reply
}

func (f *transferFake) build(key string, k largeKind) {
	if k.create != "" {
		f.both(key, 0, k.create)
	}
	for i := range 200 {
		f.both(key, i, k.add...)
	}
}

// execBoth runs a transaction in the cluster and in the standalone keyspace.
func (f *transferFake) execBoth(lines ...string) {
	f.t.Helper()
	if got, want := f.exec(2, lines...), f.compare(lines...); got != want {
		f.t.Errorf("%q replied %s, want %s", lines, got, want)
	}
}

// check waits until abandoned transfers have expired. It then compares every replica with the standalone keyspace.
func (f *transferFake) check(k largeKind, wait time.Duration, keys ...string) {
	f.t.Helper()
	time.Sleep(wait)
	f.settle()
	for _, n := range f.nodes {
		if n.broken.Load() > 0 {
			f.t.Errorf("node %s has a broken replica", n.id)
		}
		for _, key := range keys {
			for _, line := range append([]string{"PEXPIRETIME $k", "TYPE $k", "DBSIZE"}, k.read...) {
				line = strings.ReplaceAll(line, "$k", key)
				if got, want := runOn(n.engine, line), runOn(f.alone, line); got != want {
					f.t.Errorf("%s on node %s: %.200s, want %.200s", line, n.id, got, want)
				}
			}
		}
		if left := n.ks.ExpireCaptures(time.Now().UnixMilli()); left > 0 {
			f.t.Errorf("node %s still has %d captures", n.id, left)
		}
		if got, want := n.ks.PartitionBytes(0)+n.ks.PartitionBytes(1), f.alone.Keyspace().Memory().Dataset; got != want {
			f.t.Errorf("node %s holds %d bytes, want %d", n.id, got, want)
		}
	}
}

// atPiece calls do before the nth piece is committed.
func (f *transferFake) atPiece(nth int, do func()) {
	var pieces atomic.Int32
	hook := func(step string) bool {
		if step == "before staged" && int(pieces.Add(1)) == nth {
			do()
		}
		return true
	}
	f.steps.Store(&hook)
}

func TestLargeValuesOfEveryTypeAreTransferredInPieces(t *testing.T) {
	for name, k := range largeKinds {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newTransferFake(t)
				f.build(f.src, k)
				f.both(f.src, 0, "PEXPIREAT $k 9000000000000")
				f.both(f.dst, 0, "SET $k old")
				f.execBoth("RENAMENX "+f.src+" "+f.dst, "COPY "+f.src+" "+f.dst)
				f.execBoth("RENAME " + f.src + " " + f.dst)
				f.check(k, time.Second, f.src, f.dst)
				f.execBoth("PERSIST "+f.dst, "COPY "+f.dst+" "+f.src, "PEXPIREAT "+f.src+" 9000000000001")
				f.both(f.src, 3, k.change...)
				f.check(k, time.Second, f.src, f.dst)
			})
		})
	}
}

func TestWritesDuringATransferAreCarriedOver(t *testing.T) {
	for name, k := range largeKinds {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newTransferFake(t)
				f.build(f.src, k)
				f.atPiece(2, func() { // the destination's log waits, and the source is not locked
					for i := 1; i < 200; i += 20 {
						f.both(f.src, i, k.change...)
					}
				})
				first := strings.NewReplacer("$k", f.src, "$i", "5", "$w", "w").Replace(k.change[0])
				f.execBoth(first, "RENAME "+f.src+" "+f.dst)
				f.check(k, time.Second, f.src, f.dst)
			})
		})
	}
}

func TestOneTransactionRotatesLargeValues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, k := newTransferFake(t), largeKinds["hash"]
		old := "{" + f.src + "}old"
		f.build(f.src, k)
		f.build(f.dst, k)
		f.both(f.src, 1, k.change...)
		f.execBoth("RENAME "+f.dst+" "+old, "RENAME "+f.src+" "+f.dst, "HSET "+f.dst+" after x")
		f.check(k, time.Second, f.src, f.dst, old)
		f.exec(1, unnamed, "RENAME "+old+" {"+f.dst+"}new")
		f.compare("RENAME " + old + " {" + f.dst + "}new")
		f.check(k, time.Second, old, "{"+f.dst+"}new")
	})
}

func TestAnImpossibleTransferAbortsItsTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, k := newTransferFake(t), largeKinds["list"]
		tmp := "{" + f.src + "}tmp"
		f.build(f.src, k)
		f.build(f.dst, k)
		f.both(f.src, 1, k.change...)
		got := f.exec(0, "RENAME "+f.src+" "+tmp, "RENAME "+f.dst+" "+f.src, "RENAME "+tmp+" "+f.dst)
		if !strings.HasPrefix(got, "-ERR the value is too large") {
			t.Errorf("the swap replied %s", got)
		}
		f.check(k, time.Second, f.src, f.dst, tmp)
	})
}

func TestATransferFollowsAReplacedOrDeletedSource(t *testing.T) {
	for _, replace := range []string{"DEL $k", "RENAME {$k}other $k", "SET $k small"} {
		synctest.Test(t, func(t *testing.T) {
			f, k := newTransferFake(t), largeKinds["set"]
			f.build(f.src, k)
			f.build("{"+f.src+"}other", k)
			f.both("{"+f.src+"}other", 1, k.change...)
			f.atPiece(2, func() { f.both(f.src, 0, replace) })
			f.execBoth("RENAME " + f.src + " " + f.dst)
			f.check(k, time.Second, f.src, f.dst)
		})
	}
}

func TestWatchCoversATransfer(t *testing.T) {
	for _, disturbed := range []bool{false, true} {
		for _, oneLeader := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				f, k := newTransferFake(t), largeKinds["list"]
				if oneLeader {
					f.move(1, 0)
				}
				f.build(f.src, k)
				b := engine.Batch{Out: new(protocol.Writer)}
				for _, key := range []string{f.src, f.dst} {
					g, err := f.nodes[2].log.Watch(f.nodes[2].ks.View(), time.Now().UnixMilli(), []byte(key))
					if err != nil {
						t.Fatal(err)
					}
					b.Guards = append(b.Guards, g)
				}
				lines, want := []string{"RPUSH " + f.src + " x", "SET " + f.dst + " x", "RENAME " + f.src + " " + f.dst}, "*-1"
				if disturbed {
					f.atPiece(2, func() { f.both(f.src, 0, "LPOP $k") })
				} else {
					want = f.compare(lines...)
				}
				f.nodes[2].exec(&b, lines)
				if got := strings.Join(strings.Fields(string(b.Out.Drain())), " "); got != want {
					t.Errorf("disturbed: %v; one leader: %v; EXEC replied %s, want %s", disturbed, oneLeader, got, want)
				}
				f.check(k, time.Second, f.src, f.dst)
			})
		}
	}
}

func TestConcurrentTransfersOnOneLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, k := newTransferFake(t), largeKinds["string"]
		f.move(1, 0) // so that the transactions are grouped
		var keys []string
		var clients sync.WaitGroup
		for i := range 8 {
			keys = append(keys, fmt.Sprintf("{%s}%d", f.src, i), fmt.Sprintf("{%s}%d", f.dst, i))
			f.both(keys[2*i], i, fmt.Sprintf("SETRANGE $k %d v$i", i%2*3*transferWrite))
		}
		for i := range 8 {
			clients.Go(func() {
				for turn := range 3 {
					f.execBoth("RENAME " + keys[2*i+turn%2] + " " + keys[2*i+1-turn%2])
				}
			})
		}
		clients.Wait()
		f.check(k, time.Second, keys...)
	})
}

func TestALargeRenameIsAtomicWhenALeaderFails(t *testing.T) {
	suite.Long(t)
	for _, step := range []string{"before staged", "staged", "prepare", "before prepared", "prepared", "before decided", "decided", "commit", "before finished", "finished"} {
		for _, fault := range []string{"home", "home, unheard", "other", "other, unheard", "both", "resync"} {
			if fault == "resync" && strings.Contains("prepare before prepared finished", step) {
				continue // the fake cannot resync a replica while it commits
			}
			t.Run(step+"/"+fault, func(t *testing.T) {
				for _, kind := range []string{"string", "zset"} {
					synctest.Test(t, func(t *testing.T) { failRenameAt(t, largeKinds[kind], step, fault, false) })
					synctest.Test(t, func(t *testing.T) { failRenameAt(t, largeKinds[kind], step, fault, true) })
				}
			})
		}
	}
}

func failRenameAt(t *testing.T, k largeKind, step, fault string, toHome bool) {
	f := newTransferFake(t)
	if toHome {
		f.src, f.dst = f.dst, f.src
	}
	for i := range 4 {
		f.both(f.src, i, strings.ReplaceAll(k.add[0], "$v", strings.Repeat("$v", 20)))
	}
	var seen atomic.Int32
	nth := int32(1)
	if strings.HasSuffix(step, "staged") {
		nth = 2
	}
	strike := func(at string) bool {
		if at != step || seen.Add(1) != nth {
			return true
		}
		switch fault {
		case "home":
			f.move(0, 2)
		case "home, unheard":
			time.AfterFunc(time.Second, f.overtake(0, 2))
		case "other":
			f.move(1, 2)
		case "other, unheard":
			time.AfterFunc(time.Second, f.overtake(1, 2))
		case "both":
			f.move(0, 1)
			f.move(1, 0)
		case "resync":
			f.refill(t, 0, 2)
			f.refill(t, 1, 2)
		}
		return true
	}
	f.steps.Store(&strike)
	stop := f.audit(t, "EXISTS "+f.src+" "+f.dst, func(got string) bool { return got == ":1" })
	f.execBoth("RENAME " + f.src + " " + f.dst)
	stop()
	if seen.Load() < nth {
		t.Error("the step did not occur")
	}
	f.check(k, (transfer.Lifetime+5000)*time.Millisecond, f.src, f.dst)
}

func TestAnAbandonedTransferIsInvisibleAndExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, k := newTransferFake(t), largeKinds["zset"]
		f.build(f.src, k)
		piece := f.nodes[0].log.Transfer("~PIECE", f.src, "name", "0", "10000").Elems[1].Str
		f.nodes[2].log.Transfer("~STAGE", f.dst, "1", string(piece))
		f.settle()
		f.refill(t, 1, 2)
		for _, n := range f.nodes {
			if got, want := n.ks.PartitionBytes(1), f.nodes[1].ks.PartitionBytes(1); got != want || got < 10000 {
				t.Errorf("the stage has %d bytes on node %s, and %d on the leader", got, n.id, want)
			}
			if got := runOn(n.engine, "KEYS *") + runOn(n.engine, "EXISTS "+f.dst); got != fmt.Sprintf("*1 $%d %s:0", len(f.src), f.src) {
				t.Errorf("node %s shows the stage: %s", n.id, got)
			}
		}
		f.check(k, (transfer.Lifetime+5000)*time.Millisecond, f.src, f.dst)
	})
}

func TestAFeedReceivesATransferredValueAsOneRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTransferFake(t)
		f.build(f.dst, largeKinds["list"])
		s := subscribe(t, f.leader(0))
		f.execBoth("RENAME " + f.dst + " " + f.src)
		time.Sleep(time.Second)
		payload := runOn(f.leader(0).engine, "DUMP "+f.src)
		got, ended := s.received()
		if len(got) != 1 || ended != nil || !strings.HasPrefix(got[0], "RESTORE "+f.src+" 0 ") || len(got[0]) < len(payload) {
			t.Errorf("the feed received %.40q and ended with %v", got, ended)
		}
	})
}

func TestATransferredStringKeepsItsTags(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, text := newTransferFake(t), strings.Repeat("v", transferWrite*3/4)
		c := f.client(0)
		if got := c.do("LEASEFILL", f.src, "*", "VALUE", text, "TAGS", "1", "tag"); strings.HasPrefix(got, "-") {
			t.Fatal(got)
		}
		var staged atomic.Bool
		f.atPiece(2, func() { staged.Store(true) })
		if got := f.exec(2, "RENAME "+f.src+" "+f.dst); got != "*1 +OK" || !staged.Load() || !strings.HasSuffix(c.do("GET", f.dst), " "+text) {
			t.Fatalf("RENAME replied %s; staged: %v", got, staged.Load())
		}
		c.do("INVALIDATETAG tag")
		if got := c.do("EXISTS", f.dst); got != ":0" {
			t.Errorf("EXISTS after the invalidation: %s", got)
		}
	})
}
