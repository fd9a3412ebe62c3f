package cluster_test

import (
	"io"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/wal"
)

// knowing is a Machine that must know the cluster before it gets any state, as the
// keyspace does: by the cluster's seed keys are found again.
type knowing struct {
	cluster.Machine
	t        *testing.T
	node     *cluster.Node
	restored atomic.Int32
}

func (m *knowing) Restore(p int, r io.Reader) error {
	m.restored.Add(1)
	if top := m.node.Topology(); top.HashSeed == 0 || top.Partitions[p].Epoch == 0 {
		m.t.Errorf("partition %d is filled before the topology tells the cluster's hash and its epoch", p)
	}
	return m.Machine.Restore(p, r)
}

// toyPartition is the group.Machine of one partition of a toy.
type toyPartition struct {
	machine *nodetest.Toy
	p       int
}

func (x toyPartition) Apply(index, term uint64, entry []byte) {
	x.machine.Apply(x.p, index, term, entry)
}

func (x toyPartition) Snapshot() (group.Snapshot, error) { return x.machine.Snapshot(x.p) }

func (x toyPartition) Restore(r io.Reader) error { return x.machine.Restore(x.p, r) }

// snapshotsOnDisk gives all replicas of a closed node a snapshot, as an install does.
func snapshotsOnDisk(t *testing.T, n *nodetest.Peer) {
	t.Helper()
	w, err := wal.Open(wal.Options{Dir: filepath.Join(n.Opts.Dir, datadir.WALDir, "log")})
	if err != nil {
		t.Fatal(err)
	}
	for _, k := range w.Keys() {
		p := int(k.Group) - 1
		if p >= len(n.Meta().Partitions) { // the WAL's own record
			continue
		}
		disk := group.Disk{Log: w.Store(k), Stable: w.Store(k), Snapshots: w.Snapshots(k)}
		local := wire.ServerID(*n.Meta().Partitions[p].Find(n.ID()))
		if err := group.SeedFromLog(disk, toyPartition{n.Toy, p}, disk, local); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
}

// TestTheTopologyComesBeforeReplicas: a node that comes back with its disk may learn the
// whole metadata, itself in it, in one piece. Its replicas get their snapshots at once then.
func TestTheTopologyComesBeforeReplicas(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		a := nodetest.Start(t, nodetest.Fast(cluster.Options{Durable: true, Sync: "always", Dir: t.TempDir(), NodeID: "a", BootID: "one"}))
		nodetest.Eventually(t, 20*time.Second, "one node", nodetest.Formed(1, a))
		nodetest.Fill(t, []*nodetest.Peer{a})
		a.Close()
		snapshotsOnDisk(t, a)

		m := &knowing{Machine: nodetest.NewToy(), t: t}
		o := a.Opts
		o.Machine = m
		n := nodetest.Assemble(t, o)
		m.node = n.Node
		if err := n.Open(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { n.Close() })
		n.Proc.Loop(n.Joiner.JoinLoop) // and no reconcile loop yet
		nodetest.Eventually(t, 10*time.Second, "the metadata is here", func() string {
			if !n.Metadata.IsMember() {
				return "not a member yet"
			}
			return ""
		})
		n.Reconcile()
		if m.restored.Load() != 16 {
			t.Errorf("%d of 16 partitions were restored", m.restored.Load())
		}
	})
}
