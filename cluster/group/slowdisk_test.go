package group_test

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/wal"
	"github.com/cachedserver/cached/cluster/wal/simdisk"
	"github.com/cachedserver/cached/internal/test/suite"
)

// slowLog takes two seconds for a long entry.
type slowLog struct{ raft.LogStore }

func (s slowLog) StoreLogs(entries []*raft.Log) error {
	for _, e := range entries {
		if len(e.Data) > 1<<20 {
			time.Sleep(2 * time.Second)
		}
	}
	return s.LogStore.StoreLogs(entries)
}

// TestALeaderStaysWhileALongEntryIsStored: each disk takes four times as long for it as a follower
// may be silent.
func TestALeaderStaysWhileALongEntryIsStored(t *testing.T) {
	suite.Extended(t)
	bubble(t, func(t *testing.T, l *lab) {
		var all []*replica
		for _, n := range abc {
			w, err := wal.Open(wal.Options{Dir: "log", FS: simdisk.New()})
			if err != nil {
				t.Fatal(err)
			}
			defer w.Close() //nolint:errcheck // the replica has ended
			k := wal.Key{Group: 1, Generation: 1}
			all = append(all, l.open(n, 1, ids(abc...), func(o *group.Options) {
				o.Disk = &group.Disk{Log: slowLog{w.Store(k)}, Stable: w.Store(k), Snapshots: w.Snapshots(k)}
			}))
		}
		defer func() { // before their disks are closed
			for _, r := range all {
				r.kill()
			}
		}()
		lead := l.leader(all)
		term := lead.Leads()
		for range 3 {
			l.must(all, op{Kind: "set", Key: "long", Value: strings.Repeat("x", 2<<20)})
			l.must(all, op{Kind: "set", Key: "short", Value: "x"})
		}
		if now := lead.Leads(); now != term {
			t.Errorf("it led in term %d, now in %d", term, now)
		}
	})
}

// heldLog waits before it stores entries while there is a channel in held.
type heldLog struct {
	raft.LogStore
	held atomic.Pointer[chan struct{}]
}

func (h *heldLog) StoreLogs(entries []*raft.Log) error {
	if wait := h.held.Load(); wait != nil {
		<-*wait
	}
	return h.LogStore.StoreLogs(entries)
}

// TestALeaderCountsItselfOnlyWhenItsDiskHasTheEntry: followers are sent an entry while the
// leader's disk still writes it. One of them is no majority.
func TestALeaderCountsItselfOnlyWhenItsDiskHasTheEntry(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		logs := map[group.ServerID]*heldLog{}
		s, all := durables(l, func(o *group.Options) {
			logs[o.Local] = &heldLog{LogStore: o.Disk.Log}
			o.Disk.Log = logs[o.Local]
		})
		defer s.closeDisks()
		defer l.close()
		lead := l.leader(all)
		l.expressed(lead)
		held := make(chan struct{})
		release := sync.OnceFunc(func() { close(held) })
		defer release()
		logs[lead.id].held.Store(&held)
		before := lead.Last()
		o, ended := op{ID: l.operations.Add(1), Kind: "set", Key: "k", Value: "v"}, make(chan error, 1)
		if err := lead.Propose(o.encode(), func(err error) { ended <- err }); err != nil {
			t.Fatal(err)
		}
		l.eventually("a follower has it", 100*time.Millisecond, func() bool {
			return slices.ContainsFunc(others(all, lead), func(r *replica) bool { return r.Last() > before })
		})
		time.Sleep(50 * time.Millisecond) // its answer has come
		select {
		case err := <-ended:
			t.Errorf("one disk of three has it, and it was answered: %v", err)
		default:
		}
		if committed := lead.Committed(); committed > before {
			t.Errorf("one disk of three has entry %d, and it counts as committed", committed)
		}
		release()
		if err := <-ended; err != nil {
			t.Error(err)
		}
		l.eventually("Raft counts", time.Second, func() bool { return lead.Counted() == lead.Last() })
	})
}

// slowVotes takes 400 ms for each write of the election state while slow is set. A vote needs three such writes.
type slowVotes struct {
	raft.StableStore
	slow atomic.Bool
}

func (s *slowVotes) wait() {
	if s.slow.Load() {
		time.Sleep(400 * time.Millisecond)
	}
}

func (s *slowVotes) Set(key, value []byte) error {
	s.wait()
	return s.StableStore.Set(key, value)
}

func (s *slowVotes) SetUint64(key []byte, value uint64) error {
	s.wait()
	return s.StableStore.SetUint64(key, value)
}

func TestAnElectionSucceedsIfAVoteTakesLongerThanItsTimeout(t *testing.T) {
	for slowOne := range 2 {
		bubble(t, func(t *testing.T, l *lab) {
			var all []*replica
			votes := map[group.ServerID]*slowVotes{}
			for _, node := range abc {
				all = append(all, l.open(node, 1, ids(abc...), func(o *group.Options) {
					store := raft.NewInmemStore()
					votes[o.Local] = &slowVotes{StableStore: store}
					o.Disk = &group.Disk{Log: store, Stable: votes[o.Local], Snapshots: raft.NewInmemSnapshotStore()}
				}))
			}
			lead := l.leader(all)
			l.must(all, op{Kind: "set", Key: "k", Value: "v"})
			time.Sleep(time.Second) // both followers have the entry

			survivors := others(all, lead)
			votes[survivors[slowOne].id].slow.Store(true)
			lead.kill()
			l.eventually("a new leader", 30*time.Second, func() bool {
				return slices.ContainsFunc(survivors, func(r *replica) bool { return r.Leads() != 0 })
			})
		})
	}
}
