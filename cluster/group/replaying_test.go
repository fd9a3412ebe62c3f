package group_test

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/cluster/group"
)

// gatedMachine applies no entry until its gate is closed.
type gatedMachine struct {
	group.Machine
	gate <-chan struct{}
}

func (m gatedMachine) Apply(index, term uint64, data []byte) {
	<-m.gate
	m.Machine.Apply(index, term, data)
}

// restartReplaying restarts the follower that would campaign first. It returns when that follower has the whole log.
// The follower applies none of it until finish is called.
func (l *lab) restartReplaying() (lead, other, replaying *replica, finish func()) {
	l.budget = 8 << 10
	logs := map[string]*raft.InmemStore{}
	disk := func(node string) func(*group.Options) {
		return func(o *group.Options) {
			o.Disk = &group.Disk{Log: logs[node], Stable: logs[node], Snapshots: raft.NewInmemSnapshotStore(), SnapshotBytes: 1 << 30}
		}
	}
	var all []*replica
	for _, node := range abc {
		logs[node] = raft.NewInmemStore()
		all = append(all, l.open(node, 1, ids(abc...), disk(node)))
	}
	for range 1500 {
		l.must(all, op{Kind: "set", Key: "k", Value: strings.Repeat("v", 50)})
	}

	lead = l.leader(all)
	at := slices.Index(all, lead)
	next, other := all[(at+1)%3], all[(at+2)%3]
	next.kill()
	gate := make(chan struct{})
	replaying = l.open(next.node, 1, ids(abc...), disk(next.node), func(o *group.Options) { o.Machine = gatedMachine{o.Machine, gate} })
	l.must([]*replica{lead}, op{Kind: "set", Key: "k", Value: "last"})
	time.Sleep(3 * time.Second)
	return lead, other, replaying, sync.OnceFunc(func() { close(gate) })
}

func TestReplayingFollowerIsNotCaughtUp(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		lead, _, replaying, finish := l.restartReplaying()
		defer finish()
		caughtUp := func() bool {
			return slices.ContainsFunc(lead.Progress(), func(p group.Peer) bool { return p.ID == replaying.id && p.CaughtUp })
		}

		if caughtUp() {
			t.Error("the follower counts as caught up before it has applied its log")
		}
		if err := lead.TransferLeadership(context.Background(), replaying.id); err == nil {
			t.Fatal("the leader handed over to a follower that cannot serve")
		}
		l.must([]*replica{lead}, op{Kind: "set", Key: "k", Value: "after"})

		finish()
		l.eventually("the follower catches up", 5*time.Second, caughtUp)
		if err := lead.TransferLeadership(context.Background(), replaying.id); err != nil {
			t.Errorf("after the replay: %v", err)
		}
	})
}

func TestReplayingFollowerCampaignsLast(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		lead, other, replaying, finish := l.restartReplaying()
		defer finish()

		lead.kill()
		if got := l.leader([]*replica{other, replaying}); got != other {
			t.Errorf("%s leads, want %s", got.node, other.node)
		}
	})
}
