package cluster

import (
	"io"
	"path/filepath"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/wal"
)

// knowing is a Machine that must know the cluster before it gets any state, as the
// keyspace does: by the cluster's seed keys are found again.
type knowing struct {
	*toy
	t        *testing.T
	node     *Node
	restored int // the reconcile loop's and those it waits for
}

func (m *knowing) Restore(p int, r io.Reader) error {
	m.toy.mu.Lock()
	m.restored++
	m.toy.mu.Unlock()
	if top := m.node.Topology(); top.HashSeed == 0 || top.Partitions[p].Epoch == 0 {
		m.t.Errorf("partition %d is filled before the topology tells the cluster's hash and its epoch", p)
	}
	return m.toy.Restore(p, r)
}

// snapshotsOnDisk gives all replicas of a closed node a snapshot, as an install does.
func snapshotsOnDisk(t *testing.T, n *peer) {
	t.Helper()
	w, err := wal.Open(wal.Options{Dir: filepath.Join(n.opts.Dir, datadir.WALDir, "log")})
	if err != nil {
		t.Fatal(err)
	}
	for _, k := range w.Keys() {
		if k.Group == sealGroup {
			continue
		}
		p := int(k.Group) - 1
		r := &replica{host: n.replicas, p: p, generation: k.Generation}
		local := serverID(*n.Meta().Partitions[p].Find(n.ID()))
		if err := group.SeedFromLog(recoverableLog(w, k), r, recoverableLog(w, k), local); err != nil {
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
	virtual(t, func(t *testing.T) {
		a := start(t, fast(Options{Durable: true, Sync: "always", Dir: t.TempDir(), NodeID: "a", BootID: "one"}))
		eventually(t, 20*time.Second, "one node", formed(1, a))
		fill(t, []*peer{a})
		a.Close()
		snapshotsOnDisk(t, a)

		m := &knowing{toy: newToy(), t: t}
		o := a.opts
		o.Machine = m
		n, err := New(o)
		if err != nil {
			t.Fatal(err)
		}
		m.node = n
		if err := n.open(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { n.Close() })
		n.proc.loop(n.joiner.joinLoop) // and no reconcile loop yet
		eventually(t, 10*time.Second, "the metadata is here", func() string {
			if !n.metadata.isMember() {
				return "not a member yet"
			}
			return ""
		})
		n.reconcile()
		if m.restored != 16 {
			t.Errorf("%d of 16 partitions were restored", m.restored)
		}
	})
}
