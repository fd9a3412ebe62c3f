package chaos

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/wal/simdisk"
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/multikey"
	"github.com/cachedserver/cached/server/shard"
	"github.com/cachedserver/cached/server/shard/replica"
	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/value"
)

// The simulation: whole nodes of a cluster, from the network's frames up to the
// keyspace, in one process and in virtual time. The network loses, delays, doubles and
// reorders what it carries; nodes crash, come back empty or with their disks, join and leave. Only
// sessions and scripts are missing: transact_test.go has what stands for them. A seed decides
// everything, to the order in which goroutines run, if tests/internal/seeded builds the test (as
// seeds_test.go does); else that is the scheduler's.

// world is a simulated cluster.
type world struct {
	t     *testing.T
	net   *sim.Sim
	dir   string
	rnd   *rand.Rand
	seed  uint64
	table *command.Table
	ended chan struct{} // nil unless links are lossy

	deadAfter time.Duration // 0: a minute
	timeout   time.Duration // cluster-write-timeout; 0: writeTimeout
	replicas  int           // 0: three
	resets    bool          // partition-loss-policy reset
	maxMemory int64         // of each node; 0: roomyMaxMemory
	policy    string        // maxmemory-policy

	rules    []replica.Rule  // prefix rules, which a server reads from the cluster metadata
	pressure *memoryPressure // nil unless the seed runs in full-memory mode

	readMostly *readMostly // nil unless the seed runs in read-mostly mode

	configure func(i int, n *simulated, o *cluster.Options) // adjusts a node before it starts; may be nil

	pipelining bool // set during a storm; see maybePipeline

	auto  bool   // partitions auto
	trial *trial // nil unless faults are injected at chosen points of a split or a move

	leaderMode leaderMode
	shifting   atomic.Bool // see shiftingTraffic

	auditor     *auditor   // checks status while faults are injected
	machines    []*machine // guarded by mu
	everySecond bool       // appendfsync everysec instead of always

	durable    bool                  // nodes keep their logs on disk
	disks      map[int]*simdisk.Disk // of these; guarded by mu
	logBytes   int64                 // bound of the logs in memory; small ones have replicas filled all the time
	lossy      bool                  // messages get lost on links that stand
	notes      *notes
	books      *ledger
	parts      int                                      // partitions; 0: shares
	databases  int                                      // 0: 16
	contention int                                      // see shard.Options
	brief      bool                                     // faults are short, and nobody waits until the cluster is whole again
	tamper     func(calls [][][]byte) (more [][][]byte) // what a transaction does beside; nil: nothing

	mu    sync.Mutex
	nodes []*simulated // nil while it does not run
}

// simulated is one life of one node.
type simulated struct {
	clock *clock.Clock
	node  *cluster.Node
	log   *shard.Log
	ks    *store.Keyspace
	world *world
	parts *multikey.Pool
	calls sync.WaitGroup // those that use the keyspace; time goes on while they are waited for

	sessions *sessions

	mu   sync.Mutex
	dead bool // guarded by mu
}

const writeTimeout = 2 * time.Second

var plainSettings = &command.Settings{MaxString: 512 << 20, SparseHLL: 3000,
	Hash: &value.Limits{Entries: 16, Bytes: 64}, Set: &value.Limits{Entries: 16, Bytes: 64, Ints: 16},
	ZSet: &value.Limits{Entries: 16, Bytes: 64}, List: &value.Limits{Entries: 1 << 30, Bytes: 1 << 30, Node: 8 << 10},
	Stream: &value.StreamLimits{Entries: 10, Bytes: 4096}}

func name(i int) cluster.NodeID { return cluster.NodeID(fmt.Sprint("n", i)) }

// open starts node i, which remembers who it is, and nothing else.
func (w *world) open(i int) { sim.RunIn(w.machine(i), func() { w.boot(i) }) }

func (w *world) boot(i int) {
	entropy := rand.New(rand.NewPCG(w.seed, w.rnd.Uint64()))
	var mu sync.Mutex
	draw := func() uint64 {
		mu.Lock()
		defer mu.Unlock()
		return entropy.Uint64()
	}
	parts := cmp.Or(w.parts, shares)
	ks, err := store.Open(store.Options{Partitions: parts, Databases: w.databases, Seed: draw(),
		MaxMemory: cmp.Or(w.maxMemory, roomyMaxMemory), Policy: cmp.Or(w.policy, "allkeys-lru")})
	if err != nil {
		w.t.Fatal(err)
	}
	ks.SetFloor(func(maxMemory int64) int64 { return maxMemory / 4 * 3 }) // the real formula leaves such small nodes almost none
	n := &simulated{ks: ks, world: w, clock: clock.New(w.machine(i).wallClock)}
	n.parts = multikey.NewPool(multikey.Options{Table: w.table, Keyspace: ks, Limit: 1 << 30})
	quiet := slog.New(slog.DiscardHandler)
	if os.Getenv("CHAOS_LOG") != "" {
		quiet = slog.New(slog.NewTextHandler(os.Stderr, nil)).With("on", name(i))
	}
	n.log = shard.New(shard.Options{Engine: engine.New(ks, func(b engine.HandlerPanic) { panic(b) }), Table: w.table,
		Settings: func() *command.Settings { return plainSettings }, Entropy: draw, Timeout: cmp.Or(w.timeout, writeTimeout), Logger: quiet, Run: n.runFor, Steps: n.runInParts, StepCommand: multikey.Command, Contention: w.contention, Clock: n.clock,
		Unwritable: func(p int) bool { return n.node.Unwritable(p) }})
	o := cluster.Options{Machine: n.log, Logger: quiet, Dir: w.folder(i), NodeID: name(i), OpenBus: w.net.Open, Clock: n.clock, TimeAhead: n.log.TimeAhead,
		Replicas: w.replicas, ResetOnLoss: w.resets,
		Partitions: parts, DeadAfter: cmp.Or(w.deadAfter, time.Minute), DrainTimeout: 10 * time.Second, Durable: w.durable, LogBytes: w.logBytes}
	n.sessions = &sessions{node: n, index: i, pausing: make(chan struct{})}
	o.StartUnsplit, o.Splitter, o.SplitDelay = w.auto, n.sessions, -1
	w.configureTraffic(&o, i, n.log)
	w.configureMachine(&o, i)
	if w.configure != nil {
		w.configure(i, n, &o)
	}
	for j := range w.nodes {
		if j != i {
			o.Join = append(o.Join, w.net.Addr(string(name(j))))
		}
	}
	if i == 0 && w.nodes[0] == nil && w.notes.faults == nil {
		o.Join = nil // it begins the cluster
	}
	if n.node, err = cluster.New(o); err != nil {
		w.t.Fatal(err)
	}
	if w.rules != nil {
		n.log.SetRules(w.rules)
	}
	n.log.Join(n.node)
	if err := n.node.Start(); err != nil {
		w.t.Fatal(err)
	}
	n.log.Start()
	w.mu.Lock()
	w.nodes[i] = n
	w.mu.Unlock()
}

// crash ends node i with no word to anybody.
func (w *world) crash(i int) {
	w.net.Crash(string(name(i)))
	w.losePower(i)
	w.close(i)
}

func (w *world) close(i int) {
	w.mu.Lock()
	n := w.nodes[i]
	w.nodes[i] = nil
	w.mu.Unlock()
	if n == nil {
		return
	}
	n.mu.Lock()
	n.dead = true
	n.mu.Unlock()
	n.log.Close()
	n.node.Close()
	n.log.Wait()
	n.calls.Wait()
	n.parts.Close()
	n.ks.Close()
}

// enter begins to use the keyspace; false: the node is dead.
func (n *simulated) enter() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.dead {
		n.calls.Add(1)
	}
	return !n.dead
}

func (n *simulated) isDead() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.dead
}

func (w *world) running() (all []int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i, n := range w.nodes {
		if n != nil {
			all = append(all, i)
		}
	}
	return all
}

func (w *world) node(i int) *simulated {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.nodes[i]
}

// ready waits until all nodes that run say so and know all leaders.
func (w *world) ready(limit time.Duration) {
	w.t.Helper()
	why := ""
	for end := w.notes.now() + limit; w.notes.now() < end; time.Sleep(100 * time.Millisecond) {
		if why = w.unready(); why == "" {
			return
		}
	}
	w.t.Errorf("the cluster is not ready within %s: %s", limit, why)
}

func (w *world) unready() string {
	all := w.running()
	for _, i := range all {
		n := w.node(i).node
		if ok, why := n.Ready(); !ok {
			return fmt.Sprint(name(i), ": ", why)
		}
		top := n.Topology()
		if len(top.Partitions) == 0 || len(top.Nodes) < len(all) {
			return fmt.Sprintf("%s knows %d nodes", name(i), len(top.Nodes))
		}
		for p, part := range top.Partitions {
			resyncing := slices.ContainsFunc(n.Meta().Partitions[p].Replicas, func(r meta.Replica) bool { return r.Role < meta.Voter || n.Meta().Dead(&r) })
			if part.Leader == "" || len(part.Replicas) < min(cmp.Or(w.replicas, 3), len(all)) || n.Meta().Partitions[p].Fenced != 0 || resyncing {
				return fmt.Sprintf("%s: partition %d: %+v", name(i), p, part)
			}
		}
	}
	return ""
}

// do has node i run a command.
func (w *world) do(i int, seed uint64, words ...string) (r protocol.Reply, o outcome) {
	r, o = w.at(i, func(n *simulated, out *protocol.Writer) { n.call(out, 0, seed, words) })
	if o == wrong {
		w.notes.strange("%s: %q: %s", name(i), words, r.Str)
	}
	return r, o
}

// at runs a client's command on node i.
func (w *world) at(i int, command func(*simulated, *protocol.Writer)) (protocol.Reply, outcome) {
	return w.ask(i, func(n *simulated, out *protocol.Writer) { n.sessions.run(out, command) })
}

// ask is like at for a request that a split does not pause.
func (w *world) ask(i int, ask func(*simulated, *protocol.Writer)) (r protocol.Reply, o outcome) {
	n := w.node(i)
	if n == nil || !n.enter() {
		return r, nothing
	}
	defer n.calls.Done()
	var out protocol.Writer
	began := time.Now()
	sim.RunIn(w.machine(i), func() { ask(n, &out) })
	if n.isDead() { // a dead process says nothing
		return r, unknown
	}
	r, err := protocol.NewDecoder(newReader(out.Drain())).Read()
	if w.timedOutForMemory(r, time.Since(began)) {
		return r, nothing
	}
	return r, judge(r, err)
}

// call runs a command in a database.
func (n *simulated) call(out *protocol.Writer, db int, seed uint64, words []string) {
	c := n.prepare(out, db, seed, toArgs(words))
	if c.Cmd.Is(command.Write) {
		n.log.Propose(c)
	} else {
		n.log.Read(c)
	}
}

func (n *simulated) prepare(out *protocol.Writer, db int, seed uint64, args [][]byte) *engine.Call {
	cmd, err := n.world.table.Resolve(args)
	if err != nil {
		panic(err)
	}
	view := n.ks.View()
	view.Select(db)
	return &engine.Call{Call: command.Call{Cmd: cmd, Args: args, DB: view, Now: n.clock.Millis(), Rand: command.NewRand(seed), Settings: plainSettings, Out: out}}
}

func toArgs(words []string) [][]byte {
	args := make([][]byte, len(words))
	for i, word := range words {
		args[i] = []byte(word)
	}
	return args
}

// visitor is a client that asks any node.
func (w *world) visitor(id int, stop chan struct{}) {
	rnd := rand.New(rand.NewPCG(w.seed, uint64(id)+100))
	for seq := 0; ; seq++ {
		select {
		case <-stop:
			return
		case <-time.After(time.Duration(rnd.IntN(30_000)) * time.Microsecond):
		}
		w.mu.Lock()
		i := rnd.IntN(len(w.nodes))
		w.mu.Unlock()
		if rnd.IntN(2) == 0 {
			w.collect(id, i, seq, rnd)
		} else {
			w.register(id, i, seq, rnd)
		}
	}
}

// register does one thing with a register.
func (w *world) register(id, i, seq int, rnd *rand.Rand) {
	c := call{Client: id, Node: i, Key: fmt.Sprintf("reg:%d:%d", w.notes.now()/(2*time.Second), rnd.IntN(5)), Begun: w.notes.now()}
	v := fmt.Sprint(id*1_000_000 + seq*100)
	var words []string
	switch rnd.IntN(8) {
	case 0, 1, 2:
		c.Kind, words = "get", []string{"GET", c.Key}
	case 3:
		c.Kind, c.Arg, words = "set", v, []string{"SET", c.Key, v}
	case 4:
		c.Kind, c.Arg, words = "getset", v, []string{"GETSET", c.Key, v}
	case 5:
		c.Kind, words = "del", []string{"DEL", c.Key}
	default:
		c.Kind, words = "incr", []string{"INCR", c.Key}
	}
	r, o := w.do(i, rnd.Uint64(), words...)
	c.Out = text(r)
	w.notes.call(c, o)
}

// collect puts elements into collections, and takes some out: SPOP is run ahead.
func (w *world) collect(id, i, seq int, rnd *rand.Rand) {
	element := fmt.Sprint(id, ".", seq)
	switch rnd.IntN(3) {
	case 0:
		key := fmt.Sprint("bag:", rnd.IntN(4))
		r, o := w.do(i, rnd.Uint64(), "SPOP", key)
		switch {
		case o == done && len(r.Str) > 0:
			w.books.pop(key, string(r.Str))
		case o == unknown:
			w.books.miss(key)
		}
	case 1:
		key := fmt.Sprint("bag:", rnd.IntN(4))
		r, o := w.do(i, rnd.Uint64(), "SADD", key, element)
		w.books.note(key, element, o, r)
	default:
		key := fmt.Sprint("list:", rnd.IntN(6))
		r, o := w.do(i, rnd.Uint64(), "RPUSH", key, element)
		w.books.note(key, element, o, r)
	}
}

// trouble injects one fault and ends it. With the seeded runtime, a third are machine faults.
func (w *world) trouble() {
	longest := 4000
	if w.brief {
		longest = 1500 // a leader is replaced after 750 ms
	}
	last := time.Duration(50+w.rnd.IntN(longest)) * time.Millisecond
	if sim.Seeded && w.rnd.IntN(3) == 0 {
		w.failMachine(last)
	} else {
		w.failNodeOrLink(last)
	}
	if w.replicas == 2 {
		time.Sleep(takeoverLimit) // the fault can still lead to a fence
	}
	if !w.brief {
		w.ready(60 * time.Second)
	}
}

func (w *world) failNodeOrLink(last time.Duration) {
	w.auditor.beginOtherFault()
	all := w.running()
	w.rnd.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	if w.parts == 1 && w.rnd.IntN(2) == 0 {
		w.leaderFirst(all)
	}
	a, b := string(name(all[0])), string(name(all[1]))
	kinds := []string{"hang", "isolate", "mute", "deafen", "crash", "crash and pause", "leave", "wipe"}
	if w.durable {
		kinds = append(kinds, "power failure", "disk error", "full disk")
	}
	if len(all) < 6 {
		kinds = append(kinds, "join")
	}
	if w.replicas == 2 { // two replicas tolerate one failure at a time
		kinds[slices.Index(kinds, "crash and pause")] = "link"
	}
	kind := kinds[w.rnd.IntN(len(kinds))]
	w.notes.fault("%s: %s %s for %s", kind, a, b, last)
	switch kind {
	case "hang":
		w.lose(all[0], last, func() { w.net.Pause(a) })
	case "isolate":
		w.lose(all[0], last, func() { w.net.Partition([]string{a}, others(all[1:])) })
	case "link":
		w.net.Partition([]string{a}, []string{b})
	case "mute":
		for _, x := range others(all[1:]) {
			w.net.Cut(a, x)
		}
	case "deafen":
		for _, x := range others(all[1:]) {
			w.net.Cut(x, a)
		}
	case "crash":
		w.lose(all[0], last/2, func() { w.crash(all[0]) })
		w.open(all[0])
	case "crash and pause":
		w.net.Pause(b)
		w.crash(all[0])
		time.Sleep(last / 4)
		w.open(all[0])
	case "leave":
		w.leave(all[0])
	case "wipe":
		w.crash(all[0])
		if err := os.RemoveAll(w.folder(all[0])); err != nil {
			w.t.Error(err)
		}
		w.wipeDisk(all[0])
		w.open(all[0])
	case "disk error":
		w.disk(all[0]).FailAt(1+w.rnd.IntN(100), simdisk.Error)
	case "full disk":
		w.disk(all[0]).FailAt(1+w.rnd.IntN(100), simdisk.Full)
		time.Sleep(last)
		w.disk(all[0]).MakeRoom()
	case "power failure":
		for _, i := range all {
			w.crash(i)
		}
		for _, i := range all {
			w.open(i)
		}
	case "join":
		w.open(w.place())
	}
	time.Sleep(last)
	if kind == "disk error" {
		w.disk(all[0]).FailAt(0, simdisk.Error) // cancels a pending error, which would coincide with the next fault
	}
	w.net.HealAll()
}

// leaderFirst has the leader of the only partition be first.
func (w *world) leaderFirst(nodes []int) {
	leader := w.node(nodes[0]).node.Topology().Partitions[0].Leader
	if i := slices.IndexFunc(nodes, func(i int) bool { return name(i) == leader }); i > 0 {
		nodes[0], nodes[i] = nodes[i], nodes[0]
	}
}

// place makes room for another node.
func (w *world) place() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.nodes = append(w.nodes, nil)
	return len(w.nodes) - 1
}

func (w *world) folder(i int) string { return fmt.Sprint(w.dir, "/", i) }

// halve cuts five nodes in two. A partition goes on where its majority is; on the other side
// it answers neither reads nor writes, and a write to one of each kind is told to be half done.
func (w *world) halve() {
	parts := w.node(0).node.Topology().Partitions
	sides := [][]int{{0, 1, 2}, {3, 4}}
	w.net.Partition(others(sides[0]), others(sides[1]))
	time.Sleep(5 * time.Second) // there are new leaders, and old ones know that they are none
	var calls sync.WaitGroup
	call := func(i int, want string, words ...string) {
		calls.Go(func() {
			got := ""
			for range 20 { // what was sent into the cut is in doubt, until its sender has found out
				r, _ := w.do(i, 1, words...)
				if got = string(r.Str); !strings.HasPrefix(got, "UNKNOWNOUTCOME The write may") {
					break
				}
			}
			if !strings.HasPrefix(got, want) {
				p := layout.New(len(parts)).Of([]byte(words[1]))
				w.t.Errorf("cut in two: %s: %q: %q, want %s; partition %d was %+v, and is %+v", name(i), words, got, want,
					p, parts[p], w.node(i).node.Topology().Partitions[p])
			}
		})
	}
	for _, side := range sides {
		var served, down string
		for p, part := range parts {
			key, here, voters := keyIn(p), 0, 0
			for _, r := range part.Replicas {
				if r.Role == meta.Voter {
					voters++
				}
				if slices.ContainsFunc(side, func(i int) bool { return name(i) == r.Node }) {
					here++
				}
			}
			if voters != 3 || len(part.Replicas) != 3 {
				continue // it is being moved
			}
			if here > 1 {
				served = key
				call(side[p%len(side)], "OK", "SET", key, "v")
				continue
			}
			down = key
			call(side[p%len(side)], "CLUSTERDOWN", "SET", key, "v")
			call(side[p%len(side)], "CLUSTERDOWN", "GET", key)
		}
		if served != "" && down != "" {
			call(side[0], "UNKNOWNOUTCOME Some of the partitions", "MSET", served, "v", down, "v")
		}
	}
	calls.Wait()
}

// leave has a node hand over and come back.
func (w *world) leave(i int) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	w.node(i).node.Drain(ctx) //nolint:errcheck // it may be cut short
	cancel()
	w.close(i)
	w.open(i)
}

func others(nodes []int) (names []string) {
	for _, i := range nodes {
		names = append(names, string(name(i)))
	}
	return names
}

// newWorld is a cluster as a seed chooses it. No node runs yet.
func newWorld(t *testing.T, seed uint64, dir string) *world {
	return newWorldOf(t, seed, dir, 0.005, 10)
}

// newWorldOf is newWorld where every second seed loses so much of what its links carry, and the slowest links take so many ms.
// Nodes know that real ones lose nothing: an answer that may take long is waited for as long as its sender responds.
func newWorldOf(t *testing.T, seed uint64, dir string, loss float64, slowest int) *world {
	rnd := rand.New(rand.NewPCG(seed, 3))
	o := sim.Options{Seed: seed, MinDelay: 50 * time.Microsecond, MaxDelay: time.Duration(1+rnd.IntN(slowest)) * time.Millisecond}
	if seed%2 == 0 {
		o.Loss, o.Duplicate, o.Reorder, o.Hold = loss, 0.02, 0.05, 100*time.Millisecond
	}
	table, err := command.NewTable(command.Data())
	if err != nil {
		t.Fatal(err)
	}
	w := &world{t: t, net: sim.New(o), dir: dir, rnd: rnd, seed: seed, table: table, notes: newNotes(), books: newLedger(),
		lossy: o.Loss > 0, durable: rnd.IntN(4) == 0, logBytes: int64(rnd.IntN(2)) * (128 << 10)}
	w.nodes = make([]*simulated, 3+2*rnd.IntN(2))
	return w
}

// start opens all nodes and waits until they are one cluster.
func (w *world) start() {
	for i := range w.nodes {
		w.open(i)
	}
	w.notes.fault("begun")
	if w.lossy {
		w.ended = make(chan struct{})
		go w.resetConnections()
	}
	w.ready(60 * time.Second)
}

// resetConnections does so once a minute. A real connection that loses a message breaks, so a node waits
// for a transaction's answer as long as its connection stands: here that would be an hour of heartbeats.
func (w *world) resetConnections() {
	for {
		select {
		case <-time.After(time.Minute):
			w.net.ResetConnections()
		case <-w.ended:
			return
		}
	}
}

// storm has clients at work, each with a number from 1 on, during so many faults.
func (w *world) storm(rounds, clients int, work func(id int, stop chan struct{})) {
	w.pipelining = true
	w.audited(func() {
		w.underPressure(func() { w.withClients(clients, work, func() { w.injectFaults(rounds) }) })
	})
	w.pipelining = false
	if err := w.notes.checkPipelines(&visit{w: w, rnd: w.rnd, node: w.running()[0]}, w.parts == 1); err != nil {
		w.t.Error(err)
	}
}

// startClients runs clients, numbered from 1, until the returned function is called.
func (w *world) startClients(clients int, work func(id int, stop chan struct{})) func() {
	stop := make(chan struct{})
	var all sync.WaitGroup
	for id := range clients {
		all.Go(func() { work(id+1, stop) })
	}
	return func() { close(stop); all.Wait() }
}

func (w *world) injectFaults(rounds int) {
	if w.leaderMode == followShiftingTraffic {
		w.shifting.Store(true)
		defer w.shifting.Store(false)
		time.Sleep(shiftEvery) // even the shortest history includes a transfer
	}
	calm := 1000
	if w.brief {
		calm = 300
	}
	for round := range rounds {
		time.Sleep(time.Duration(w.rnd.IntN(calm)) * time.Millisecond)
		w.maybeSplit(rounds - round)
		if w.trouble(); w.t.Failed() {
			break
		}
	}
}

// simulate plays one seed.
func simulate(t *testing.T, seed uint64, rounds int) {
	dir := shm(t)
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, seed, dir)
		w.chooseMemoryMode()
		w.chooseLeaderMode()
		w.chooseReadMode()
		w.chooseLayout()
		defer w.end()
		w.start()
		w.storm(rounds, 6, func(id int, stop chan struct{}) {
			var watching sync.WaitGroup
			defer watching.Wait()
			if id%2 == 0 && !w.lossy { // a transaction whose answer is lost waits for resetConnections
				watching.Go(func() { w.watcher(id, stop) })
			}
			w.visitor(id, stop)
		})
		w.compareReplicas()
		w.judge()
		if len(w.nodes) == 5 && !w.lossy { // a lost message puts any write in doubt
			w.halve()
		}
	})
}

func (w *world) end() {
	if w.ended != nil {
		close(w.ended)
	}
	for i := range w.nodes {
		w.close(i)
	}
	w.net.Close()
	time.Sleep(time.Minute) // what waits for answers gives up
}

// finally reads at the end; false: nobody answers.
func (w *world) finally(words ...string) (r protocol.Reply, answered bool) {
	for range 100 {
		for _, i := range w.running() {
			if r, o := w.do(i, 1, words...); o == done {
				return r, true
			}
		}
		time.Sleep(100 * time.Millisecond)
	}
	w.t.Errorf("%q is not answered at the end", words)
	return r, false
}

// judge looks at all that was noted.
func (w *world) judge() {
	keys := map[string]bool{}
	for _, c := range w.notes.calls {
		keys[c.Key] = true
	}
	for key := range keys {
		c := call{Kind: "get", Key: key, Begun: w.notes.now()}
		if r, answered := w.finally("GET", key); answered {
			c.Out = text(r)
			w.notes.call(c, done)
		}
	}
	for key, put := range w.books.put {
		words := []string{"LRANGE", key, "0", "-1"}
		if key[:3] == "bag" {
			words = []string{"SMEMBERS", key}
		}
		r, answered := w.finally(words...)
		if !answered {
			continue
		}
		var found []string
		for _, e := range r.Elems {
			found = append(found, string(e.Str))
		}
		w.books.compare(key, put, found)
	}
	for _, x := range slices.Concat(w.notes.odd, w.books.faults, w.notes.checkRegisters()) {
		w.t.Error(x)
	}
	w.conclude(w.notes.calls)
	if w.t.Failed() {
		w.notes.save(w.keep())
	}
}

// conclude tells what a seed brought; history is what must come again with it.
func (w *world) conclude(history any) {
	mode := ""
	if w.pressure != nil {
		mode = fmt.Sprintf("; %s, %v", w.policy, w.pressure)
	}
	if w.readMostly != nil {
		mode += "; " + w.readMostly.String()
	}
	if w.auto {
		mode += fmt.Sprint("; partitions auto, now ", len(w.node(w.running()[0]).node.Meta().Partitions))
	}
	if w.auditor != nil {
		mode += "; " + w.auditor.String()
	}
	w.t.Logf("seed %d: %d nodes, %s of virtual time, %d calls answered, %d in doubt, %d refused, print %x%s", w.seed, len(w.nodes),
		w.notes.now().Round(time.Second), w.notes.counts[done], w.notes.counts[unknown], w.notes.counts[nothing],
		xxhash.Sum64String(fmt.Sprint(w.notes.faults, w.notes.pipelines, history)), mode)
}

// keep makes a directory for what tells of a failure.
func (w *world) keep() string {
	dir, err := os.MkdirTemp("", fmt.Sprintf("cached-simulation-%d-", w.seed))
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Logf("CHAOS_SIM_SEED=%d plays it again (see tests/internal/seeded); notes are in %s", w.seed, dir)
	return dir
}

// TestSimulation plays whole clusters in virtual time. CHAOS_SIM=n plays n seeds.
func TestSimulation(t *testing.T) {
	first, seeds := played(1)
	for seed := first; seed < first+seeds; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { simulate(t, uint64(seed), 3) })
	}
}

// played are the first seed and how many, so many unless the environment says otherwise.
func played(seeds int) (first, count int) {
	if os.Getenv("CHAOS_SIM_SEED") != "" {
		seeds = 1
	}
	return number("CHAOS_SIM_SEED", 1), number("CHAOS_SIM", seeds)
}

// shm is a directory in memory where there is one: what is synced there costs nothing.
func shm(t *testing.T) string {
	dir, err := os.MkdirTemp("/dev/shm", "cached-sim")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}
