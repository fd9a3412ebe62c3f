package shard_test

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/protocol"
)

// Of the writes that gather for a round only a partition's first takes a lock of the whole node, and a loop
// that has submitted nothing takes none.
func TestWritesOfARoundTakeNoLockOfTheNode(t *testing.T) {
	const writes = 100
	f := newFake(t, 1, 0)
	c := f.client(0)
	c.do("SET n 0")
	var answered sync.WaitGroup
	submit := func() {
		calls := c.n.log.NewInflight()
		c.call.Args = [][]byte{[]byte("INCR"), []byte("n")}
		c.call.Cmd, c.call.Inflight = table.Lookup(c.call.Args[0]), calls
		c.n.log.Propose(&c.call)
		c.call.Inflight = nil
		answered.Add(1)
		calls.Submit(func() {
			calls.Complete(new(protocol.Writer), func(int, *protocol.Writer, int) {})
			answered.Done()
		})
	}
	withoutLocks := func(what string, do func()) {
		done, release := make(chan struct{}), c.n.log.HoldNodeLocks()
		go func() { do(); close(done) }()
		select {
		case <-done:
		case <-time.After(time.Minute):
			t.Errorf("%s waits for a lock of the node", what)
		}
		release()
		<-done
	}
	withoutLocks("an iteration without writes", func() { c.n.log.Flush() })
	submit()
	withoutLocks("a further write", func() {
		for range writes - 1 {
			submit()
		}
	})
	c.n.log.Flush()
	answered.Wait()
	if got := c.do("GET n"); !strings.HasSuffix(got, " 100") {
		t.Errorf("after %d INCRs: %s", writes, got)
	}
}
