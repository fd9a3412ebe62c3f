package command

import (
	"strings"
	"testing"

	"github.com/cachedserver/cached/server/store"
)

// These commands change a read-through value in place or hand its memory over.
func TestSnapshotsAndRollbackKeepOldLeaseHeader(t *testing.T) {
	for _, size := range []int{10, 5000, 100_000} {
		for _, lines := range [][]string{
			{"EXPIRE k 50", "TTL k", "(integer) 50"},
			{"PERSIST k", "TTL k", "(integer) -1"},
			{"RENAME k to", "TTL to", "(integer) 100"},
			{"RENAME k to", "EXPIRE to 70", "RENAME to k", "TTL k", "(integer) 70"},
			{"RENAME k to", "INVALIDATETAG tag", "EXISTS k to", "(integer) 0"},
		} {
			for _, withSnapshot := range []bool{false, true} {
				f := undoFuzzer{rig: newRigWith(t, store.Options{Partitions: 1, Seed: 1})}
				val := strings.Repeat("v", size)
				f.do("LEASEFILL", "k", "*", "VALUE", val, "EX", "100", "STALE", "5000", "TAGS", "1", "tag")
				before, bytes := f.state(), f.ks.PartitionBytes(0)
				var backup *snapshotReader
				if withSnapshot {
					backup = f.snapshot()
				}
				savepoint := f.ks.Savepoint(0)
				var got string
				for _, line := range lines[:len(lines)-1] {
					got = f.line(line)
				}
				if want := lines[len(lines)-1]; got != want {
					t.Errorf("%d bytes, %q: got %s", size, lines, got)
				}
				if withSnapshot {
					f.expectState("the snapshot", backup.finish(t), before)
				}
				if lines[1] != "INVALIDATETAG tag" {
					if !strings.Contains(f.line("MGET k to"), `"`+val+`"`) {
						t.Errorf("%d bytes, %q: the value has changed", size, lines)
					}
					if !savepoint.RollBack() {
						t.Fatal("the savepoint cannot be rolled back in place")
					}
					savepoint.Close()
					f.expectState("after the rollback", f.state(), before)
					if after := f.ks.PartitionBytes(0); after != bytes {
						t.Errorf("%d bytes, %q: the partition has %d bytes after the rollback, want %d", size, lines, after, bytes)
					}
				}
				savepoint.Close()
			}
		}
	}
}
