package group_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/cluster/group"
)

// countedLog counts the entries that are read from it.
type countedLog struct {
	*raft.InmemStore
	reads atomic.Int64
}

func (c *countedLog) GetLog(index uint64, out *raft.Log) error {
	c.reads.Add(1)
	return c.InmemStore.GetLog(index, out)
}

// Raft reads each entry that it queues, and the applier reads it again. So the reads show the length of the queue.
func TestRestartedReplicaAppliesItsBacklogWithoutQueueingIt(t *testing.T) {
	bubble(t, func(t *testing.T, l *lab) {
		l.budget = 8 << 10
		logs := map[string]*countedLog{}
		open := func(node string) *replica {
			return l.open(node, 1, ids(abc...), func(o *group.Options) {
				o.Disk = &group.Disk{Log: logs[node], Stable: logs[node], Snapshots: raft.NewInmemSnapshotStore(), SnapshotBytes: 1 << 30}
			})
		}
		var all []*replica
		for _, node := range abc {
			logs[node] = &countedLog{InmemStore: raft.NewInmemStore()}
			all = append(all, open(node))
		}
		var want strings.Builder
		write := func(n int) {
			for range n {
				value := fmt.Sprintf("%50d", want.Len())
				l.must(all, op{Kind: "add", Key: "k", Value: value})
				want.WriteString(value)
			}
		}
		for range 2 { // the second replay includes the no-op of an election
			write(200)
			old := l.leader(all)
			old.kill()
			all = others(all, old)
			write(20)
			r := open(old.node)
			logs[r.node].reads.Store(0)
			l.eventually("the replay", time.Minute, func() bool { return r.machine.get("k") == want.String() })
			if reads, entries := logs[r.node].reads.Load(), int64(r.Applied()); reads > entries*3/2 {
				t.Errorf("%d reads for %d entries", reads, entries)
			}
			if servers := r.Configuration().Servers; len(servers) != len(abc) {
				t.Errorf("the replayed configuration is %v", servers)
			}
			r.machine.check(t)
			all = append(all, r)
		}
	})
}
