package shard_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
)

func TestLocalCallsShareTheBudgetOfTheirTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, keys := newOneLeader(t)
		n, element := f.nodes[0], strings.Repeat("x", 100<<10)
		f.client(0).do("RPUSH", keys[1], element, element, element)
		n.ks.SetMaxMemory(1 << 30)
		for _, lazily := range []bool{false, true} {
			b := &engine.Batch{DB: n.ks.View(), Out: new(protocol.Writer), LockLazily: lazily}
			b.Keys = [][]byte{[]byte(keys[0]), []byte(keys[1])}
			b.Body = func(tx *engine.Tx) {
				c := callOn(b, "LRANGE "+keys[1]+" 0 -1")
				c.Budget.Node, c.Budget.Copied = n.ks, true
				c.Budget.BeginTransaction(tx.Attempt())
				c.Budget.CoverAllocated(2 << 20) // fixes the limit
				c.Budget.Held = c.Budget.ReplyLimit() - int64(len(element))
				tx.Run(c)
			}
			n.log.Transact(b)
			if got := string(b.Out.Drain()); b.Err != nil || !strings.HasPrefix(got, "-OOM") {
				t.Errorf("LockLazily=%v: got %.40q and error %v, want an OOM reply", lazily, got, b.Err)
			}
		}
	})
}

func TestLocalCallsSendLargeStringsWithoutACopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 1 << 20
		f, keys := newOneLeader(t)
		f.client(0).do("SET", keys[1], strings.Repeat("x", size))
		out := new(protocol.Writer)
		f.nodes[0].exec(&engine.Batch{Out: out}, []string{"GET " + keys[0], "GET " + keys[1]})
		if pinned, reply := out.Pinned(), out.Drain(); pinned < size {
			t.Errorf("%d of %d bytes refer to the stored value", pinned, len(reply))
		}
	})
}
