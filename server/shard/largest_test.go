package shard_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
)

// TestAWriteOverTheBoundIsRefusedAtOnce: the error names the bound and its setting, and a
// value may still grow beyond it in pieces.
func TestAWriteOverTheBoundIsRefusedAtOnce(t *testing.T) {
	f := newFake(t, 2, 0)
	piece := strings.Repeat("v", 600)
	for i, n := range f.nodes {
		n.log.SetLargestWrite(1000)
		c, key := f.client(i), fmt.Sprint("k", i)
		for _, words := range [][]string{{"SET", key, piece + piece}, {"APPEND", key, piece + piece}, {"MSET", "{x}a", piece, "{x}b", piece}} {
			if got := c.do(words...); !strings.Contains(got, "longer than the 1000 bytes that cluster-max-write allows; nothing was changed") {
				t.Errorf("%s on node %d: %s", words[0], i, got)
			}
		}
		for size := 600; size <= 1800; size += 600 {
			if got := c.do("APPEND", key, piece); got != fmt.Sprint(":", size) {
				t.Errorf("node %d: APPEND up to %d: %s", i, size, got)
			}
		}
		b := engine.Batch{DB: n.ks.View(), Keys: [][]byte{[]byte(key)}, Needs: 1200}
		if n.log.Transact(&b); b.Err == nil || !strings.Contains(b.Err.Error(), "cluster-max-write") {
			t.Errorf("a transaction on node %d: %v", i, b.Err)
		}
	}
}

// TestAScriptThatChangesTooMuchIsEnded: its text is short, and its effects are one entry of the log.
func TestAScriptThatChangesTooMuchIsEnded(t *testing.T) {
	f := newFakeOf(t, 2, 1, 0, 0)
	f.client(0).do("SET k before")
	lead, calls := f.nodes[0], 0
	lead.log.SetLargestWrite(10_000)
	change := func(times int) *engine.Batch {
		b := &engine.Batch{DB: lead.ks.View(), Now: time.Now().UnixMilli(), All: true, Out: new(protocol.Writer)}
		args := [][]byte{[]byte("APPEND"), []byte("k"), []byte(strings.Repeat("v", 100))}
		b.Body = func(tx *engine.Tx) {
			for range times {
				tx.Run(&engine.Call{Call: command.Call{DB: b.DB, Now: b.Now, Out: b.Out, Settings: settings, Cmd: table.Lookup(args[0]), Args: args}})
				calls++
				if b.Out.Errors() > 0 {
					return
				}
			}
		}
		lead.log.Transact(b)
		return b
	}
	b := change(1000)
	if reply, _ := b.Out.Bytes(); b.Err == nil || !strings.Contains(b.Err.Error(), "cluster-max-write allows; nothing was changed") || len(reply) > 0 {
		t.Errorf("it ends with %v, and replies %q", b.Err, reply)
	}
	if calls > 100 {
		t.Errorf("%d calls were run", calls)
	}
	for i := range f.nodes {
		if got := f.client(i).do("GET k"); got != "$6 before" {
			t.Errorf("node %d has %.50s", i, got)
		}
	}
	if b := change(10); b.Err != nil {
		t.Errorf("one within the bound: %v", b.Err)
	}
}
