package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cachedserver/cached/cluster/alarm"
	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/gossip"
	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/wal"
	"github.com/cachedserver/cached/internal/errtext"
)

// Node is one node of a cluster.
//
// One goroutine, the reconcile loop, keeps what runs here in step with the metadata: it
// opens and closes replicas and publishes topologies. Where the meta group's
// leader is, a second one plans. A third one looks for the cluster until this
// incarnation is a member.
type Node struct {
	options    Options
	log        *slog.Logger
	me         *datadir.Identity
	lineage    uint64 // of the partitions' data: this incarnation, or an older one that a disk kept
	bus        *bus.Bus
	budget     *group.Budget
	secret     knownSecret
	metadata   *metadata
	book       *addressBook
	leaders    *leaderTable
	probes     probes
	lease      nodeLease
	discovery  discovery
	startup    startup
	joinLog    bus.LogLimiter // for rejected join requests, which are retried several times per second
	controller *controller    // plans while this node leads the meta group

	gatherLimits gatherLimits
	costs        costTable

	reportDue chan struct{} // a report should not wait

	replicas  atomic.Pointer[[]replicaPlace] // by partition; nil before the cluster's size is known
	topology  atomic.Pointer[Topology]
	started   time.Time
	elections elections

	handlers     [256]func(from NodeID, body []byte, reply func([]byte))
	noTimeout    [256]bool      // by kind; see Await
	disconnected []func(NodeID) // see OnDisconnect

	split     splitState
	mix       mixAverage
	restarted bool // the node belonged to a cluster before this start

	diskState
	healthState
	savedState
	lifecycle
	subscribers
	clockState
	leaveState
	gossipState
}

// diskState is what a node knows of the files in its folder.
type diskState struct {
	wal              *wal.WAL         // of all partitions; nil in memory
	syncing          sync.Mutex       // one SetSync at a time
	seeding          sync.Mutex       // imported partitions are written one at a time, to limit buffer memory
	logWrittenAt     time.Time        // when the log on disk was written to last before this start; zero: there was none
	swept            bool             // the reconcile loop's own
	replaced         []string         // files of the metadata that were moved aside, and are not needed once this node is a member; the reconcile loop's own
	boot             string           // of the machine: another one after each of its starts; "" where that is not told
	before           datadir.Progress // how far the files had come at the end of the last start
	noted            datadir.Progress // what noteWritten wrote last; watchDiskLoop's own
	openedGeneration uint64           // replicas up to this generation had their chance to begin a group: one without a log lost it
	oldWALs          oldWALs          // WALs that were moved aside and may be needed
}

// lifecycle is the work in the background, and its end.
type lifecycle struct {
	reconcileNow chan struct{} // the reconcile loop has something to do
	stop         context.CancelFunc
	ctx          context.Context
	loops        sync.WaitGroup
	background   sync.WaitGroup // answers that a goroutine of their own works out
	closing      sync.Once
	closeErr     error
}

// subscribers are told of each newer topology and metadata. mu guards the vote as well.
type subscribers struct {
	mu            sync.Mutex // guards all of it
	watchers      []func(*Topology)
	readers       []func(*meta.State)
	told          uint64 // version of the metadata that readers know
	bootstrapVote bootstrapVote
}

// leaveState is how far a node is on its way out.
type leaveState struct {
	draining  atomic.Bool
	departure departure
}

// gossipState is how other nodes are found.
type gossipState struct {
	pool   atomic.Pointer[gossip.Pool]
	unread atomic.Pointer[string] // what could not be made of the join list, as last logged

	addresses addressCheck
}

// New makes a node that says and hears nothing until Start.
func New(o Options) (*Node, error) {
	o.defaults()
	if err := o.validate(); err != nil {
		return nil, err
	}
	me, err := datadir.LoadIdentity(o.Dir, o.NodeID, o.Keys, o.Logger)
	if err != nil {
		return nil, err
	}
	if me.TLSPort != o.TLSPort {
		me.TLSPort = o.TLSPort
		if err := me.Save(); err != nil {
			return nil, err
		}
	}
	n := &Node{
		options: o, log: o.Logger.With("node", me.Node), me: me, lineage: me.Incarnation,
		budget: group.NewBudget(o.LogBytes), leaders: newLeaderTable(),
		reportDue: make(chan struct{}, 1), started: time.Now(), restarted: me.Cluster != "",
	}
	n.boot, n.reconcileNow = cmp.Or(o.BootID, bootID()), make(chan struct{}, 1)
	if n.before, err = datadir.TakeProgress(o.Dir); err != nil {
		return nil, err
	}
	n.clockNews = make(chan struct{}, 1)
	n.controller, n.diskWatch.wake = newController(n), make(chan struct{}, 1)
	if err := n.inherit(); err != nil {
		return nil, err
	}
	n.ctx, n.stop = context.WithCancel(context.Background())
	n.metadata = newMetadata(n)
	n.book = newAddressBook(n)
	n.topology.Store(&Topology{Self: me.Node, index: map[NodeID]int{}})
	return n, nil
}

// Start has the node come back to the cluster of its dir, or join, or begin
// one. It returns once the bus listens; the rest goes on behind.
func (n *Node) Start() error {
	if err := n.open(); err != nil {
		return err
	}
	n.replaced = n.me.Moved()
	if n.options.BootstrapExpect > 0 && n.me.Cluster == "" {
		n.helloAll() // Ready must know from its first call whether a cluster exists
	}
	n.loop(n.reconcileLoop)
	n.loop(n.startupLoop)
	n.loop(n.joinLoop)
	n.loop(n.reportLoop)
	n.loop(n.clockLoop)
	n.loop(n.gossipLoop)
	n.loop(n.watchDiskLoop)
	n.loop(n.healthLoop)
	if n.options.Keys != nil && n.me.Dir() != "" {
		n.loop(n.renewLoop)
	}
	if n.options.ResetOnLoss {
		n.loop(n.leaseLoop)
	}
	n.loop(n.controller.run)
	return nil
}

// LogBytes returns the bytes that the logs hold in memory.
func (n *Node) LogBytes() int64 { return n.budget.Used() }

// SetLogBytes changes Options.LogBytes.
func (n *Node) SetLogBytes(bytes int64) { n.budget.SetTotal(bytes) }

// SetFillRate changes Options.FillRate.
func (n *Node) SetFillRate(bytesPerSecond int64) { n.bus.SetSnapshotRate(bytesPerSecond) }

// open has the bus listen, and opens what is on the disk.
func (n *Node) open() error {
	if n.me.Cluster != "" && n.me.Name != n.options.Name {
		return fmt.Errorf("data directory %s belongs to cluster %q, not to %q: set --cluster-name %s, or give this node its own --dir", n.me.Dir(), n.me.Name, n.options.Name, n.me.Name)
	}
	clear, err := n.resumeSecret()
	if err != nil {
		return err
	}
	b, err := n.options.OpenBus(bus.Options{
		Self: n.me.Node, Incarnation: n.me.Incarnation, ClusterName: n.options.Name, ClusterID: n.me.Cluster,
		Listen: net.JoinHostPort(n.options.Bind[0], strconv.Itoa(n.options.BusPort)),
		TLS:    n.options.TLS, Secrets: n.knownSecrets(), Passwords: n.passwords(), AllowClear: clear, Log: n.log, SnapshotRate: n.options.FillRate,
	})
	if errors.Is(err, syscall.EADDRINUSE) {
		return errtext.Reword(err, "bus port %d on %s is in use by another process. Stop that process, or choose another port with --bus-port",
			n.options.BusPort, n.options.Bind[0])
	}
	if err != nil {
		return fmt.Errorf("cannot start the cluster bus: %w", err)
	}
	n.bus = b
	if err := n.outdated(); err != nil {
		return errors.Join(err, b.Close())
	}
	if err := n.openWAL(); err != nil {
		return errors.Join(err, b.Close())
	}
	b.SetResolver(n.book.lookup)
	b.OnRelay(func(NodeID) { n.askWhoLeads() }) // replicas may have taken their leaders there for lost
	n.serve()
	if n.me.Cluster != "" {
		err = n.metadata.open(n.founders())
	} else if len(n.options.Join) == 0 && !n.me.Lost() {
		err = n.createCluster()
	}
	n.me.Opened = n.me.Incarnation
	if err = errors.Join(err, n.me.Save()); err != nil {
		return errors.Join(err, b.Close())
	}
	return nil
}

func (n *Node) loop(f func()) {
	n.loops.Add(1)
	go func() {
		defer n.loops.Done()
		f()
	}()
}

// ID is this node's name.
func (n *Node) ID() NodeID { return n.me.Node }

// Incarnation is this start's number: the origin of what the node forwards.
func (n *Node) Incarnation() uint64 { return n.me.Incarnation }

// Addr is the address that the bus listens on.
func (n *Node) Addr() string { return n.bus.Addr() }

// Meta is the metadata as this node has it. It never changes; a later call may give a newer one.
func (n *Node) Meta() *meta.State { return n.metadata.state.Load() }

func (n *Node) timings() group.Timings { return group.Timings{Heartbeat: n.options.Heartbeat} }

// reconcileSoon has the reconcile loop look again.
func (n *Node) reconcileSoon() {
	select {
	case n.reconcileNow <- struct{}{}:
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
		case <-n.ctx.Done():
			return
		case <-n.reconcileNow:
			n.sleepOrStop(reconcileDelay)
		case <-tick.C:
			tick.Reset(alarm.UntilNext(time.Second))
			n.askAgain()
		}
		n.reconcile()
	}
}

// reconcile is one round of the reconcile loop's. The topology comes before the replicas, of the same
// metadata: a machine asks it for what it must know before it gets the first key.
func (n *Node) reconcile() {
	s := n.Meta()
	if !n.followLayout(s) {
		return
	}
	n.publishMetadata(s)
	n.publish(s)
	barred := n.checkClockSoon()
	n.reconcileReplicas(s)
	if barred != n.clockIsOff() { // a replica that was being opened may have missed the change
		n.applyMayLead()
	}
	n.settleSplit(s)
	n.logLosses()
	n.removeRecoverableLogs()
}

// logLosses says loudly that partitions were recreated while this incarnation
// was a member; what the log tells of earlier times was said then.
func (n *Node) logLosses() {
	lost := n.metadata.losses.Swap(0)
	if lost == 0 || !n.isMember() {
		return
	}
	s := n.Meta()
	last := s.Lost[len(s.Lost)-1]
	what := "partitions were recreated empty; all their keys were lost"
	if last.From != "" {
		what = "partitions were recreated from the most complete surviving replica; any writes missing from that replica were lost"
	}
	n.log.Warn(what, "partitions", lost, "of", len(s.Partitions), "last", last.Partition, "epoch", last.Epoch, "from", last.From, "why", last.Why)
}

// sleepOrStop waits, but not past the node's end.
func (n *Node) sleepOrStop(d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-n.ctx.Done():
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
	if n.bus == nil {
		return nil
	}
	n.stop()
	n.loops.Wait()
	n.closePool()
	err := save()
	n.closeReplicas()
	n.book.save() // a node that ends soon after it has joined must find its peers, too
	err = errors.Join(err, n.metadata.close(), n.closeWAL())
	n.noteWritten()
	err = errors.Join(err, n.bus.Close())
	n.background.Wait() // the bus begins no more
	return err
}
