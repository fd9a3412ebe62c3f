package group_test

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/wal"
	"github.com/cachedserver/cached/cluster/wal/simdisk"
)

// slowSnapshots records the index of each snapshot, and takes long enough for writes to arrive meanwhile.
type slowSnapshots struct {
	raft.SnapshotStore
	log *wal.Store

	mu      sync.Mutex
	indexes []uint64
}

func (s *slowSnapshots) Create(v raft.SnapshotVersion, index, term uint64, c raft.Configuration, cIndex uint64, t raft.Transport) (raft.SnapshotSink, error) {
	s.mu.Lock()
	s.indexes = append(s.indexes, index)
	s.mu.Unlock()
	time.Sleep(50 * time.Millisecond)
	return s.SnapshotStore.Create(v, index, term, c, cIndex, t)
}

func (s *slowSnapshots) taken() []uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.indexes)
}

func TestSnapshotsFollowTheGrowthOfTheLog(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		disks := map[string]*slowSnapshots{}
		for _, node := range abc {
			w, err := wal.Open(wal.Options{Dir: "log", FS: simdisk.New()})
			if err != nil {
				t.Fatal(err)
			}
			defer w.Close()
			disks[node] = &slowSnapshots{SnapshotStore: w.Snapshots(wal.Key{Group: 1}), log: w.Store(wal.Key{Group: 1})}
		}
		var all []*replica
		stop := func() {
			for _, r := range all {
				r.kill()
			}
		}
		defer stop()

		// The state has 100 values, and the nodes restart more often than snapshots are due.
		for round := range 10 {
			stop()
			all = nil
			for _, node := range abc {
				all = append(all, l.open(node, 1, ids(abc...), func(o *group.Options) {
					d := disks[node]
					o.Disk = &group.Disk{Log: d.log, Stable: d.log, Snapshots: d, SnapshotBytes: 100 << 10}
				}))
			}
			for i := range 50 {
				l.must(all, op{Kind: "set", Key: strings.Repeat("k", 1+round%2*50+i), Value: strings.Repeat("x", 4000)})
				time.Sleep(20 * time.Millisecond)
			}
			time.Sleep(2 * time.Second)
		}

		var every []uint64
		for _, node := range abc {
			taken := disks[node].taken()
			n := len(taken)
			if n < 4 || taken[n-1]-taken[n-2] < 80 || taken[n-2]-taken[n-3] < 80 {
				t.Fatalf("%s took snapshots at %v, want one per 100 entries or so", node, taken)
			}
			if first, _ := disks[node].log.FirstIndex(); first <= taken[n-2]+1 {
				t.Errorf("%s keeps its log from %d, with snapshots at %v", node, first, taken)
			}
			every = append(every, taken...)
		}

		// The replicas' periods differ, so two snapshots coincide now and then. With equal periods, two of three would.
		slices.Sort(every)
		together := 0
		for i := 1; i < len(every); i++ {
			if every[i]-every[i-1] < 3 {
				together++
			}
		}
		if together > len(every)/3 {
			t.Errorf("the replicas took their snapshots together, at %v", every)
		}
	})
}
