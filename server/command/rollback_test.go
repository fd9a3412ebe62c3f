package command

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/rdb"
	"github.com/cachedserver/cached/server/store"
)

// undoFuzzer sends random writes to keys of every type. The keys TYPE:0 start empty, and the keys TYPE:1 large.
type undoFuzzer struct {
	*rig
	*rand.Rand
}

// Each # in a template is replaced by the type's prefix and a key number, each $n by a number below 3000,
// each $s by a number below 40, each $w by a word, each $o by an offset in a long string, and each $i by a stream ID.
var undoTemplates = map[string][]string{
	"string": {"SETBIT # $o 1", "SETRANGE # $o $w", "SETRANGE # $n $w", "APPEND # $w", "BITFIELD # SET u13 $o $n INCRBY i64 $o $n",
		"BITOP XOR # # #", "INCR #", "GETEX # PX 100000", "GETSET # $w"},
	"hll": {"PFADD # $n $n $n $w", "PFMERGE # #"},
	"list": {"LPUSH # $w $w", "RPUSH # $w $w", "LPOP # $s", "RPOP # $s", "LPOP #", "LSET # $n $w", "LINSERT # BEFORE $n $w",
		"LREM # 0 $n", "LTRIM # $s -1", "LTRIM # 0 $n", "LMOVE # # LEFT RIGHT"},
	"set":  {"SADD # $w $w $w", "SREM # $n $n $n", "SPOP # $s", "SPOP # $n", "SMOVE # # $n", "SUNIONSTORE # # #"},
	"zset": {"ZADD # $n $w $n $w", "ZINCRBY # $s $n", "ZREM # $n $n", "ZPOPMIN # $s", "ZREMRANGEBYSCORE # $n $n", "ZUNIONSTORE # 2 # #"},
	"hash": {"HSET # $n $w $w $w", "HSETNX # $n $w", "HDEL # $n $n $n", "HINCRBY # $n $s", "HPEXPIRE # $n FIELDS 3 $n $n $s",
		"HEXPIRE # 100000 FIELDS 2 $n $s", "HPERSIST # FIELDS 2 $n $s", "HGETDEL # FIELDS 1 $n"},
	"stream": {"XADD # * f $w", "XADD # MAXLEN $n * f $w", "XDEL # $i $i", "XTRIM # MINID $i", "XGROUP CREATE # g 0 MKSTREAM",
		"XREADGROUP GROUP g c$s COUNT $s STREAMS # >", "XACK # g $i $i", "XCLAIM # g c$s 0 $i $i", "XAUTOCLAIM # g c$s 0 $i COUNT 9",
		"XGROUP DELCONSUMER # g c$s", "XGROUP DELCONSUMER # g first", "XGROUP SETID # g $i", "XGROUP DESTROY # g"},
	"json": {`JSON.SET # $.a[$n] '"$w"'`, `JSON.SET # $.k$s '[$n,{"b":$n}]'`, "JSON.NUMINCRBY # $.a[$n] $s", "JSON.ARRAPPEND # $.a $n $n",
		"JSON.ARRINSERT # $.a $s $n", "JSON.ARRPOP # $.a $n", "JSON.ARRTRIM # $.a $s $n", "JSON.DEL # $.k$s", `JSON.SET # $ '{"a":[$n]}'`},
	"bloom": {"BF.ADD # $w", "BF.MADD # $n $n $n $n $w"},
}

var undoTypes = []string{"string", "hll", "list", "set", "zset", "hash", "stream", "json", "bloom"}

var undoKeyTemplates = []string{"DEL #", "PEXPIRE # $n", "EXPIRE # 100000", "PERSIST #", "RENAME # #", "RENAME # other:$s",
	"COPY # # REPLACE", "MOVE # 1", "SET # $w"}

func (f *undoFuzzer) word() string {
	switch f.IntN(30) {
	case 0:
		return strings.Repeat("long", 5000)
	case 1, 2, 3:
		return strings.Repeat(fmt.Sprint("w", f.IntN(100)), f.IntN(300)+1)
	}
	return fmt.Sprint(f.IntN(3000))
}

func (f *undoFuzzer) write() {
	kind := undoTypes[f.IntN(len(undoTypes))]
	templates := undoTemplates[kind]
	if f.IntN(12) == 0 {
		templates = undoKeyTemplates
	}
	line := templates[f.IntN(len(templates))]
	for _, field := range []struct {
		name string
		next func() string
	}{
		{"#", func() string { return fmt.Sprint(kind, ":", min(f.IntN(3), 1)) }},
		{"$n", func() string { return fmt.Sprint(f.IntN(3000)) }},
		{"$s", func() string { return fmt.Sprint(f.IntN(40)) }},
		{"$o", func() string { return fmt.Sprint(f.IntN(110_000)) }},
		{"$i", func() string { return fmt.Sprint(f.IntN(3000), "-1") }},
		{"$w", f.word},
	} {
		for strings.Contains(line, field.name) {
			line = strings.Replace(line, field.name, field.next(), 1)
		}
	}
	f.call.Now += int64(f.IntN(20))
	f.line(line)
}

// fillLargeKeys replaces the keys TYPE:1.
func (f *undoFuzzer) fillLargeKeys() {
	for _, kind := range undoTypes {
		f.do("DEL", kind+":1")
	}
	var numbers, pairs []string
	for i := range 3000 {
		n := fmt.Sprint(i)
		numbers, pairs = append(numbers, n), append(pairs, n, n)
		f.do("XADD", "stream:1", n+"-1", "f", n)
	}
	f.do("SET", "string:1", strings.Repeat("0123456789", 10_000))
	f.do("JSON.SET", "json:1", "$", `{"a":[`+strings.Join(numbers, ",")+"]}")
	f.line("BF.RESERVE bloom:1 0.01 20000")
	for _, line := range []string{"PFADD hll:1", "RPUSH list:1", "LPUSH list:1", "SADD set:1", "BF.MADD bloom:1"} {
		f.do(append(strings.Fields(line), numbers...)...)
	}
	f.do(append([]string{"ZADD", "zset:1"}, pairs...)...)
	f.do(append([]string{"HSET", "hash:1"}, pairs...)...)
	f.do(append([]string{"HEXPIRE", "hash:1", "100000", "FIELDS", "1000"}, numbers[:1000]...)...)
	f.line("XGROUP CREATE stream:1 g 0")
	f.line("XREADGROUP GROUP g first COUNT 1500 STREAMS stream:1 >")
}

// snapshotReader reads a snapshot one key at a time. Each key stays open until the next step, so that
// writes also hit the key that is being read.
type snapshotReader struct {
	sn   *store.Snapshot
	open *store.Record
	keys map[string]string
}

func (f *undoFuzzer) snapshot() *snapshotReader {
	sn, err := f.ks.NewSnapshotSet().Add(0)
	if err != nil {
		f.t.Fatal(err)
	}
	return &snapshotReader{sn: sn, keys: map[string]string{}}
}

func (s *snapshotReader) step(t testing.TB) (more bool) {
	if r := s.open; r != nil {
		var file bytes.Buffer
		w := rdb.NewWriter(&file, rdb.Options{})
		if err := w.Record(r); err != nil || w.Close() != nil {
			t.Fatalf("cannot encode %s: %v", r.Key, err)
		}
		s.keys[fmt.Sprint(r.DB, " ", string(r.Key))] = fmt.Sprint(r.Encoding(), file.String())
	}
	var err error
	if s.open, err = s.sn.Next(); err != nil {
		t.Fatal(err)
	}
	return s.open != nil
}

func (s *snapshotReader) finish(t testing.TB) map[string]string {
	for s.step(t) {
	}
	s.sn.Close()
	return s.keys
}

func (f *undoFuzzer) state() map[string]string { return f.snapshot().finish(f.t) }

func (f *undoFuzzer) expectState(what string, got, want map[string]string) {
	f.t.Helper()
	for key, value := range want {
		if got[key] != value {
			f.t.Fatalf("%s: %s differs: %q", what, key, difference(got[key], value))
		}
	}
	if len(got) != len(want) {
		f.t.Fatalf("%s: %d keys, want %d", what, len(got), len(want))
	}
}

// transact runs random writes after a savepoint, and usually rolls them back. It calls between after each write.
func (f *undoFuzzer) transact(between func()) {
	before, size := f.state(), f.ks.PartitionBytes(0)
	savepoint := f.ks.Savepoint(0)
	defer savepoint.Close()
	for range f.IntN(80) {
		f.write()
		between()
		switch f.IntN(10) {
		case 0:
			f.ks.ExpireIn(0, f.call.Now, 100)
			f.ks.Maintain(10)
		case 1, 2:
			savepoint.Compact()
		}
	}
	switch f.IntN(5) {
	case 0: // commits
	case 1: // a rollback after FLUSHALL loads the savepoint's records
		f.expectState("the savepoint", (&snapshotReader{sn: savepoint, keys: map[string]string{}}).finish(f.t), before)
	default:
		speculated, late := f.state(), f.snapshot()
		if !savepoint.RollBack() {
			f.t.Fatal("the savepoint cannot be rolled back in place")
		}
		savepoint.Close()
		for f.ks.Maintain(100) { // reuses any memory that was freed by mistake
		}
		f.expectState("after the rollback", f.state(), before)
		if got := f.ks.PartitionBytes(0); got != size {
			f.t.Fatalf("the partition has %d bytes after the rollback, want %d", got, size)
		}
		f.expectState("a snapshot from before the rollback", late.finish(f.t), speculated)
	}
}

func TestRollbackRestoresEveryTypeWhileASnapshotIsRead(t *testing.T) {
	seed := suite.Seed(t)
	for round := range uint64(suite.Generated(3, 30)) {
		f := undoFuzzer{
			rig:  newRigWith(t, store.Options{Partitions: 1, Databases: 2, Seed: seed + round}),
			Rand: rand.New(rand.NewPCG(seed, round)),
		}
		f.fillLargeKeys()
		for range 40 {
			f.write()
		}
		want, backup := f.state(), f.snapshot()
		for range 8 {
			f.transact(func() {
				if f.IntN(20) == 0 {
					backup.step(t)
				}
			})
		}
		f.expectState("the backup", backup.finish(t), want)
	}
}

func TestSavepointKeepsLittleForSmallChanges(t *testing.T) {
	f := undoFuzzer{rig: newRigWith(t, store.Options{Partitions: 1, Seed: 1})}
	f.fillLargeKeys()
	f.do("SET", "medium", strings.Repeat("v", 5000))
	f.do("HSET", "hash:1", "long", strings.Repeat("v", 100_000))
	const noChange, oneChange, compacted = 512, 40 << 10, 10 << 10
	for line, limit := range map[string]int64{
		"LREM list:1 0 absent":             noChange,
		"LINSERT list:1 BEFORE absent new": noChange,
		"HSETNX hash:1 long new":           noChange,
		"SADD set:1 7":                     noChange,
		"BF.ADD bloom:1 7":                 noChange,
		"JSON.DEL json:1 $..absent":        noChange,
		"EXPIRE string:1 1000":             noChange,
		"SETBIT string:1 400000 1":         noChange,
		"APPEND string:1 new":              noChange,

		"SETRANGE medium 2500 new":         oneChange,
		"LREM list:1 0 2900":               oneChange,
		"HDEL hash:1 long":                 oneChange,
		"HEXPIRE hash:1 5 FIELDS 1 7":      oneChange,
		"ZADD zset:1 7 new":                oneChange,
		"ZREMRANGEBYRANK zset:1 7 7":       oneChange,
		"BF.ADD bloom:1 new":               oneChange,
		"JSON.SET json:1 $.a[2900] 1":      oneChange,
		"XADD stream:1 * f v":              oneChange,
		"XCLAIM stream:1 g second 0 700-1": oneChange,
	} {
		savepoint := f.ks.Savepoint(0)
		if reply := f.line(line); strings.HasPrefix(reply, "(error)") {
			t.Errorf("%s: %s", line, reply)
		}
		if kept := savepoint.Copies(); kept > limit {
			t.Errorf("%s: the savepoint keeps %d bytes, want at most %d", line, kept, limit)
		}
		if savepoint.Compact(); savepoint.Copies() > compacted {
			t.Errorf("%s: the compacted savepoint keeps %d bytes", line, savepoint.Copies())
		}
		savepoint.RollBack()
		savepoint.Close()
	}
}
