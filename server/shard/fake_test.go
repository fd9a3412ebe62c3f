package shard_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard"
	"github.com/cachedserver/cached/server/shard/replica"
	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/value"
)

const parts = 16

// fake is a cluster in memory: what a partition's leader proposes is applied by all
// nodes, one entry after the other, after a delay.
type fake struct {
	subscriber func(message string) // see publishing

	serving struct {
		mu       sync.Mutex
		ended    bool
		handlers sync.WaitGroup
	}

	t          testing.TB
	parts      int // at most parts
	delay      time.Duration
	nodes      []*node
	logs       [parts]chan proposed
	mu         sync.Mutex
	leads      [parts]int    // guarded by mu
	term       uint64        // guarded by mu
	terms      [parts]uint64 // guarded by mu; of the partitions' leaderships
	epochs     [parts]uint64 // guarded by mu; further ones
	topo       atomic.Pointer[cluster.Topology]
	quit       context.CancelFunc
	feature    atomic.Uint32 // if not 0, the feature level of the cluster
	recovering atomic.Bool
	lag        atomic.Int64                                                                     // forwarded batches take this long to arrive
	ahead      atomic.Bool                                                                      // transactions tell their calls before
	busy       atomic.Int64                                                                     // how long a transaction may take before others are refused
	answers    atomic.Int64                                                                     // how long an answer is awaited; 0: for ever
	version    atomic.Uint32                                                                    // of the last entry
	runs       func(on *node, what []byte, home int, epoch, origin, seq uint64) ([]byte, error) // what another node sent to be run
	done       sync.WaitGroup

	// steps is told of each message of a transaction over several partitions before it is sent, and of each entry before
	// it is committed and behind. False: the message is lost. nil: nobody is.
	steps atomic.Pointer[func(step string) bool]

	expiryEvents sync.Map // key to *atomic.Int32; see countExpiry

	wall atomic.Int64 // how far the wall clocks are ahead of the true time

	commits    atomic.Pointer[chan struct{}] // if set, entries wait until it is closed
	disksFull  atomic.Bool
	unwritable [parts]atomic.Bool // disksFull for one partition
	leased     [parts]atomic.Bool // the leader reports that it has granted read leases

	applying [parts]sync.Mutex // held while an entry is applied everywhere
}

type proposed struct {
	from  *node
	term  uint64 // of its leadership: a later leader has overwritten what was not committed
	entry []byte
	done  func(error)
}

type node struct {
	fake     *fake
	id       cluster.NodeID
	log      *shard.Log
	ks       *store.Keyspace
	engine   *engine.Engine
	clock    *clock.Clock
	handlers map[uint8]func(cluster.NodeID, []byte, func([]byte))
	watch    func(*cluster.Topology)
	deaf     atomic.Bool // calls to it are lost after they were served
	hung     atomic.Bool // calls to it are neither served nor answered
	mute     atomic.Bool // calls to it are served and not answered
	broken   atomic.Int64
	full     atomic.Bool                    // its logs take nothing
	refused  atomic.Int64                   // entries, for that
	shown    atomic.Pointer[[]replica.Rule] // as unknown
	applied  [parts]atomic.Uint64

	stale   atomic.Pointer[cluster.Topology] // if set, every fifth lookup returns it
	lookups atomic.Int64

	disconnected func(cluster.NodeID)

	replyDelay atomic.Int64 // how long its replies take to arrive
	published  atomic.Int32 // see countExpiry
	cutOff     atomic.Bool  // it has no lease, and its barriers never end
}

var table = func() *command.Table {
	t, err := command.NewTable(command.Data())
	if err != nil {
		panic(err)
	}
	return t
}()

var settings = &command.Settings{MaxString: 512 << 20, SparseHLL: 3000,
	Hash: &value.Limits{Entries: 16, Bytes: 64}, Set: &value.Limits{Entries: 16, Bytes: 64, Ints: 16},
	ZSet: &value.Limits{Entries: 16, Bytes: 64}, List: &value.Limits{Entries: 1 << 30, Bytes: 1 << 30, Node: 8 << 10},
	Stream: &value.StreamLimits{Entries: 10, Bytes: 4096}}

func newFake(t testing.TB, n int, delay time.Duration) *fake {
	t.Helper()
	return newComparing(t, n, delay, 0)
}

// newComparing is newFake whose replicas are compared so often.
func newComparing(t testing.TB, n int, delay, compare time.Duration) *fake {
	t.Helper()
	return newFakeOf(t, n, parts, delay, compare)
}

// newFakeOf is newComparing with another number of partitions, at most parts.
func newFakeOf(t testing.TB, n, parts int, delay, compare time.Duration) *fake {
	t.Helper()
	ctx, quit := context.WithCancel(context.Background())
	f := &fake{t: t, parts: parts, delay: delay, quit: quit, term: 1}
	for i := range n {
		nd := &node{fake: f, id: cluster.NodeID(fmt.Sprint("n", i)), handlers: map[uint8]func(cluster.NodeID, []byte, func([]byte)){}}
		ks, err := store.Open(store.Options{Partitions: parts, Seed: 7, Removed: nd.countExpiry})
		if err != nil {
			t.Fatal(err)
		}
		nd.ks = ks
		t.Cleanup(func() {
			if s := ks.Reservations().Stats(); s.Reservations != 0 {
				t.Errorf("%s still has reservations: %+v", nd.id, s)
			}
		})
		nd.clock = clock.New(func() time.Time { return time.Now().Add(time.Duration(f.wall.Load())) })
		nd.engine = engine.New(ks, func(b engine.HandlerPanic) { panic(b) })
		var seed atomic.Uint64
		seed.Store(uint64(i + 1))
		nd.log = shard.New(shard.Options{Engine: nd.engine, Table: tableOfNodes, Steps: stepsOf(t, parts), Settings: func() *command.Settings { return settings },
			Entropy: func() uint64 { return seed.Add(1) * 0x9e3779b97f4a7c15 }, Timeout: 3 * time.Second, CompareEvery: compare, Contention: 2,
			Busy:    func() time.Duration { return time.Duration(f.busy.Load()) },
			Unknown: func(r []replica.Rule) { nd.shown.Store(&r) },
			Run: func(what []byte, home int, epoch, origin, seq uint64) ([]byte, error) {
				if f.runs == nil {
					return nil, cluster.ErrUnknown
				}
				return f.runs(nd, what, home, epoch, origin, seq)
			},
			Logger: slog.New(slog.DiscardHandler), Clock: nd.clock, Unwritable: func(p int) bool { return f.disksFull.Load() || f.unwritable[p].Load() },
			DiskFailed: func(cluster.NodeID) bool { return f.disksFull.Load() }})
		nd.log.Join(nd)
		f.nodes = append(f.nodes, nd)
	}
	for p := range parts {
		f.leads[p], f.terms[p] = p%n, 1
	}
	f.publish()
	for p := range parts {
		f.logs[p] = make(chan proposed, 1024)
		f.done.Go(func() { f.run(ctx, p) })
	}
	for _, nd := range f.nodes {
		nd.log.Start()
	}
	for p := range parts {
		f.nodes[f.leads[p]].log.Lead(p, 1, true)
	}
	t.Cleanup(func() {
		quit()
		f.done.Wait()
		stop := make(chan struct{})
		for p := range parts { // what nobody applies any more ends, too
			f.done.Go(func() { f.failProposals(p, stop) })
			f.leader(p).log.Lead(p, 0, false)
		}
		for _, nd := range f.nodes {
			nd.log.Close()
			nd.log.Wait()
		}
		f.endServing()
		close(stop)
		f.done.Wait() // a failed proposal can still use its keyspace
		for _, nd := range f.nodes {
			nd.ks.Close()
		}
	})
	return f
}

// failProposals fails the proposals of a partition until stop is closed and none remain.
func (f *fake) failProposals(p int, stop <-chan struct{}) {
	for stopped := false; !stopped || len(f.logs[p]) > 0; {
		select {
		case e := <-f.logs[p]:
			e.done(cluster.ErrUnknown)
		case <-stop:
			stopped = true
		}
	}
}

func (f *fake) publish() {
	topo := &cluster.Topology{ClusterID: "c", HashSeed: 7}
	for p := range f.parts {
		part := cluster.Partition{Leader: f.nodes[f.leads[p]].id, Term: f.term, Epoch: 1 + f.epochs[p]}
		for _, n := range f.nodes {
			part.Replicas = append(part.Replicas, cluster.Replica{Node: n.id, Role: meta.Voter})
		}
		topo.Partitions = append(topo.Partitions, part)
	}
	for _, n := range f.nodes {
		topo.Nodes = append(topo.Nodes, cluster.NodeInfo{ID: n.id})
	}
	f.topo.Store(topo)
	for _, n := range f.nodes {
		if n.watch != nil {
			n.watch(topo)
		}
	}
}

// orphan has a partition led by nobody; its next leader comes by move.
func (f *fake) orphan(p int) {
	f.mu.Lock()
	was := f.nodes[f.leads[p]]
	topo := *f.topo.Load()
	topo.Partitions = slices.Clone(topo.Partitions)
	topo.Partitions[p].Leader = ""
	f.topo.Store(&topo)
	f.mu.Unlock()
	was.log.Lead(p, 0, false)
}

func (f *fake) leader(p int) *node {
	n, _ := f.leadership(p)
	return n
}

func (f *fake) leadership(p int) (*node, uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.nodes[f.leads[p]], f.terms[p]
}

// move gives a partition another leader.
func (f *fake) move(p, to int) {
	term, depose := f.succeed(p, to)
	depose()
	f.nodes[to].log.Lead(p, term, true)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.publish() // the others hear of a leader that knows that it is one
}

// overtake is move before the old leader, and others, have heard of it. They do by told.
func (f *fake) overtake(p, to int) (told func()) {
	term, depose := f.succeed(p, to)
	f.nodes[to].log.Lead(p, term, true)
	return func() {
		depose()
		f.mu.Lock()
		defer f.mu.Unlock()
		f.publish()
	}
}

// succeed has entries of another leader count only. It, and the old one by depose, are to be told.
func (f *fake) succeed(p, to int) (term uint64, depose func()) {
	f.applying[p].Lock() // who leads next has all that was committed
	defer f.applying[p].Unlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	was := f.nodes[f.leads[p]]
	f.leads[p] = to
	f.term++
	term = f.term
	f.terms[p] = term
	return term, func() { was.log.Lead(p, term, false) }
}

// settle waits until what was answered is applied by all nodes, not by the leader alone.
func (f *fake) settle() {
	for p := range f.applying {
		f.applying[p].Lock()
		f.applying[p].Unlock() //nolint:staticcheck // there is nothing to do meanwhile
	}
}

func (f *fake) run(ctx context.Context, p int) {
	index := uint64(0)
	for {
		select {
		case <-ctx.Done():
			return
		case e := <-f.logs[p]:
			if f.delay > 0 {
				time.Sleep(f.delay)
			}
			if room := f.commits.Load(); room != nil {
				<-*room
			}
			name := shard.TxEntry(e.entry)
			f.step("before " + name)
			f.applying[p].Lock()
			if leader, term := f.leadership(p); leader != e.from || term != e.term {
				f.applying[p].Unlock()
				e.done(cluster.ErrNotLeader)
				continue
			}
			index++
			for _, n := range f.nodes {
				n.log.Apply(p, index, e.term, append([]byte(nil), e.entry...))
				n.applied[p].Store(index)
			}
			f.applying[p].Unlock()
			f.step(name)
			e.done(nil)
		}
	}
}

// step tells of a step of a transaction.
func (f *fake) step(name string) bool {
	tell := f.steps.Load()
	return name == "" || strings.HasSuffix(name, " ") || tell == nil || (*tell)(name)
}

func (n *node) ID() cluster.NodeID { return n.id }
func (n *node) Propose(p int, entry []byte, done func(error)) {
	leader, term := n.fake.leadership(p)
	if leader != n {
		done(cluster.ErrNotLeader)
		return
	}
	if n.full.Load() {
		n.refused.Add(1)
		done(cluster.ErrBusy)
		return
	}
	n.fake.version.Store(uint32(entry[0]))
	n.fake.logs[p] <- proposed{n, term, append([]byte(nil), entry...), done}
}
func (n *node) Responds(id cluster.NodeID) bool {
	for _, other := range n.fake.nodes {
		if other.id == id {
			return !other.hung.Load() && !other.mute.Load()
		}
	}
	return false
}
func (n *node) Readable(p int) bool   { return n.fake.leader(p) == n }
func (n *node) LeaseHolds(p int) bool { return n.fake.leader(p) == n && !n.cutOff.Load() }
func (n *node) Term(p int) uint64     { return 1 }
func (n *node) Barrier(p int, done func(error)) {
	if n.cutOff.Load() {
		return
	}
	go func() {
		if n.fake.leader(p) != n {
			done(cluster.ErrNotLeader)
			return
		}
		done(nil)
	}()
}
func (n *node) Broken(p int, why error) { n.broken.Add(1) }
func (n *node) Topology() *cluster.Topology {
	if stale := n.stale.Load(); stale != nil && n.lookups.Add(1)%5 == 0 {
		return stale
	}
	return n.fake.topo.Load()
}
func (n *node) OnTopology(f func(*cluster.Topology)) {
	n.watch = f
	f(n.Topology())
}
func (n *node) Cast(to cluster.NodeID, k uint8, b []byte) {
	n.CallAsync(to, k, b, func([]byte, error) {})
}
func (n *node) OnDisconnect(f func(cluster.NodeID)) { n.disconnected = f }
func (n *node) Await(uint8)                         {}
func (n *node) Handle(kind uint8, f func(cluster.NodeID, []byte, func([]byte))) {
	n.handlers[kind] = f
}
func (n *node) CallAsync(to cluster.NodeID, kind uint8, body []byte, done func([]byte, error)) {
	if !n.fake.step(shard.TxMessage(kind, body)) {
		done(nil, cluster.ErrUnknown)
		return
	}
	for _, other := range n.fake.nodes {
		if other.id == to && other.hung.Load() {
			return
		}
		if other.id == to {
			done := n.fake.inTime(done)
			n.fake.serve(n.fake.lagged(kind, other.handlers[kind]), n.id, append([]byte(nil), body...), func(answer []byte) {
				if other.mute.Load() {
					return
				}
				if other.deaf.Load() {
					done(nil, cluster.ErrUnknown)
					return
				}
				if delay := time.Duration(other.replyDelay.Load()); delay > 0 {
					answer := append([]byte(nil), answer...)
					time.AfterFunc(delay, func() { done(answer, nil) })
					return
				}
				done(answer, nil)
			})
			return
		}
	}
	done(nil, cluster.ErrUnsent)
}

// serve runs a handler on a goroutine of its own, which ends before the keyspaces are closed.
func (f *fake) serve(handler func(cluster.NodeID, []byte, func([]byte)), from cluster.NodeID, body []byte, reply func([]byte)) {
	f.serving.mu.Lock()
	defer f.serving.mu.Unlock()
	if !f.serving.ended {
		f.serving.handlers.Go(func() { handler(from, body, reply) })
	}
}

// endServing waits for the handlers. Later messages are lost.
func (f *fake) endServing() {
	f.serving.mu.Lock()
	f.serving.ended = true
	f.serving.mu.Unlock()
	f.serving.handlers.Wait()
}

// inTime is done of a call whose outcome is unknown when no answer comes in time.
func (f *fake) inTime(done func([]byte, error)) func([]byte, error) {
	limit := time.Duration(f.answers.Load())
	if limit == 0 {
		return done
	}
	var once sync.Once
	late := time.AfterFunc(limit, func() { once.Do(func() { done(nil, cluster.ErrUnknown) }) })
	return func(answer []byte, err error) {
		late.Stop()
		once.Do(func() { done(answer, err) })
	}
}

// client is a session of a node that waits for each call.
type client struct {
	n    *node
	call engine.Call
	out  protocol.Writer
	seed uint64
}

func (f *fake) client(i int) *client {
	c := &client{n: f.nodes[i], seed: uint64(i) * 1000}
	c.call.DB, c.call.Out = f.nodes[i].ks.View(), &c.out
	return c
}

// do runs a command, and waits until all nodes have applied what was answered.
func (c *client) do(words ...string) string {
	defer c.n.fake.settle()
	return c.look(words...)
}

// look is do that does not wait for other nodes.
func (c *client) look(words ...string) string {
	if len(words) == 1 {
		words = strings.Fields(words[0])
	}
	args := make([][]byte, len(words))
	for i, w := range words {
		args[i] = []byte(w)
	}
	cmd, err := table.Resolve(args)
	if err != nil {
		return err.Error()
	}
	c.seed++
	c.call.Cmd, c.call.Args, c.call.Now, c.call.Rand = cmd, args, c.n.clock.Millis(), command.NewRand(c.seed)
	c.call.Settings = settings
	if cmd.Is(command.Write) {
		c.n.log.Propose(&c.call)
	} else {
		c.n.log.Read(&c.call)
	}
	got := string(c.out.Drain())
	c.out.Reset(nil)
	return strings.TrimSpace(strings.ReplaceAll(got, "\r\n", " "))
}
