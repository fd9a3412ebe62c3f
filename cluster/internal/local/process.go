package local

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/secret"
	"github.com/cachedserver/cached/internal/diskspace"
	"github.com/cachedserver/cached/internal/errtext"
)

// Process is one run of a node. All components share it.
type Process struct {
	options Options
	log     *slog.Logger
	me      *datadir.Identity
	bus     *bus.Bus // nil until OpenBus
	budget  *group.Budget
	started time.Time
	boot    string
	volume  string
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

// New validates the options and loads the node's identity, as a new incarnation.
func New(o Options) (*Process, error) {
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
	p := &Process{
		options: o, log: o.Logger.With("node", me.Node), me: me, lineage: me.Incarnation,
		budget: group.NewBudget(o.LogBytes), started: time.Now(), boot: cmp.Or(o.BootID, bootID()),
		reconcileNow: make(chan struct{}, 1), reportDue: make(chan struct{}, 1),
	}
	if device, known := diskspace.Device(o.Dir); known && o.Durable && p.boot != "" {
		p.volume = fmt.Sprintf("%s/%x", p.boot, device)
	}
	if p.before, err = datadir.TakeProgress(o.Dir); err != nil {
		return nil, err
	}
	p.ctx, p.stop = context.WithCancel(context.Background())
	return p, nil
}

// OpenBus has the bus listen. The arguments are those of bus.Options.
func (p *Process) OpenBus(secrets secret.Ring, passwords bus.Passwords, allowClear bool) error {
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

// StopLoops cancels Context, and waits for the goroutines of Loop.
func (p *Process) StopLoops() {
	p.stop()
	p.loops.Wait()
}

// CloseBus closes the bus, and waits for the goroutines of Go.
func (p *Process) CloseBus() error {
	err := p.bus.Close()
	p.background.Wait() // the bus begins no more
	return err
}

// Options returns the options with their defaults. They must not be modified.
func (p *Process) Options() *Options { return &p.options }

// Log returns the node's logger.
func (p *Process) Log() *slog.Logger { return p.log }

// Identity returns the node's identity file. After the node has started, only the join loop may modify it.
func (p *Process) Identity() *datadir.Identity { return p.me }

// Bus returns the bus, or nil before OpenBus.
func (p *Process) Bus() *bus.Bus { return p.bus }

// Budget returns the memory limit that the logs of all groups share.
func (p *Process) Budget() *group.Budget { return p.budget }

// Started returns when this run began.
func (p *Process) Started() time.Time { return p.started }

// Boot returns an ID that changes with each start of the machine, or "" if the system has none.
func (p *Process) Boot() string { return p.boot }

// Volume identifies the file system of the WAL among all machines. It is "" without a WAL, or if it is unknown.
func (p *Process) Volume() string { return p.volume }

// Before returns how far the files had come at the end of the previous run.
func (p *Process) Before() datadir.Progress { return p.before }

// Lineage returns the lineage of the partitions' data: this incarnation, or an older one that a disk kept.
func (p *Process) Lineage() uint64 { return p.lineage }

// SetLineage changes Lineage. It must be called before the bus has handlers and before any loop starts.
func (p *Process) SetLineage(lineage uint64) { p.lineage = lineage }

// FinishStartup records that the replicas have caught up, which ends Starting.
func (p *Process) FinishStartup() { p.caughtUpOnce.Store(true) }

// Draining reports whether the node is shutting down gracefully.
func (p *Process) Draining() bool { return p.draining.Load() }

// BeginDrain makes Draining true for the rest of the run.
func (p *Process) BeginDrain() { p.draining.Store(true) }

// Context returns a context that ends when the node closes.
func (p *Process) Context() context.Context { return p.ctx }

// Go runs f in a goroutine that CloseBus waits for. Bus handlers use it for slow replies.
func (p *Process) Go(f func()) { p.background.Go(f) }

// ReconcileRequests returns the channel that ReconcileSoon signals. Only the reconcile loop may receive from it.
func (p *Process) ReconcileRequests() <-chan struct{} { return p.reconcileNow }

// ReportRequests returns the channel that ReportNow signals. Only the report loop may receive from it.
func (p *Process) ReportRequests() <-chan struct{} { return p.reportDue }

// bootID is another one after each start of the machine; "" where it is not told.
func bootID() string {
	b, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(b))
}

// UsableMemory returns the bytes of data that this node can hold, or 0 if that is unknown.
func (p *Process) UsableMemory() int64 {
	if p.options.UsableMemory == nil {
		return 0
	}
	return p.options.UsableMemory()
}

// Starting reports whether this node's replicas have yet to catch up for the first time.
func (p *Process) Starting() bool { return !p.caughtUpOnce.Load() }

// Now is the clock of leases: read it once, after the reads of a batch.
func (p *Process) Now() time.Duration { return p.bus.Now() }
