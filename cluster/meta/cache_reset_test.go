package meta

import (
	"errors"
	"testing"
	"time"
)

func TestCacheIsFoundedOnlyAfterEveryOldLeaseHasEnded(t *testing.T) {
	s := New()
	expect := func(want error, c Command) {
		t.Helper()
		next, err := Apply(s, c)
		if s = next; !errors.Is(err, want) {
			t.Fatalf("%+v: got %v, want %v", c, err, want)
		}
	}
	join := func(id NodeID, incarnation uint64) Command {
		return Command{Kind: Join, Node: &Node{ID: id, Incarnation: incarnation, Lineage: 1, Version: FeatureRelease12}}
	}
	renew := func(id NodeID, resets uint64) Command {
		return Command{Kind: RenewLease, Cache: true, ID: id, Generation: 1, Period: time.Second, Epoch: resets}
	}
	expect(nil, Command{Kind: Born, Birth: &Birth{ClusterID: "c", Partitions: 1, Replicas: 3, CacheDatabases: []int{1}}})
	s.Partitions = append(s.Partitions, &Partition{Cache: true})
	for _, id := range []NodeID{"confirms", "restarts", "lost", "silent"} {
		expect(nil, join(id, 1))
		expect(nil, renew(id, 0))
		expect(nil, Command{Kind: RenewLease, ID: id, Generation: 1, Period: time.Minute})
		expect(nil, join(id, 1)) // neither this nor the node lease ends the cache lease
	}
	expect(nil, Command{Kind: CreatePartitions, Table: [][]NodeID{{"confirms"}, {"confirms", "lost"}, {"restarts"}}})

	// A cache partition never gets an epoch of its own.
	expect(nil, Command{Kind: Rebuild, Partition: 2, ID: "restarts", Generation: s.Generation})
	expect(ErrStale, Command{Kind: Recreate, Partition: 2, Epoch: 1, Table: [][]NodeID{{"confirms"}}})
	expect(ErrStale, Command{Kind: Reset, Partition: 2, Epoch: 1, Table: [][]NodeID{{"confirms"}}})

	reset := Command{Kind: Reset, Cache: true, Epoch: 1}
	expect(nil, reset)
	expect(ErrStale, reset)
	expect(ErrStale, renew("silent", 0))
	expect(ErrStale, Command{Kind: Assign, Partition: 1, Epoch: 2, ID: "confirms"})

	// The node "silent" has no replica in the metadata, but may not have learned that.
	found := Command{Kind: Recreate, Cache: true, Epoch: 2, Table: [][]NodeID{{"confirms"}, {"restarts"}}, Expired: map[NodeID]uint64{}}
	for _, c := range []Command{renew("confirms", 1), join("restarts", 2), {Kind: GiveUp, ID: "lost"}} {
		expect(nil, c)
		expect(ErrStale, found)
	}
	found.Expired["silent"] = s.Nodes["silent"].Lease.Cache.Renewal
	if s.CheckTerm(&Command{Kind: Many, Batch: []Command{found}, Term: 1}, 2) == nil {
		t.Error("a deposed controller can found the cache")
	}
	expect(nil, found)
	expect(ErrStale, found)

	for _, part := range s.CachePartitions() {
		if part.Epoch != 2 || len(part.Replicas) != 1 || s.Dead(&part.Replicas[0]) {
			t.Errorf("a cache partition is %+v", part)
		}
	}
	if s.CacheResets != 1 || s.Resets != 0 || len(s.Lost) != 0 || s.Partitions[0].Epoch != 1 {
		t.Errorf("%d cache resets, %d durable resets and the losses %v", s.CacheResets, s.Resets, s.Lost)
	}
}
