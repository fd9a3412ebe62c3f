package cluster

import (
	"context"
	"time"

	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/internal/status"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/wal"
)

// Each component declares what it needs from the components that are built after it. These adapters supply that.
// They look a component up at each call, because it does not exist yet when its adapter is passed on.

type metadataAdapter struct{ n *Node }

func (a metadataAdapter) Avoids(id group.ServerID) bool { return a.n.watch.Avoids(id) }

func (a metadataAdapter) DiskSuspect() bool { return a.n.watch.Health(a.n.me.Node).DiskSuspect }

func (a metadataAdapter) Deposed() { a.n.watch.NoteDeposed() }

func (a metadataAdapter) LeadershipChanged(leads bool) { a.n.controller.LeadershipChanged(leads) }

type peersAdapter struct{ n *Node }

func (a peersAdapter) Hosts(p int) bool { return a.n.replicas.Hosts(p) }

type watchAdapter struct{ n *Node }

func (a watchAdapter) WAL() *wal.WAL { return a.n.replicas.WAL() }

func (a watchAdapter) DiskWait() time.Duration { return a.n.replicas.DiskWait() }

func (a watchAdapter) SetCandidacy() { a.n.replicas.SetCandidacy() }

func (a watchAdapter) IsolateReplicas(diskFailed bool) { a.n.replicas.IsolateReplicas(diskFailed) }

type replicasAdapter struct{ n *Node }

func (a replicasAdapter) ExtendLease(id NodeID, incarnation uint64, cache bool, done func(wire.Extension, error)) {
	a.n.controller.ExtendLease(id, incarnation, cache, done)
}

type controlAdapter struct{ n *Node }

func (a controlAdapter) Survey(ctx context.Context) *status.View { return a.n.buildStatus(ctx) }
