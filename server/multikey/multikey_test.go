package multikey

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/transfer"
)

// sharedTable is built once, because parsing the syntax of every command takes longer than most tests.
var sharedTable = sync.OnceValues(func() (*command.Table, error) { return command.NewTable(command.Data()) })

const (
	testPartitions = 8
	testNow        = int64(1_700_000_000_000)
)

// node runs commands on an engine: as they are, or, if it has a runner, in parts.
type node struct {
	t      testing.TB
	table  *command.Table
	e      *engine.Engine
	db     *store.DB
	now    int64
	seed   uint64
	proto  int
	runner *Runner             // nil: keys of all partitions are together
	events map[string][]string // by database and key
	steps  int
	copied int // bytes that steps replied

	makeRoom  func(valueBytes int64)
	transfers *transfer.Set // may be nil
	oneLeader bool          // ~STORE is available

	mostCharged int64
	log         [][]byte
}

func newNode(t testing.TB, o store.Options) *node {
	t.Helper()
	ks, err := store.Open(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ks.Close() })
	table, err := sharedTable()
	if err != nil {
		t.Fatal(err)
	}
	n := &node{t: t, table: table, db: ks.View(), now: testNow, proto: 2, events: map[string][]string{}}
	n.e = engine.New(ks, func(p engine.HandlerPanic) { t.Errorf("%v\n%s", p, p.Stack) })
	n.e.Listen(n)
	n.e.Hear(^command.NotifyClass(0))
	return n
}

func newPartitioned(t testing.TB) *node {
	t.Helper()
	n := newNode(t, store.Options{Seed: 2, Partitions: testPartitions})
	r, err := New(Options{Table: n.table, Keyspace: n.db.Keyspace(), Limit: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })
	n.runner = r
	return n
}

func (n *node) Changed(c *engine.Call, ev *command.Event) {
	if ev.Key == nil {
		return
	}
	key := fmt.Sprint(ev.DB, " ", string(ev.Key))
	if list := n.events[key]; ev.Name != "keymiss" || !slices.Contains(list, "keymiss") { // a copy is looked for once
		n.events[key] = append(list, ev.Name)
	}
}

func (n *node) Called(*engine.Call) {}
func (n *node) Read(*engine.Call)   {}

// Append keeps what changes the keyspace.
func (n *node) Append(entries []byte) { n.log = append(n.log, bytes.Clone(entries)) }

func (n *node) do(args [][]byte) []byte {
	cmd, err := n.table.Resolve(args)
	var out protocol.Writer
	out.SetProto(n.proto)
	if err != nil {
		out.Error(err)
		return out.Drain()
	}
	c := n.call(cmd, args, &out)
	if keys := cmd.KeysOf(args, nil); n.runner != nil && wayOf(cmd) != nil && (apart(keys) || cmd.Apart != nil && cmd.Apart(args) != nil) {
		if !n.runner.RunWithRoom(&c.Call, n.step, n.makeRoom, n.transfers) {
			n.t.Errorf("%q has no form for several partitions", args)
		}
		n.mostCharged = max(n.mostCharged, n.runner.copied)
		return out.Drain()
	}
	n.e.Apply(c)
	return out.Drain()
}

func apart(keys [][]byte) bool {
	return slices.ContainsFunc(keys, func(k []byte) bool {
		return layout.New(testPartitions).Of(k) != layout.New(testPartitions).Of(keys[0])
	})
}

func (n *node) call(cmd *command.Command, args [][]byte, out *protocol.Writer) *engine.Call {
	n.seed++
	return &engine.Call{Call: command.Call{Cmd: cmd, Args: args, DB: n.db, Now: n.now, Rand: command.NewRand(n.seed), Out: out, NoWait: true}}
}

// step is a Step.
func (n *node) step(db int, args ...[]byte) []byte {
	n.steps++
	cmd := Command(args[0])
	if cmd == nil {
		var err error
		if cmd, err = n.table.Resolve(args); err != nil {
			n.t.Fatalf("step %q: %v", args, err)
		}
	}
	if cmd.Name == storeName && !n.oneLeader {
		return errorReply(protocol.ErrCrossSlot)
	}
	if keys := cmd.KeysOf(args, nil); len(keys) == 0 || apart(keys) != (cmd.Name == storeName) {
		n.t.Errorf("step %q has keys of several partitions, or none", args)
	}
	var out protocol.Writer
	out.SetProto(n.proto)
	home := n.db.Index()
	n.db.Select(db)
	defer n.db.Select(home)
	n.e.Apply(n.call(cmd, args, &out))
	reply := out.Drain()
	n.copied += len(reply)
	return reply
}

func (n *node) line(format string, a ...any) string {
	n.t.Helper()
	words, ok := protocol.SplitLine(fmt.Sprintf(format, a...))
	if !ok {
		n.t.Fatalf("bad line %q", format)
	}
	args := make([][]byte, len(words))
	for i, w := range words {
		args[i] = []byte(w)
	}
	return n.shown(args, n.do(args))
}

// shown is a reply as text, without an order where the command promises none.
func (n *node) shown(args [][]byte, reply []byte) string {
	r, _, err := protocol.DecodeReply(reply)
	if err != nil {
		n.t.Fatalf("%q: %q: %v", args, reply, err)
	}
	if cmd, _ := n.table.Resolve(args); cmd != nil && slices.Contains(cmd.Tips, "nondeterministic_output_order") {
		slices.SortFunc(r.Elems, func(a, b protocol.Reply) int { return bytes.Compare(a.Str, b.Str) })
	}
	return protocol.Format(r)
}

// content is what a key holds, and for how long. Its encoding may be that of a value that was
// restored.
func (n *node) content(key string) string {
	of := map[string]string{
		"string": "GET %s", "list": "LRANGE %s 0 -1", "set": "SMEMBERS %s", "zset": "ZRANGE %s 0 -1 WITHSCORES",
		"hash": "HGETALL %s", "stream": "XINFO STREAM %s FULL", "ReJSON-RL": "JSON.GET %s", "MBbloom--": "BF.INFO %s",
	}
	kind := n.line("TYPE %s", key)
	text := kind + " " + n.line("PEXPIRETIME %s", key)
	if how := of[strings.Trim(kind, `"`)]; how != "" {
		text += "\n" + n.line(how, key)
	}
	return consumerTimes.ReplaceAllString(text, "")
}

// consumerTimes: DUMP returns no active-time, and a log keeps no seen-time of a read that found nothing.
var consumerTimes = regexp.MustCompile(`"(active|seen)-time"\n.*`)

// templates are the commands with several keys, and what makes values for them. A letter in braces
// is a key that mostly has a value of the kind: string, list, set, zset, geo, hash, stream, p for
// HyperLogLogs; e is an element, n a small number.
var templates = strings.Split(strings.TrimSpace(`
SET {s} {e}
SET {s} {n}
SET {s} {e} PX {n}0000
SETRANGE {s} {n} {e}
RPUSH {l} {e} {e}
RPUSH {l} {n}
SADD {t} {e} {e}
SADD {t} {n} {n}
ZADD {z} {n} {e} {n}.5 {e}
GEOADD {g} 13.{n} 52.{n} {e}
HSET {h} {e} {n}
HSET {h} f {n}
PFADD {p} {e} {e}
XADD {x} * f {e}
XGROUP CREATE {x} {e} 0
XGROUP CREATE {x} a 0
PEXPIRE {l} {n}0000
PEXPIRE {t} {n}0000
HPEXPIRE {h} {n}0000 FIELDS 1 f
JSON.SET {j} $ [{n},[{n}]]
BF.ADD {b} {e}
DEL {l}
DEL {s} {t} {z}
JSON.MSET {j} $[0] {n} {j} $[1][0] {n}
JSON.MSET {j} $[0] {n} {j} $ bad
JSON.MGET {j} {j} {s} $[1]
UNLINK {s} {l} {s}
EXISTS {s} {t} {t}
TOUCH {x} {h}
MGET {s} {s} {l} {s}
MSET {s} {e} {l} {e} {s} {n}
MSET {s} {e} {t}
MSETNX {s} {e} {s} {n}
MSETEX 2 {s} {e} {s} {e} NX EX {n}00
MSETEX 2 {s} {e} {s} {e} XX KEEPTTL
MSETEX 2 {s} {e} {s} {e} PX 0
MSETEX 3 {s} {e} {s} {e}
SMOVE {t} {t} {e}
SMOVE {t} {t} x
SMOVE {t} {t} {n}
LMOVE {l} {l} LEFT RIGHT
LMOVE {l} {l} RIGHT LEFT
LMOVE {l} {l} RIGHT UP
RPOPLPUSH {l} {l}
BLMOVE {l} {l} LEFT LEFT 0
BLMOVE {l} {l} LEFT LEFT -1
BRPOPLPUSH {l} {l} 0
LMPOP 3 {l} {l} {l} LEFT COUNT {n}
LMPOP 2 {l} {l} LEFT COUNT 0
LMPOP 3 {l} {l} RIGHT
BLMPOP 0 2 {l} {l} RIGHT
BLPOP {l} {l} {l} 0
BLPOP {l} {l} x
BRPOP {l} {l} 1
ZMPOP 2 {z} {z} MIN COUNT {n}
BZMPOP 0 2 {z} {z} MAX
BZPOPMIN {z} {z} 0
BZPOPMAX {z} {z} {z} 0
RENAME {k} {k}
RENAMENX {k} {k}
COPY {k} {k}
COPY {k} {k} REPLACE
COPY {k} {k} DB 1
COPY {k} {k} DB 1 REPLACE
COPY {k} {k} DB 99
BITOP AND {s} {s} {s}
BITOP XOR {s} {s} {s}
BITOP NOT {s} {s}
LCS {s} {s}
LCS {s} {s} IDX WITHMATCHLEN
PFCOUNT {p} {p}
PFMERGE {p} {p} {p}
SDIFF {t} {t} {t}
SINTER {t} {t}
SUNION {t} {t} {t} {t} {t} {t}
SINTERCARD 2 {t} {t} LIMIT 1
SDIFFSTORE {t} {t} {t}
SINTERSTORE {t} {t} {t}
SUNIONSTORE {t} {t} {t}
ZDIFF 2 {z} {z} WITHSCORES
ZINTER 2 {z} {t} WITHSCORES
ZUNION 3 {z} {z} {z} WEIGHTS 1 {n} 2 AGGREGATE MAX WITHSCORES
ZUNION 3 {z} {z}
ZINTERCARD 2 {z} {z}
ZDIFFSTORE {z} 2 {z} {z}
ZINTERSTORE {z} 2 {z} {z} AGGREGATE MIN
ZUNIONSTORE {z} 2 {z} {t}
ZRANGESTORE {z} {z} 0 {n}
ZRANGESTORE {z} {z} (1 +inf BYSCORE
GEORADIUS {g} 13 52 400 km STORE {z}
GEORADIUSBYMEMBER {g} {e} 400 km STOREDIST {z}
GEOSEARCHSTORE {z} {g} FROMLONLAT 13 52 BYRADIUS 400 km ASC
SORT {l} ALPHA STORE {l}
SORT {l} BY w* GET # GET w* DESC
SORT {t} BY h*->f GET h*->f ALPHA
SORT {l} BY nosort GET h*->f STORE {l}
SORT_RO {z} BY s* ALPHA LIMIT 0 2
XREAD COUNT 2 STREAMS {x} {x} 0 0
XREAD BLOCK 0 STREAMS {x} {x} 0 $
XREAD STREAMS {x} {x} 0 bad
XREADGROUP GROUP a c COUNT 1 STREAMS {x} {x} > >
XREADGROUP GROUP a c STREAMS {x} {x} > 0
XREADGROUP GROUP a c STREAMS {x} {x} > bad
XREADGROUP GROUP b c NOACK STREAMS {x} {x} > >
LEASEHOLD 3000000 {s} {s}
LEASERESTORE {s} bad {s} bad
MLEASE 3000000 {s} {l}
INVALIDATE {s} {s}
`), "\n")

const kindLetters = "sltzghxpjb"

// fill makes a command of a template.
func fill(r *rand.Rand, template string) string {
	var b strings.Builder
	for template != "" {
		before, rest, ok := strings.Cut(template, "{")
		b.WriteString(before)
		if !ok {
			break
		}
		what := rest[0]
		template = rest[2:]
		switch what {
		case 'e':
			b.WriteByte("abxyz"[r.IntN(5)])
		case 'n':
			fmt.Fprint(&b, 1+r.IntN(4))
		default:
			if what == 'k' || r.IntN(20) == 0 {
				what = kindLetters[r.IntN(len(kindLetters))]
			}
			fmt.Fprintf(&b, "%c%d", what, 1+r.IntN(4))
		}
	}
	return b.String()
}

// TestCommandsInPartsDoWhatTheyDoOnOneKeyspace runs random commands as they are, and in parts, and
// compares replies, events and what keys hold: also on a third node, which gets what a log keeps.
func TestCommandsInPartsDoWhatTheyDoOnOneKeyspace(t *testing.T) {
	t.Parallel()
	for seed := range suite.Generated(2, 100) {
		compareRuns(t, uint64(seed), seed%2 == 1)
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
}

func compareRuns(t *testing.T, seed uint64, oneLeader bool) {
	r := rand.New(rand.NewPCG(seed, 0))
	together, parts, follower := newNode(t, store.Options{Seed: 1}), newPartitioned(t), newNode(t, store.Options{Seed: 3})
	parts.e.Exclusive(func() { parts.e.AddJournal(parts) })
	parts.oneLeader = oneLeader
	var history []string
	for i := range 400 {
		line := fill(r, templates[r.IntN(len(templates))])
		if i < 60 {
			line = fill(r, templates[r.IntN(19)])
		}
		history = append(history, line)
		proto := 2 + r.IntN(2)
		together.proto, parts.proto = proto, proto
		together.now += int64(r.IntN(100))
		parts.now = together.now
		want, got := together.line("%s", line), parts.line("%s", line)
		if strings.Contains(line, "LEASE") {
			want, got = "", "" // tokens are a partition's own
		}
		if want != got {
			t.Errorf("%s\nin parts:\n%s\ntogether:\n%s", line, got, want)
		}
		follower.replay(parts.log)
		parts.log = nil
		follower.now = parts.now
		if strings.HasPrefix(want, "(error)") { // found before or after a look at a key
			together.forgetMisses()
			parts.forgetMisses()
		}
		if !maps.EqualFunc(parts.events, together.events, slices.Equal) {
			t.Errorf("%s: events in parts %q, together %q", line, parts.events, together.events)
		}
		for _, n := range []*node{together, parts} {
			n.compareKeys(t, line, together, follower)
		}
		if t.Failed() {
			t.Log(strings.Join(history[max(0, len(history)-30):], "\n"))
			return
		}
	}
}

func (n *node) forgetMisses() {
	maps.DeleteFunc(n.events, func(_ string, list []string) bool { return slices.Equal(list, []string{"keymiss"}) })
}

// compareKeys compares all keys that had events since the last time, in the first two databases.
func (n *node) compareKeys(t *testing.T, line string, others ...*node) {
	touched := n.events
	n.events = map[string][]string{}
	for at := range touched {
		db, key, _ := strings.Cut(at, " ")
		for _, o := range append(others, n) {
			o.db.Select(int(db[0] - '0'))
			o.proto = 2
		}
		want := n.content(key)
		for i, o := range others {
			if got := o.content(key); got != want {
				t.Errorf("%s: key %s of database %s: %s\nat node %d: %s", line, key, db, want, i, got)
			}
		}
		for _, o := range append(others, n) {
			o.db.Select(0)
			o.events = map[string][]string{}
		}
	}
}

// replay runs what another node's log keeps.
func (n *node) replay(records [][]byte) {
	for _, rest := range records {
		for len(rest) > 0 {
			size, k := binary.Uvarint(rest)
			entry, err := protocol.DecodeEntry(rest[k : k+int(size)])
			if err != nil {
				n.t.Fatal(err)
			}
			rest = rest[k+int(size):]
			n.db.Select(int(entry.DB))
			for _, args := range entry.Commands {
				cmd, err := n.table.Resolve(args)
				if err != nil {
					n.t.Fatalf("the log keeps %q: %v", args, err)
				}
				var out protocol.Writer
				c := n.call(cmd, args, &out)
				c.Now, c.Rand = entry.Now, command.NewRand(entry.Seed)
				n.e.LockAndReplay(c)
			}
			n.db.Select(0)
		}
	}
}

// TestEachCommandWithSeveralKeysIsCompared fails for a new command that no template runs in parts.
func TestEachCommandWithSeveralKeysIsCompared(t *testing.T) {
	n := newPartitioned(t)
	for _, cmd := range n.table.All() {
		if wayOf(cmd) == nil {
			continue
		}
		if !slices.ContainsFunc(templates, func(line string) bool { return strings.HasPrefix(line, cmd.Name+" ") }) {
			t.Errorf("%s may have keys in several partitions: add it to the templates", cmd.Name)
		}
	}
	for _, cmd := range own {
		if _, err := command.NewTable(own); err != nil || n.table.Lookup([]byte(cmd.Name)) != nil || Command([]byte(cmd.Name)) == nil {
			t.Errorf("%s: error %v, or clients can call it", cmd.Name, err)
		}
	}
}

// TestElementsMoveWithoutTheValuesAroundThem covers commands that are as cheap for a large value as
// for a small one.
func TestElementsMoveWithoutTheValuesAroundThem(t *testing.T) {
	n := newPartitioned(t)
	for i := range 5000 {
		n.line("RPUSH l1 %d", i)
		n.line("SADD t1 %d", i)
		n.line("ZADD z1 %d %d", i, i)
		n.line("RPUSH l2 %d", i)
	}
	n.line("SET taken %s", strings.Repeat("x", 1<<20))
	for _, line := range []string{
		"LMOVE l1 l2 LEFT RIGHT", "SMOVE t1 t2 7", "LMPOP 2 none l1 LEFT", "ZMPOP 2 none z1 MIN", "BLPOP none l2 0",
		"RENAMENX l1 taken", "COPY l1 taken", "MSETNX s1 a taken b",
	} {
		n.steps, n.copied = 0, 0
		if reply := n.line("%s", line); strings.HasPrefix(reply, "(error)") || n.steps > 5 || n.copied > 100 {
			t.Errorf("%s: %s after %d steps with replies of %d bytes", line, reply, n.steps, n.copied)
		}
	}
}

func TestValuesWithBoundsGoToOtherPartitions(t *testing.T) {
	n := newPartitioned(t)
	n.line("SETRANGE s1 2000000 x")
	n.line("SET s2 old")
	n.line("LEASEFILL s3 * VALUE v EX 100 TAGS 1 tag")
	n.line("LEASEFILL s4 * VALUE v EX 100")
	for line, want := range map[string]string{
		"RENAME s1 s2":    "(error) " + errTooLong.Error(),
		"BITOP OR s2 s1":  "(error) " + errTooLong.Error(),
		"COPY s4 s5":      "(integer) 1",
		"STRLEN s1":       "(integer) 2000001",
		"MGET s2 s3 s4 s": "1) \"old\"\n2) \"v\"\n3) \"v\"\n4) (nil)",
	} {
		if got := n.line("%s", line); got != want {
			t.Errorf("%s: %s, want %s", line, got, want)
		}
	}
	other := "o"
	for !apart([][]byte{[]byte("s3"), []byte(other)}) {
		other += "o"
	}
	n.line("COPY s3 %s", other)
	if got := n.line("GET %s", other); got != `"v"` {
		t.Errorf("a copy of a value with a tag is %s", got)
	}
	n.line("INVALIDATETAG tag")
	if got := n.line("GET %s", other); got != "(nil)" {
		t.Errorf("what a tag took away is in another partition: %s", got)
	}
	n.line("LEASEFILL s3 * VALUE v EX 100 TAGS 1 tag")
	n.line("COPY s3 %s REPLACE", other)
	if got := n.line("GET %s", other); got != `"v"` {
		t.Errorf("a copy of a value that was filled after the invalidation is %s", got)
	}
	n.line("SETRANGE s8 500000 x")
	for _, key := range []string{"s1", "s2", "s5"} {
		n.line("COPY s8 %s REPLACE", key)
		n.line("BITOP NOT %s s8", key)
	}
	if n.mostCharged < 1_000_000 {
		t.Errorf("a call accounted for at most %d bytes", n.mostCharged)
	}
	if got := n.line("PTTL s4"); got != "(integer) 100000" {
		t.Errorf("a value with a lease has a TTL of %s", got)
	}
}

func TestSourceExistsInTheMillisecondOfItsExpiry(t *testing.T) {
	for _, create := range []string{"SET l1 v", "RPUSH l1 v"} {
		n := newPartitioned(t)
		n.db.SetVersion(protocol.LatestEntryVersion)
		n.line("%s", create)
		n.line("PEXPIRE l1 5")
		n.now += 5
		if got := n.line("EXISTS l1") + " " + n.line("RENAME l1 l2") + " " + n.line("EXISTS l1"); got != "(integer) 1 OK (integer) 0" {
			t.Errorf("after %s: %s", create, got)
		}
	}
}

func TestDestinationExistsInTheMillisecondOfItsExpiry(t *testing.T) {
	for _, oneLeader := range []bool{false, true} {
		for _, create := range []string{"SET l1 v", "SETRANGE l1 1 v", "RPUSH l1 v", "HSET l1 f v"} {
			for _, move := range []string{"RENAME l1 l2", "COPY l1 l2"} {
				n, follower := newPartitioned(t), newNode(t, store.Options{})
				n.oneLeader = oneLeader
				n.db.SetVersion(protocol.LatestEntryVersion)
				follower.db.SetVersion(protocol.LatestEntryVersion)
				n.e.Exclusive(func() { n.e.AddJournal(n) })
				n.line("%s", create)
				want := n.content("l1")
				n.line("PEXPIRE l1 5")
				n.now += 5
				n.line("%s", move)
				if got := n.line("PERSIST l2"); got != "(integer) 1" {
					t.Errorf("%s; %s: PERSIST returned %s", create, move, got)
				}
				follower.replay(n.log)
				follower.now = n.now
				if n.content("l2") != want || follower.content("l2") != want {
					t.Errorf("%s; %s: the leader has %s and the follower %s, want %s", create, move, n.content("l2"), follower.content("l2"), want)
				}
			}
		}
	}
}
