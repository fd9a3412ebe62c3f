package shard_test

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// Nothing reads the snapshot, as if the disk of a WAL compaction or the receiver of a resync hung.
func TestProtectedWritesDoNotWaitForAStalledSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeOf(t, 3, 1, 200*time.Microsecond, 0)
		for _, n := range f.nodes {
			n.ks.SetMaxMemory(2 * fullMemory)
		}
		c, value := f.client(0), strings.Repeat("v", fillValue)
		c.do("PREFIX SET cache: POLICY allkeys-lru")
		time.Sleep(time.Second)
		f.write("cache:", 2*fullMemory)

		snapshot, err := f.nodes[2].log.Snapshot(0)
		if err != nil {
			t.Fatal(err)
		}
		defer snapshot.Close()

		for i := range fullMemory / fillValue {
			began := time.Now()
			if got := c.do("SET", fmt.Sprint("job:", i), value); got != "+OK" || time.Since(began) > 50*time.Millisecond {
				t.Fatalf("job %d: %s after %v; prefixes: %+v", i, got, time.Since(began), f.nodes[0].ks.PrefixUses())
			}
		}
		if _, err := snapshot.WriteTo(io.Discard); err != nil {
			t.Errorf("the snapshot has not survived the jobs: %v", err)
		}
		time.Sleep(time.Second)
		f.checkWithinMaxMemory(t)
	})
}
