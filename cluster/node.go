package cluster

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/alarm"
	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/internal/control"
	"github.com/cachedserver/cached/cluster/internal/join"
	"github.com/cachedserver/cached/cluster/internal/local"
	"github.com/cachedserver/cached/cluster/internal/metagroup"
	"github.com/cachedserver/cached/cluster/internal/peers"
	"github.com/cachedserver/cached/cluster/internal/replicas"
	"github.com/cachedserver/cached/cluster/internal/watch"
	"github.com/cachedserver/cached/cluster/internal/workload"
)

// Node is one node of a cluster.
//
// One goroutine, the reconcile loop, keeps what runs here in step with the metadata: it
// opens and closes replicas and publishes topologies. Where the meta group's
// leader is, a second one plans. A third one looks for the cluster until this
// incarnation is a member.
type Node struct {
	proc    *local.Process
	options *Options
	log     *slog.Logger
	me      *datadir.Identity

	// Each component uses those above it. It reaches the others through adapters.go.
	metadata    *metagroup.Replica
	peers       *peers.Directory
	watch       *watch.Watcher
	replicas    *replicas.Host
	joiner      *join.Joiner
	coordinator *control.Coordinator
	controller  *control.Controller // plans while this node leads the meta group
	gathering   *control.Gathering

	mix   workload.MixAverage
	costs workload.CostTable

	handlers     [256]func(from NodeID, body []byte, reply func([]byte))
	noTimeout    [256]bool      // by kind; see Await
	disconnected []func(NodeID) // see OnDisconnect

	restarted bool                      // the node belonged to a cluster before this start
	joinedAt  atomic.Pointer[time.Time] // when readiness first checked the replicas
	departure departure
	closing   sync.Once
	closeErr  error
}

// New makes a node that says and hears nothing until Start.
func New(o Options) (*Node, error) {
	p, err := local.New(o)
	if err != nil {
		return nil, err
	}
	n := &Node{proc: p, options: p.Options(), log: p.Log(), me: p.Identity(), restarted: p.Identity().Cluster != ""}
	n.metadata = metagroup.New(p, metadataAdapter{n})
	n.peers = peers.New(p, n.metadata, peersAdapter{n})
	n.watch = watch.New(p, n.metadata, n.peers, watchAdapter{n})
	n.replicas = replicas.New(p, n.metadata, n.peers, n.watch, &n.mix, replicasAdapter{n})
	n.joiner = join.New(p, n.metadata, n.peers, n.replicas)
	n.coordinator = control.NewCoordinator(p, n.metadata, n.peers, n.replicas, controlAdapter{n})
	n.controller = control.NewController(p, n.metadata, n.peers, n.watch, n.replicas, n.coordinator)
	n.gathering = control.NewGathering(p, n.metadata, n.peers, n.controller)
	if err := n.replicas.Inherit(); err != nil {
		return nil, err
	}
	n.peers.Book().Load()
	return n, nil
}

// Start has the node come back to the cluster of its dir, or join, or begin
// one. It returns once the bus listens; the rest goes on behind.
func (n *Node) Start() error {
	if err := n.open(); err != nil {
		return err
	}
	n.joiner.Discover() // Ready must know from its first call whether a cluster exists
	n.proc.Loop(n.reconcileLoop)
	n.proc.Loop(n.startupLoop)
	n.proc.Loop(n.joiner.JoinLoop)
	n.proc.Loop(n.reportLoop)
	n.proc.Loop(n.watch.ClockLoop)
	n.proc.Loop(n.peers.GossipLoop)
	n.proc.Loop(n.watch.WatchDiskLoop)
	n.proc.Loop(n.watch.HealthLoop)
	if n.options.Keys != nil && n.me.Dir() != "" {
		n.proc.Loop(n.replicas.RenewLoop)
	}
	if n.options.ResetOnLoss {
		n.proc.Loop(n.replicas.LeaseLoop)
	}
	n.proc.Loop(n.controller.Run)
	return nil
}

// LogBytes returns the bytes that the logs hold in memory.
func (n *Node) LogBytes() int64 { return n.proc.Budget().Used() }

// SetLogBytes changes Options.LogBytes.
func (n *Node) SetLogBytes(bytes int64) { n.proc.Budget().SetTotal(bytes) }

// SetFillRate changes Options.FillRate.
func (n *Node) SetFillRate(bytesPerSecond int64) { n.proc.Bus().SetSnapshotRate(bytesPerSecond) }

// open has the bus listen, and opens what is on the disk.
func (n *Node) open() error {
	if n.me.Cluster != "" && n.me.Name != n.options.Name {
		return fmt.Errorf("data directory %s belongs to cluster %q, not to %q: set --cluster-name %s, or give this node its own --dir", n.me.Dir(), n.me.Name, n.options.Name, n.me.Name)
	}
	if err := n.peers.OpenBus(); err != nil {
		return err
	}
	b := n.proc.Bus()
	if err := n.joiner.Outdated(); err != nil {
		return errors.Join(err, b.Close())
	}
	if err := n.replicas.OpenWAL(); err != nil {
		return errors.Join(err, b.Close())
	}
	n.serve()
	if err := n.joiner.Enter(); err != nil {
		return errors.Join(err, b.Close())
	}

	// A file that lacks this incarnation counts as an outdated copy from now on.
	n.me.Opened = n.me.Incarnation
	if err := n.me.Save(); err != nil {
		return errors.Join(err, b.Close())
	}
	return nil
}

// ID is this node's name.
func (n *Node) ID() NodeID { return n.me.Node }

// Incarnation is this start's number: the origin of what the node forwards.
func (n *Node) Incarnation() uint64 { return n.me.Incarnation }

// Addr is the address that the bus listens on.
func (n *Node) Addr() string { return n.proc.Bus().Addr() }

// reconcileLoop keeps replicas and topology in step with the metadata.
func (n *Node) reconcileLoop() {
	tick := time.NewTimer(alarm.UntilNext(time.Second))
	defer tick.Stop()
	for {
		select {
		case <-n.proc.Context().Done():
			return
		case <-n.proc.ReconcileRequests():
			n.proc.SleepOrStop(local.ReconcileDelay)
		case <-tick.C:
			tick.Reset(alarm.UntilNext(time.Second))
			n.replicas.AskAgain()
		}
		n.reconcile()
	}
}

// reconcile is one round of the reconcile loop's. The topology comes before the replicas, of the same
// metadata: a machine asks it for what it must know before it gets the first key.
func (n *Node) reconcile() {
	s := n.Meta()
	if !n.replicas.FollowLayout(s) {
		return
	}
	n.metadata.PublishMetadata(s)
	n.peers.Publish(s)
	barred := n.watch.CheckClockSoon()
	n.replicas.ReconcileReplicas(s)
	if barred != n.watch.ClockIsOff() { // a replica that was being opened may have missed the change
		n.watch.ApplyMayLead()
	}
	n.replicas.SettleSplit(s)
	n.metadata.LogLosses()
	n.replicas.RemoveRecoverableLogs()
}

// Close leaves the bus and stops all groups, without waiting for a good moment. When it
// returns, whoever called it first, the machine is not called any more.
func (n *Node) Close() error {
	n.closing.Do(func() { n.closeErr = n.close(func() error { return nil }) })
	return n.closeErr
}

// close calls save while the node still holds the lock on its data directory.
func (n *Node) close(save func() error) error {
	if n.proc.Bus() == nil {
		return nil
	}
	n.proc.StopLoops()
	n.peers.ClosePool()
	err := save()
	n.replicas.CloseReplicas()
	n.announceEnd()
	n.peers.Book().Save() // a node that ends soon after it has joined must find its peers, too
	err = errors.Join(err, n.metadata.Close(), n.replicas.CloseWAL())
	n.watch.NoteWritten()
	return errors.Join(err, n.proc.CloseBus())
}

// ErrNotSaved is the error of SaveAndClose if the replicas cannot be written.
var ErrNotSaved = replicas.ErrNotSaved

// SaveAndClose closes the node and saves its in-memory replicas for the next start.
// If retry is set, it repeats a failed write until the write succeeds.
func (n *Node) SaveAndClose(retry bool) error {
	n.closing.Do(func() {
		n.closeErr = n.close(func() error { return n.replicas.SaveReplicas(retry, n.departure.endedLineages()) })
	})
	return n.closeErr
}
