package cluster

import (
	"context"
	"log/slog"

	"github.com/cachedserver/cached/cluster/datadir"
)

// coordinatorHooks is what a coordinator needs from the node.
type coordinatorHooks interface {
	// Survey asks all members for their accounts, and derives the status from them.
	Survey(ctx context.Context) *statusBuilder
}

// coordinator runs splits and changes of the colocation rules, on any member. The metadata holds the state of an attempt.
type coordinator struct {
	proc     *process
	options  *Options
	log      *slog.Logger
	me       *datadir.Identity
	metadata *metadata
	peers    *directory
	replicas *replicaHost // sends the steps to the members
	hooks    coordinatorHooks
}

// newCoordinator returns the coordinator of a node.
func newCoordinator(p *process, metadata *metadata, peers *directory, replicas *replicaHost, hooks coordinatorHooks) *coordinator {
	return &coordinator{proc: p, options: p.Options(), log: p.Log(), me: p.Identity(), metadata: metadata, peers: peers, replicas: replicas, hooks: hooks}
}

// serve registers the bus handlers.
func (co *coordinator) serve() { co.proc.Bus().Handle(kindDemand, co.serveDemand) }
