package join

import (
	"log/slog"
	"sync"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/internal/local"
	"github.com/cachedserver/cached/cluster/internal/metagroup"
	"github.com/cachedserver/cached/cluster/internal/peers"
	"github.com/cachedserver/cached/cluster/internal/replicas"
	"github.com/cachedserver/cached/cluster/internal/wire"
)

// Joiner makes this node a member of a cluster, and admits other nodes.
type Joiner struct {
	proc     *local.Process
	options  *local.Options
	log      *slog.Logger
	me       *datadir.Identity
	metadata *metagroup.Replica
	peers    *peers.Directory
	replicas *replicas.Host

	discovery discovery
	joinLog   bus.LogLimiter // for rejected join requests, which are retried several times per second

	voteMu        sync.Mutex // guards bootstrapVote
	bootstrapVote bootstrapVote
}

// New returns a joiner that sends nothing until Enter.
func New(p *local.Process, metadata *metagroup.Replica, peers *peers.Directory, replicas *replicas.Host) *Joiner {
	return &Joiner{proc: p, options: p.Options(), log: p.Log(), me: p.Identity(), metadata: metadata, peers: peers, replicas: replicas}
}

// Serve registers the bus handlers.
func (j *Joiner) Serve() {
	b := j.proc.Bus()
	b.HandleStranger(wire.KindHello, j.serveHello)
	b.HandleStranger(wire.KindBootstrapVote, j.serveBootstrapVote)
	b.HandleStranger(wire.KindJoin, j.serveJoin)
}

// Enter opens the metadata of the node's cluster, or creates a cluster if the node has no join list.
// Any other node gets its metadata in JoinLoop.
func (j *Joiner) Enter() error {
	switch {
	case j.me.Cluster != "":
		return j.metadata.Open(j.metadata.Founders())
	case len(j.options.Join) == 0 && !j.me.Lost():
		return j.createCluster()
	}
	return nil
}

// Discover asks the join addresses once, if this node may have to bootstrap a cluster with them.
func (j *Joiner) Discover() {
	if j.options.BootstrapExpect > 0 && j.me.Cluster == "" {
		j.helloAll()
	}
}
