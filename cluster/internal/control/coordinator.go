package control

import (
	"context"
	"log/slog"

	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/internal/local"
	"github.com/cachedserver/cached/cluster/internal/metagroup"
	"github.com/cachedserver/cached/cluster/internal/peers"
	"github.com/cachedserver/cached/cluster/internal/replicas"
	"github.com/cachedserver/cached/cluster/internal/status"
	"github.com/cachedserver/cached/cluster/internal/wire"
)

// Hooks is what a coordinator needs from the node.
type Hooks interface {
	// Survey asks all members for their accounts, and derives the status from them.
	Survey(ctx context.Context) *status.View
}

// Coordinator runs splits and changes of the colocation rules, on any member. The metadata holds the state of an attempt.
type Coordinator struct {
	proc     *local.Process
	options  *local.Options
	log      *slog.Logger
	me       *datadir.Identity
	metadata *metagroup.Replica
	peers    *peers.Directory
	replicas *replicas.Host // sends the steps to the members
	hooks    Hooks
}

// NewCoordinator returns the coordinator of a node.
func NewCoordinator(p *local.Process, metadata *metagroup.Replica, peers *peers.Directory, replicas *replicas.Host, hooks Hooks) *Coordinator {
	return &Coordinator{proc: p, options: p.Options(), log: p.Log(), me: p.Identity(), metadata: metadata, peers: peers, replicas: replicas, hooks: hooks}
}

// Serve registers the bus handlers.
func (co *Coordinator) Serve() { co.proc.Bus().Handle(wire.KindDemand, co.serveDemand) }
