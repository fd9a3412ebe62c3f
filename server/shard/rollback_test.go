package shard_test

import (
	"bytes"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
)

// TestSpeculativeExecutionIsRolledBackWithTheLeader: a change of leader in the middle of a run
// ahead costs no replica, and leaves no trace of what was not committed.
func TestSpeculativeExecutionIsRolledBackWithTheLeader(t *testing.T) {
	for _, n := range []int{1, parts} {
		t.Run(fmt.Sprint(n), func(t *testing.T) { loseLeaders(t, n) })
	}
}

func loseLeaders(t *testing.T, parts int) {
	f := newFakeOf(t, 3, parts, 3*time.Millisecond, 0)
	const members = 400
	key := "bag"
	p := int(protocol.Slot([]byte(key))) * parts / 16384
	words := []string{"SADD", key}
	for i := range members {
		words = append(words, fmt.Sprint("m", i))
	}
	if got := f.client(0).do(words...); got != fmt.Sprint(":", members) {
		t.Fatalf("SADD: %s", got)
	}
	var popped sync.Map
	var twice sync.Map
	var all sync.WaitGroup
	for i := range 3 {
		c := f.client(i)
		all.Go(func() {
			for range 40 {
				got := c.do("SPOP", key)
				if _, again := popped.LoadOrStore(got, true); again && strings.HasPrefix(got, "$") {
					twice.Store(got, true)
				}
			}
		})
	}
	for k := range 60 {
		time.Sleep(4 * time.Millisecond)
		f.move(p, k%3)
	}
	all.Wait()
	twice.Range(func(got, _ any) bool { t.Errorf("%q was popped twice", got); return true })
	n := 0
	popped.Range(func(got, _ any) bool {
		if strings.HasPrefix(got.(string), "$") {
			n++
		}
		return true
	})
	if got := f.client(1).do("SCARD", key); got != fmt.Sprint(":", members-n) {
		t.Errorf("%d were popped, and SCARD of %d says %s", n, members, got)
	}
	for _, nd := range f.nodes {
		if nd.broken.Load() > 0 {
			t.Errorf("%s: the replica broke", nd.id)
		}
		if a, b := nd.ks.PartitionBytes(p), f.nodes[0].ks.PartitionBytes(p); a != b {
			t.Errorf("%s has %d bytes, %s %d", nd.id, a, f.nodes[0].id, b)
		}
	}
}

// TestSpeculativeExecutionDuringASnapshot: who asks for the copy may be needed to
// commit the very entry that was speculated. The copy is of what was committed.
func TestSpeculativeExecutionDuringASnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t, 1, 100*time.Millisecond)
		c := f.client(0)
		if got := c.do("SADD bag a b c"); got != ":3" {
			t.Fatalf("SADD: %s", got)
		}
		popped := make(chan string, 1)
		go func() { popped <- f.client(0).do("SPOP bag") }()
		time.Sleep(50 * time.Millisecond)
		sn, err := f.nodes[0].log.Snapshot(int(protocol.Slot([]byte("bag"))) * parts / 16384)
		if err != nil {
			t.Fatal(err)
		}
		var copied bytes.Buffer
		if _, err := sn.WriteTo(&copied); err != nil {
			t.Fatal(err)
		}
		sn.Close()
		if len(popped) > 0 {
			t.Fatal("the entry came too early for this test")
		}
		if got := <-popped; !strings.HasPrefix(got, "$1") {
			t.Errorf("SPOP: %s", got)
		}
		if got := c.do("SCARD bag"); got != ":2" {
			t.Errorf("after SPOP SCARD is %s", got)
		}
		there := newFake(t, 1, 0)
		if err := there.nodes[0].log.Restore(int(protocol.Slot([]byte("bag")))*parts/16384, &copied); err != nil {
			t.Fatal(err)
		}
		if got := there.client(0).do("SCARD bag"); got != ":3" {
			t.Errorf("the copy has %s members", got)
		}
	})
}

// TestAnUncommittedSwapDBIsRolledBack: a transaction exchanges databases and writes into
// them while its leader is replaced, and leads again. Each counts once, on all replicas.
func TestAnUncommittedSwapDBIsRolledBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeOf(t, 3, 1, 5*time.Millisecond, 0)
		in := func(node, db int, line string) string {
			c := f.client(node)
			c.call.DB.Select(db)
			return c.do(line)
		}
		for db := range 2 {
			in(0, db, fmt.Sprint("SET home ", db))
			in(0, db, "SET n 0")
		}
		lead := f.nodes[0]
		const rounds = 40
		for round := range rounds {
			db, out := lead.ks.View(), new(protocol.Writer)
			b := engine.Batch{DB: db, Now: time.Now().UnixMilli(), All: true, Out: out}
			b.Body = func(tx *engine.Tx) {
				for _, line := range []string{"SWAPDB 0 1", "INCR n", "SWAPDB 0 1", fmt.Sprint("SET new", round, " x"), fmt.Sprint("MOVE new", round, " 1"), "SWAPDB 0 1"} {
					c := engine.Call{Call: command.Call{DB: db, Now: b.Now, Out: out, Settings: settings, Args: bytes.Fields([]byte(line))}}
					c.Cmd = table.Lookup(c.Args[0])
					tx.Run(&c)
				}
			}
			var moving sync.WaitGroup
			moving.Go(func() {
				time.Sleep(time.Duration(round%8) * time.Millisecond)
				f.move(0, 1+round%2)
				time.Sleep(3 * time.Millisecond)
				f.move(0, 0)
			})
			if lead.log.Transact(&b); b.Err != nil {
				t.Fatalf("round %d: %v", round, b.Err)
			}
			moving.Wait()
			for i, nd := range f.nodes {
				for db := range 2 {
					if got, want := in(i, db, "GET home"), fmt.Sprint("$1 ", (db+round+1)%2); got != want {
						t.Fatalf("round %d: database %d of node %d has %q, want %q", round, db, i, got, want)
					}
				}
				if nd.broken.Load() > 0 {
					t.Fatalf("round %d: the replica of %s broke", round, nd.id)
				}
				if a, b := nd.ks.PartitionBytes(0), lead.ks.PartitionBytes(0); a != b {
					t.Fatalf("round %d: %s has %d bytes, %s %d", round, nd.id, a, lead.id, b)
				}
			}
		}
		sum := 0
		for db := range 2 {
			n := 0
			fmt.Sscanf(in(1, db, "INCRBY n 0"), ":%d", &n)
			sum += n
		}
		if sum != rounds {
			t.Errorf("%d of %d transactions count", sum, rounds)
		}
	})
}
