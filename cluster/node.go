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
	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/meta"
)

// Node is one node of a cluster.
//
// One goroutine, the reconcile loop, keeps what runs here in step with the metadata: it
// opens and closes replicas and publishes topologies. Where the meta group's
// leader is, a second one plans. A third one looks for the cluster until this
// incarnation is a member.
type Node struct {
	proc    *process
	options *Options
	log     *slog.Logger
	me      *datadir.Identity

	// Each component uses those above it. It reaches the others through adapters.go.
	metadata    *metadata
	peers       *directory
	watch       *watcher
	replicas    *replicaHost
	joiner      *joiner
	coordinator *coordinator
	controller  *controller // plans while this node leads the meta group
	gathering   *gathering

	mix   mixAverage
	costs costTable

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
	p, err := newProcess(o)
	if err != nil {
		return nil, err
	}
	n := &Node{proc: p, options: p.Options(), log: p.Log(), me: p.Identity(), restarted: p.Identity().Cluster != ""}
	n.metadata = newMetadata(p, metadataAdapter{n})
	n.peers = newDirectory(p, n.metadata, peersAdapter{n})
	n.watch = newWatcher(p, n.metadata, n.peers, watchAdapter{n})
	n.replicas = newReplicaHost(p, n.metadata, n.peers, n.watch, &n.mix, replicasAdapter{n})
	n.joiner = newJoiner(p, n.metadata, n.peers, n.replicas)
	n.coordinator = newCoordinator(p, n.metadata, n.peers, n.replicas, controlAdapter{n})
	n.controller = newController(p, n.metadata, n.peers, n.watch, n.replicas, n.coordinator)
	n.gathering = newGathering(p, n.metadata, n.peers, n.controller)
	if err := n.replicas.inherit(); err != nil {
		return nil, err
	}
	n.peers.Book().load()
	return n, nil
}

// Start has the node come back to the cluster of its dir, or join, or begin
// one. It returns once the bus listens; the rest goes on behind.
func (n *Node) Start() error {
	if err := n.open(); err != nil {
		return err
	}
	n.joiner.discover() // Ready must know from its first call whether a cluster exists
	n.proc.loop(n.reconcileLoop)
	n.proc.loop(n.startupLoop)
	n.proc.loop(n.joiner.joinLoop)
	n.proc.loop(n.reportLoop)
	n.proc.loop(n.watch.clockLoop)
	n.proc.loop(n.peers.gossipLoop)
	n.proc.loop(n.watch.watchDiskLoop)
	n.proc.loop(n.watch.healthLoop)
	if n.options.Keys != nil && n.me.Dir() != "" {
		n.proc.loop(n.replicas.renewLoop)
	}
	if n.options.ResetOnLoss {
		n.proc.loop(n.replicas.leaseLoop)
	}
	n.proc.loop(n.controller.run)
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
	if err := n.peers.openBus(); err != nil {
		return err
	}
	b := n.proc.Bus()
	if err := n.joiner.outdated(); err != nil {
		return errors.Join(err, b.Close())
	}
	if err := n.replicas.openWAL(); err != nil {
		return errors.Join(err, b.Close())
	}
	n.serve()
	err := n.joiner.enter()
	n.me.Opened = n.me.Incarnation
	if err = errors.Join(err, n.me.Save()); err != nil {
		return errors.Join(err, b.Close())
	}
	return nil
}

func (p *process) loop(f func()) {
	p.loops.Add(1)
	go func() {
		defer p.loops.Done()
		f()
	}()
}

// ID is this node's name.
func (n *Node) ID() NodeID { return n.me.Node }

// Incarnation is this start's number: the origin of what the node forwards.
func (n *Node) Incarnation() uint64 { return n.me.Incarnation }

// Addr is the address that the bus listens on.
func (n *Node) Addr() string { return n.proc.Bus().Addr() }

// Meta is the metadata as this node has it. It never changes; a later call may give a newer one.
func (t *metadata) Meta() *meta.State { return t.state.Load() }

func (p *process) timings() group.Timings { return group.Timings{Heartbeat: p.options.Heartbeat} }

// reconcileSoon has the reconcile loop look again.
func (p *process) reconcileSoon() {
	select {
	case p.reconcileNow <- struct{}{}:
	default:
	}
}

// reconcileDelay is how long the reconcile loop lets changes gather: they come in
// bursts, one for each partition.
const reconcileDelay = 2 * time.Millisecond

// reconcileLoop keeps replicas and topology in step with the metadata.
func (n *Node) reconcileLoop() {
	tick := time.NewTimer(alarm.UntilNext(time.Second))
	defer tick.Stop()
	for {
		select {
		case <-n.proc.Context().Done():
			return
		case <-n.proc.ReconcileRequests():
			n.proc.sleepOrStop(reconcileDelay)
		case <-tick.C:
			tick.Reset(alarm.UntilNext(time.Second))
			n.replicas.askAgain()
		}
		n.reconcile()
	}
}

// reconcile is one round of the reconcile loop's. The topology comes before the replicas, of the same
// metadata: a machine asks it for what it must know before it gets the first key.
func (n *Node) reconcile() {
	s := n.Meta()
	if !n.replicas.followLayout(s) {
		return
	}
	n.metadata.publishMetadata(s)
	n.peers.publish(s)
	barred := n.watch.checkClockSoon()
	n.replicas.reconcileReplicas(s)
	if barred != n.watch.clockIsOff() { // a replica that was being opened may have missed the change
		n.watch.applyMayLead()
	}
	n.replicas.settleSplit(s)
	n.metadata.logLosses()
	n.replicas.removeRecoverableLogs()
}

// logLosses says loudly that partitions were recreated while this incarnation
// was a member; what the log tells of earlier times was said then.
func (t *metadata) logLosses() {
	lost := t.losses.Swap(0)
	if lost == 0 || !t.isMember() {
		return
	}
	s := t.Meta()
	last := s.Lost[len(s.Lost)-1]
	what := "partitions were recreated empty; all their keys were lost"
	if last.From != "" {
		what = "partitions were recreated from the most complete surviving replica; any writes missing from that replica were lost"
	}
	t.log.Warn(what, "partitions", lost, "of", len(s.Partitions), "last", last.Partition, "epoch", last.Epoch, "from", last.From, "why", last.Why)
}

// sleepOrStop waits, but not past the node's end.
func (p *process) sleepOrStop(d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-p.ctx.Done():
	case <-t.C:
	}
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
	n.proc.stopLoops()
	n.peers.closePool()
	err := save()
	n.replicas.closeReplicas()
	n.peers.Book().save() // a node that ends soon after it has joined must find its peers, too
	err = errors.Join(err, n.metadata.close(), n.replicas.closeWAL())
	n.watch.noteWritten()
	return errors.Join(err, n.proc.closeBus())
}
