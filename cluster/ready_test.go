package cluster

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/alarm"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/wal/simdisk"
	"github.com/cachedserver/cached/internal/test/suite"
)

// TestANodeWithLearnersIsNotReady looks at each role that a node's replica may have.
func TestANodeWithLearnersIsNotReady(t *testing.T) {
	virtual(t, func(t *testing.T) {
		a := start(t, fast(Options{NodeID: "a", Dir: t.TempDir()}))
		eventually(t, 20*time.Second, "one node", formed(1, a))
		for role, want := range map[meta.Role]bool{meta.Learner: false, meta.Promoting: false, meta.Voter: true, meta.Leaving: true} {
			s := *a.Meta()
			s.Partitions = slices.Clone(s.Partitions)
			part := *s.Partitions[3]
			part.Replicas = slices.Clone(part.Replicas)
			part.Replicas[0].Role = role
			s.Partitions[3] = &part
			if ready, why := a.allVote(&s); ready != want {
				t.Errorf("%s: ready %t, %q", role, ready, why)
			}
		}
	})
}

// TestEachCloseWaitsForTheEnd: what the machine stands on may go then.
func TestEachCloseWaitsForTheEnd(t *testing.T) {
	suite.Extended(t)
	t.Parallel()
	a := start(t, fast(Options{NodeID: "a", Dir: t.TempDir()}))
	eventually(t, 20*time.Second, "one node", formed(1, a))
	var closing sync.WaitGroup
	var closed atomic.Int32
	a.toy.mu.Lock() // it is being called
	for range 2 {
		closing.Go(func() {
			a.Close()
			closed.Add(1)
		})
	}
	time.Sleep(200 * time.Millisecond)
	if closed.Load() != 0 {
		t.Error("a node is closed while its machine is at work")
	}
	a.toy.mu.Unlock()
	closing.Wait()
}

// TestANodeIsNotReadyFromTheFirstFailedWrite: it is no part of a majority then, so no other node may be
// restarted. The node itself looks at its disk only once a second.
func TestANodeIsNotReadyFromTheFirstFailedWrite(t *testing.T) {
	virtual(t, func(t *testing.T) {
		disk := simdisk.New()
		a := start(t, fast(Options{NodeID: "a", Dir: t.TempDir(), Durable: true, Sync: "always", LogFS: disk}))
		all := []*peer{a}
		for _, id := range []string{"b", "c"} {
			all = append(all, start(t, fast(Options{NodeID: id, Dir: t.TempDir(), Durable: true, Join: []string{a.Addr()}})))
		}
		whyNot := func() string { _, why := a.Ready(); return why }
		eventually(t, 30*time.Second, "three nodes", formed(3, all...))
		eventually(t, 10*time.Second, "ready", whyNot)
		p := slices.IndexFunc(a.Topology().Partitions, func(p Partition) bool { return p.Leader != a.ID() })

		time.Sleep(alarm.UntilNext(watchDiskEvery) + 10*time.Millisecond)
		disk.FailAt(1, simdisk.Error)
		add(t, all, p, "key")
		time.Sleep(100 * time.Millisecond)
		if why := whyNot(); !disk.Failed() || !strings.Contains(why, "cannot write the WAL") {
			t.Errorf("a write has failed: %t; the node is not ready, since %q", disk.Failed(), why)
		}
		eventually(t, 2*watchDiskEvery, "ready again", whyNot)
	})
}
