package shard_test

import (
	"bytes"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"sort"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
)

// state is all keys of a node with their values, elements sorted where their order is
// nobody's to see.
func (n *node) state(t *testing.T) (lines []string) {
	t.Helper()
	db := n.ks.View()
	var out protocol.Writer
	c := engine.Call{Call: command.Call{DB: db, Out: &out, Now: time.Now().UnixMilli(), Settings: settings}}
	do := func(words ...string) []byte {
		args := make([][]byte, len(words))
		for i, w := range words {
			args[i] = []byte(w)
		}
		cmd, err := table.Resolve(args)
		if err != nil {
			t.Fatal(err)
		}
		c.Cmd, c.Args = cmd, args
		n.engine.Read(&c)
		b, _ := out.Bytes()
		b = bytes.Clone(b)
		out.Reset(nil)
		return b
	}
	for _, word := range strings.Fields(string(do("KEYS", "*"))) {
		if word[0] == '*' || word[0] == '$' {
			continue
		}
		kind := strings.TrimSpace(string(do("TYPE", word)))[1:]
		if kind == "none" {
			continue // it was evicted meanwhile
		}
		read := map[string][]string{"string": {"GET", word}, "list": {"LRANGE", word, "0", "-1"}, "set": {"SMEMBERS", word},
			"zset": {"ZRANGE", word, "0", "-1", "WITHSCORES"}, "hash": {"HGETALL", word}, "stream": {"XRANGE", word, "-", "+"}, "MBbloom--": {"DUMP", word}}[kind]
		value := do(read...)
		if kind == "set" || kind == "hash" {
			parts := strings.Split(string(value), "\r\n")
			sort.Strings(parts)
			value = []byte(strings.Join(parts, "|"))
		}
		sum := fnv.New64a()
		sum.Write(value)
		lines = append(lines, fmt.Sprintf("%s %s %x %s", word, kind, sum.Sum64(), do("PEXPIRETIME", word)))
	}
	sort.Strings(lines)
	return lines
}

// history is a random call of any family.
func history(r *rand.Rand) string {
	k := func(kind string) string { return fmt.Sprint(kind, r.IntN(6)) }
	v := func() string { return fmt.Sprint("v", r.IntN(50)) }
	n := func() string { return fmt.Sprint(r.IntN(100)) }
	all := []func() string{
		func() string { return "SET " + k("s") + " " + v() },
		func() string { return "SET " + k("s") + " " + n() + " PX 100000" },
		func() string { return "INCRBYFLOAT " + k("f") + " 0.1" },
		func() string { return "APPEND " + k("s") + " " + v() },
		func() string { return "SETBIT " + k("b") + " " + n() + " 1" },
		func() string { return "RPUSH " + k("l") + " " + v() + " " + v() },
		func() string { return "LPOP " + k("l") },
		func() string { return "LINSERT " + k("l") + " BEFORE " + v() + " " + v() },
		func() string { return "SADD " + k("t") + " " + v() + " " + n() + " " + v() },
		func() string { return "SPOP " + k("t") },
		func() string { return "SPOP " + k("t") + " 2" },
		func() string { return "HSET " + k("h") + " " + v() + " " + n() },
		func() string { return "HINCRBY " + k("h") + " c 3" },
		func() string { return "HDEL " + k("h") + " " + v() },
		func() string { return "ZADD " + k("z") + " " + n() + " " + v() },
		func() string { return "ZINCRBY " + k("z") + " 1.5 " + v() },
		func() string { return "ZPOPMIN " + k("z") },
		func() string { return "PFADD " + k("p") + " " + v() },
		func() string { return "XADD " + k("x") + " MAXLEN ~ 20 * f " + v() },
		func() string { return "XTRIM " + k("x") + " MAXLEN ~ 5" },
		func() string { return "GETEX " + k("s") + " PERSIST" },
		func() string { return "DEL " + k("s") + " " + k("t") + " " + k("l") },
		func() string { return "EXPIRE " + k("h") + " 1000" },
		func() string { return "MSET " + k("s") + " 1 " + k("s") + " 2" },
		func() string { return "BLPOP " + k("l") + " 0.001" },
		func() string { return "GEOADD " + k("g") + " 13.3" + n() + " 38.1 " + v() },
		func() string { return "SORT " + k("l") + " ALPHA" },
		func() string { return "BF.ADD " + k("q") + " " + n() },
		func() string { return "BF.INSERT " + k("q") + " CAPACITY 5000 ITEMS " + n() + " " + v() },
		func() string { return "DEL " + k("q") },
	}
	return all[r.IntN(len(all))]()
}

func TestReplicasAreEqualAfterAnyHistory(t *testing.T) {
	for _, n := range []int{1, parts} {
		t.Run(fmt.Sprint(n), func(t *testing.T) { playHistory(t, n) })
	}
}

func playHistory(t *testing.T, parts int) {
	seed := suite.Seed(t)
	r := rand.New(rand.NewPCG(seed, 1))
	f := newFakeOf(t, 3, parts, 0, 0)
	for i := range 3000 {
		f.client(i % 3).do(history(r))
		if i%500 == 250 { // one replica has its partitions from snapshots
			for p := range parts {
				f.refill(t, p, (i/500)%3)
			}
		}
		if i%300 == 0 {
			f.move(r.IntN(parts), r.IntN(3))
		}
	}
	f.verified(t, 0)
	want := f.nodes[0].state(t)
	if len(want) < 20 {
		t.Errorf("%d keys only", len(want))
	}
	for _, n := range f.nodes[1:] {
		got := n.state(t)
		for i := range max(len(got), len(want)) {
			if i >= len(got) || i >= len(want) || got[i] != want[i] {
				t.Fatalf("%s differs at %d: %v and %v", n.id, i, got[min(i, len(got)-1):min(i+2, len(got))], want[min(i, len(want)-1):min(i+2, len(want))])
			}
		}
		for p := range parts {
			if a, b := n.ks.PartitionBytes(p), f.nodes[0].ks.PartitionBytes(p); a != b {
				t.Logf("partition %d: %d and %d bytes", p, a, b)
			}
		}
	}
}

// refill gives a node its state of a partition by a snapshot of the leader's. Nothing
// may be in flight.
func (f *fake) refill(t *testing.T, p, to int) {
	t.Helper()
	leader := f.leader(p)
	if f.nodes[to] == leader {
		return
	}
	sn, err := leader.log.Snapshot(p)
	if err != nil {
		t.Fatal(err)
	}
	defer sn.Close()
	var b bytes.Buffer
	if _, err := sn.WriteTo(&b); err != nil {
		t.Fatal(err)
	}
	if err := f.nodes[to].log.Restore(p, &b); err != nil {
		t.Fatal(err)
	}
}
