package multikey

import (
	"bytes"
	"testing"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/store"
)

func TestSetsAboveCopyLimitAreScanned(t *testing.T) {
	whole, parts := newNode(t, store.Options{}), newPartitioned(t)
	parts.runner.limit = 1000
	parts.db.Keyspace().SetMaxMemory(64 << 20)
	for _, n := range []*node{whole, parts} {
		for i := range 1000 {
			n.line("SADD a %0300d", i)
			n.line("SADD b %0300d", 2*i)
		}
		n.line(`SADD c 1 "" "x\r\ny" %0300d`, 1)
		n.line("SET string x")
	}
	for _, line := range []string{"SUNION a b c none a", "SINTER a b", "SDIFF a b c none", "SDIFF a b a", "SUNION a string"} {
		args := bytes.Fields([]byte(line))
		var out protocol.Writer
		c := parts.call(parts.table.Lookup(args[0]), args, &out)
		c.Budget.Node = parts.db.Keyspace()
		parts.runner.Run(&c.Call, parts.step)
		if got, want := parts.shown(args, out.Drain()), whole.line("%s", line); got != want {
			t.Errorf("%s: got %d bytes, want %d: %.80q", line, len(got), len(want), got)
		}
	}
}

func TestFullNodeStoresUnionOfLargeSets(t *testing.T) {
	parts := newPartitioned(t)
	for i := range 145 { // just below half of the working memory
		parts.line("SADD a %060000d", i)
	}
	parts.line("SADD b x")
	full := newNode(t, store.Options{MaxMemory: 128 << 20, Policy: "allkeys-lru"})
	full.line("SETRANGE ballast 130000000 x")
	args := bytes.Fields([]byte("SUNIONSTORE d a b"))
	var out protocol.Writer
	c := parts.call(parts.table.Lookup(args[0]), args, &out)
	c.Budget.Node, parts.runner.limit = full.db.Keyspace(), 64<<20
	parts.runner.Run(&c.Call, parts.step)
	if got := string(out.Drain()); got != ":146\r\n" {
		t.Errorf("got %q", got)
	}
}
