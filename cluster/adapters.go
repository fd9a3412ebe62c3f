package cluster

import (
	"context"
	"time"

	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/wal"
)

// Each component declares what it needs from the components that are built after it. These adapters supply that.
// They look a component up at each call, because it does not exist yet when its adapter is passed on.

type metadataAdapter struct{ n *Node }

func (a metadataAdapter) Avoids(id group.ServerID) bool { return a.n.watch.avoids(id) }
func (a metadataAdapter) DiskSuspect() bool             { return a.n.watch.Health(a.n.me.Node).DiskSuspect }
func (a metadataAdapter) Deposed()                      { a.n.watch.noteDeposed() }
func (a metadataAdapter) LeadershipChanged(leads bool)  { a.n.controller.leadershipChanged(leads) }

type peersAdapter struct{ n *Node }

func (a peersAdapter) Hosts(p int) bool { return a.n.replicas.hosts(p) }

type watchAdapter struct{ n *Node }

func (a watchAdapter) WAL() *wal.WAL                   { return a.n.replicas.currentWAL() }
func (a watchAdapter) DiskWait() time.Duration         { return a.n.replicas.diskWait() }
func (a watchAdapter) SetCandidacy()                   { a.n.replicas.setCandidacy() }
func (a watchAdapter) IsolateReplicas(diskFailed bool) { a.n.replicas.isolateReplicas(diskFailed) }

type replicasAdapter struct{ n *Node }

func (a replicasAdapter) ExtendLease(id NodeID, incarnation uint64, done func(extension, error)) {
	a.n.controller.extendLease(id, incarnation, done)
}

type controlAdapter struct{ n *Node }

func (a controlAdapter) Survey(ctx context.Context) *statusBuilder { return a.n.buildStatus(ctx) }
