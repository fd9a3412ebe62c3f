package cluster

import (
	"log/slog"
	"sync"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/datadir"
)

// joiner makes this node a member of a cluster, and admits other nodes.
type joiner struct {
	proc     *process
	options  *Options
	log      *slog.Logger
	me       *datadir.Identity
	metadata *metadata
	peers    *directory
	replicas *replicaHost

	discovery discovery
	joinLog   bus.LogLimiter // for rejected join requests, which are retried several times per second

	voteMu        sync.Mutex // guards bootstrapVote
	bootstrapVote bootstrapVote
}

// newJoiner returns a joiner that sends nothing until enter.
func newJoiner(p *process, metadata *metadata, peers *directory, replicas *replicaHost) *joiner {
	return &joiner{proc: p, options: p.Options(), log: p.Log(), me: p.Identity(), metadata: metadata, peers: peers, replicas: replicas}
}

// serve registers the bus handlers.
func (j *joiner) serve() {
	b := j.proc.Bus()
	b.HandleStranger(kindHello, j.serveHello)
	b.HandleStranger(kindBootstrapVote, j.serveBootstrapVote)
	b.HandleStranger(kindJoin, j.serveJoin)
}

// enter opens the metadata of the node's cluster, or creates a cluster if the node has no join list.
// Any other node gets its metadata in joinLoop.
func (j *joiner) enter() error {
	switch {
	case j.me.Cluster != "":
		return j.metadata.open(j.metadata.founders())
	case len(j.options.Join) == 0 && !j.me.Lost():
		return j.createCluster()
	}
	return nil
}

// discover asks the join addresses once, if this node may have to bootstrap a cluster with them.
func (j *joiner) discover() {
	if j.options.BootstrapExpect > 0 && j.me.Cluster == "" {
		j.helloAll()
	}
}
