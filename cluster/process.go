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

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/secret"
	"github.com/cachedserver/cached/internal/errtext"
)

// process is one run of a node. All components share it.
type process struct {
	options Options
	log     *slog.Logger
	me      *datadir.Identity
	bus     *bus.Bus // nil until openBus
	budget  *group.Budget
	started time.Time
	boot    string
	before  datadir.Progress
	lineage uint64 // not changed after the loops have started

	caughtUpOnce atomic.Bool // see Starting
	draining     atomic.Bool

	ctx          context.Context
	stop         context.CancelFunc
	loops        sync.WaitGroup
	background   sync.WaitGroup // answers that a goroutine of their own works out
	reconcileNow chan struct{}  // the reconcile loop has something to do
	reportDue    chan struct{}  // a report should not wait
}

// newProcess validates the options and loads the node's identity, as a new incarnation.
func newProcess(o Options) (*process, error) {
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
	p := &process{
		options: o, log: o.Logger.With("node", me.Node), me: me, lineage: me.Incarnation,
		budget: group.NewBudget(o.LogBytes), started: time.Now(), boot: cmp.Or(o.BootID, bootID()),
		reconcileNow: make(chan struct{}, 1), reportDue: make(chan struct{}, 1),
	}
	if p.before, err = datadir.TakeProgress(o.Dir); err != nil {
		return nil, err
	}
	p.ctx, p.stop = context.WithCancel(context.Background())
	return p, nil
}

// openBus has the bus listen. The arguments are those of bus.Options.
func (p *process) openBus(secrets secret.Ring, passwords bus.Passwords, allowClear bool) error {
	b, err := p.options.OpenBus(bus.Options{
		Self: p.me.Node, Incarnation: p.me.Incarnation, ClusterName: p.options.Name, ClusterID: p.me.Cluster,
		Listen: net.JoinHostPort(p.options.Bind[0], strconv.Itoa(p.options.BusPort)),
		TLS:    p.options.TLS, Secrets: secrets, Passwords: passwords, AllowClear: allowClear, Log: p.log, SnapshotRate: p.options.FillRate,
	})
	if errors.Is(err, syscall.EADDRINUSE) {
		return errtext.Reword(err, "bus port %d on %s is in use by another process. Stop that process, or choose another port with --bus-port",
			p.options.BusPort, p.options.Bind[0])
	}
	if err != nil {
		return fmt.Errorf("cannot start the cluster bus: %w", err)
	}
	p.bus = b
	return nil
}

// stopLoops cancels Context, and waits for the goroutines of loop.
func (p *process) stopLoops() {
	p.stop()
	p.loops.Wait()
}

// closeBus closes the bus, and waits for the goroutines of Go.
func (p *process) closeBus() error {
	err := p.bus.Close()
	p.background.Wait() // the bus begins no more
	return err
}

// Options returns the options with their defaults. They must not be modified.
func (p *process) Options() *Options { return &p.options }

// Log returns the node's logger.
func (p *process) Log() *slog.Logger { return p.log }

// Identity returns the node's identity file. After the node has started, only the join loop may modify it.
func (p *process) Identity() *datadir.Identity { return p.me }

// Bus returns the bus, or nil before openBus.
func (p *process) Bus() *bus.Bus { return p.bus }

// Budget returns the memory limit that the logs of all groups share.
func (p *process) Budget() *group.Budget { return p.budget }

// Started returns when this run began.
func (p *process) Started() time.Time { return p.started }

// Boot returns an ID that changes with each start of the machine, or "" if the system has none.
func (p *process) Boot() string { return p.boot }

// Before returns how far the files had come at the end of the previous run.
func (p *process) Before() datadir.Progress { return p.before }

// Lineage returns the lineage of the partitions' data: this incarnation, or an older one that a disk kept.
func (p *process) Lineage() uint64 { return p.lineage }

// SetLineage changes Lineage. It must be called before the bus has handlers and before any loop starts.
func (p *process) SetLineage(lineage uint64) { p.lineage = lineage }

// finishStartup records that the replicas have caught up, which ends Starting.
func (p *process) finishStartup() { p.caughtUpOnce.Store(true) }

// Draining reports whether the node is shutting down gracefully.
func (p *process) Draining() bool { return p.draining.Load() }

// beginDrain makes Draining true for the rest of the run.
func (p *process) beginDrain() { p.draining.Store(true) }

// Context returns a context that ends when the node closes.
func (p *process) Context() context.Context { return p.ctx }

// Go runs f in a goroutine that closeBus waits for. Bus handlers use it for slow replies.
func (p *process) Go(f func()) { p.background.Go(f) }

// ReconcileRequests returns the channel that reconcileSoon signals. Only the reconcile loop may receive from it.
func (p *process) ReconcileRequests() <-chan struct{} { return p.reconcileNow }

// ReportRequests returns the channel that reportNow signals. Only the report loop may receive from it.
func (p *process) ReportRequests() <-chan struct{} { return p.reportDue }
