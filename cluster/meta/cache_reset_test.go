package meta

import (
	"errors"
	"slices"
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

func TestCachePartitionRestartsAloneAfterTheCleanup(t *testing.T) {
	s := New()
	expect := func(want error, c Command) {
		t.Helper()
		next, err := Apply(s, c)
		if s = next; !errors.Is(err, want) {
			t.Fatalf("%+v: got %v, want %v", c, err, want)
		}
	}
	confirm := func() {
		t.Helper()
		expect(nil, Command{Kind: RenewLease, Cache: true, ID: "a", Generation: 1, Period: time.Second, Epoch: uint64(s.CacheResets)})
	}
	found := func(attempt uint64) Command {
		return Command{Kind: Recreate, Cache: true, Attempt: attempt, Epoch: s.Partitions[1].Epoch, Table: [][]NodeID{{"a"}, {"a"}, {"a"}}}
	}

	expect(nil, Command{Kind: Born, Birth: &Birth{ClusterID: "c", Partitions: 1, Replicas: 1, CacheDatabases: []int{1, 2, 3}}})
	s.Partitions = append(s.Partitions, &Partition{Cache: true}, &Partition{Cache: true})
	expect(nil, Command{Kind: Join, Node: &Node{ID: "a", Incarnation: 1, Lineage: 1, Version: FeatureRelease13}})
	confirm()
	expect(nil, Command{Kind: CreatePartitions, Table: [][]NodeID{{"a"}, {"a"}, {"a"}, {"a"}}})
	expect(nil, Command{Kind: NoteRecords, Partition: 1, Epoch: 1, Databases: []int{2}})
	if !s.KnowsRecords(1, []int{2}) || s.KnowsRecords(1, []int{2, 3}) || s.KnowsRecords(2, nil) {
		t.Errorf("the metadata knows the records %+v and %+v", s.Partitions[1], s.Partitions[2])
	}

	// The cleanup waits for the old replicas, and covers only the databases with records.
	expect(nil, Command{Kind: Reset, Cache: true, Partition: 1, Epoch: 1})
	expect(ErrStale, Command{Kind: NoteRecords, Partition: 1, Epoch: 1, Databases: []int{3}})
	expect(ErrStale, Command{Kind: BeginCleanup, Attempt: 1})
	confirm()
	expect(ErrStale, found(1))
	expect(nil, Command{Kind: BeginCleanup, Attempt: 1})
	expect(nil, Command{Kind: FinishCleanup, Attempt: 1, Partition: 3})
	expect(ErrStale, found(1))
	if x := s.Cache.Cleanup; !slices.Equal(x.Databases, []int{2}) || !slices.Equal(x.Waiting, []int{2}) {
		t.Errorf("the cleanup is %+v", x)
	}

	// A second loss starts it over. That partition has not announced its records, so any database may have had some.
	expect(nil, Command{Kind: Reset, Cache: true, Partition: 2, Epoch: 1})
	confirm()
	expect(nil, Command{Kind: BeginCleanup, Attempt: 2})
	expect(ErrStale, Command{Kind: FinishCleanup, Attempt: 1, Partition: 3})
	expect(ErrStale, found(2))
	if x := s.Cache.Cleanup; !slices.Equal(x.Databases, []int{1, 2, 3}) {
		t.Errorf("the second cleanup is %+v", x)
	}

	expect(nil, Command{Kind: FinishCleanup, Attempt: 2, Partition: 3})
	expect(ErrStale, found(1))
	expect(nil, found(2))
	for i, want := range []uint64{2, 2, 1} {
		if part := s.CachePartitions()[i]; part.Epoch != want || part.Closed() {
			t.Errorf("cache partition %d is %+v, want epoch %d", i, part, want)
		}
	}
}
