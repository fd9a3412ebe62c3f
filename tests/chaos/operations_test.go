package chaos

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/shard"
)

const (
	maxFleetSize = 12
	slowFillRate = 64 << 10
	// fleetOverhead is the memory that a node needs besides its share of the data.
	fleetOverhead = 4 << 20
)

// TestRoutineOperationsKeepAllKeys applies random operations from the manual to a cluster with traffic and slow
// resyncs. No key may be lost or evicted, and the cluster must survive each failure that its status claims to tolerate.
// CHAOS_SIM_SEED sets the first seed, CHAOS_SIM the number of seeds, and CHAOS_OPERATIONS the operations per seed.
func TestRoutineOperationsKeepAllKeys(t *testing.T) {
	suite.Long(t)
	first := number("CHAOS_SIM_SEED", 1)
	for seed := first; seed < first+number("CHAOS_SIM", suite.Nightly(1, 24)); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			withFleet(t, uint64(seed), func(*fleet) {}, func(f *fleet) {
				left := number("CHAOS_OPERATIONS", 4)
				for _, op := range append(f.rnd.Perm(operationKinds), f.rnd.Perm(operationKinds)...) {
					if left == 0 || !f.operate(op) {
						continue
					}
					left--
					time.Sleep(time.Duration(f.rnd.IntN(15_000)) * time.Millisecond)
					f.checkTolerances(func() {}) // usually during a resync
					f.checkTolerances(f.settle)
					f.checkKeys()
				}
			})
		})
	}
}

func TestImpatientRollingRestartKeepsAllKeys(t *testing.T) {
	suite.Long(t)
	withFleet(t, 1, threeNodesInMemory, func(f *fleet) {
		began := time.Now()
		f.restart(0)
		f.restart(1)
		if took := time.Since(began); took < f.copyTime*9/10 {
			f.t.Errorf("the second node stopped after %s, before the first could resync", took)
		}
		f.restart(2)
		last := f.node(2).node
		last.AwaitResync(f.t.Context())
		if ready, why := last.Ready(); !ready {
			f.t.Errorf("AwaitResync returned early: %s", why)
		}
		f.checkKeys()
	})
}

// The new leader cannot commit until the stopping node has received a snapshot.
func TestStoppingNodeWaitsForAResyncThatRestoresQuorum(t *testing.T) {
	suite.Long(t)
	withFleet(t, 1, threeNodesInMemory, func(f *fleet) {
		all := f.running()
		f.leaderFirst(all)
		f.net.Partition(others(all[:2]), others(all[2:]))
		f.fill(all[0])
		f.crash(all[0])
		f.net.HealAll()
		f.open(all[0])
		f.restart(all[2])
		f.checkKeys()
	})
}

func TestWaitsForResyncsEnd(t *testing.T) {
	suite.Long(t)
	withFleet(t, 1, threeNodesInMemory, func(f *fleet) {
		expect := func(what string, limit time.Duration, wait func()) {
			began := time.Now()
			if wait(); time.Since(began) > limit {
				f.t.Errorf("%s took %s, want at most %s", what, time.Since(began), limit)
			}
		}
		drainFails := func(ctx context.Context) {
			if f.node(1).node.Drain(ctx) == nil {
				f.t.Error("Drain succeeded although the node is needed")
			}
		}
		f.restart(0)
		limited, cancel := context.WithTimeout(f.t.Context(), 40*time.Second)
		defer cancel()
		expect("a stop with an explicit timeout", 41*time.Second, func() { drainFails(limited) })
		f.crash(0)
		expect("a stop without progress", 35*time.Second, func() { drainFails(f.t.Context()) })
		f.crash(1)
		f.crash(2)
		for i := range 3 {
			f.open(i)
			expect("a cold start", 20*time.Second, func() { f.node(i).node.AwaitResync(f.t.Context()) })
		}
	})
}

func threeNodesInMemory(f *fleet) {
	f.nodes, f.parts, f.replicas, f.durable, f.zoneCount = make([]*simulated, 3), 1, 3, false, 0
}

// fleet is a simulated cluster with default timeouts, and the operator who changes it.
type fleet struct {
	*world
	zoneCount int
	copyTime  time.Duration // how long one node takes to send all the data
	hosts     map[int]*host
	written   sync.Map // acknowledged keys and their values
}

// host holds the settings that a node keeps across restarts.
type host struct {
	zone   string
	memory atomic.Int64
}

// withFleet starts and fills the cluster that a seed and adjust choose, and calls test while a client writes.
func withFleet(t *testing.T, seed uint64, adjust, test func(*fleet)) {
	dir := shm(t)
	synctest.Test(t, func(t *testing.T) {
		w := newWorldOf(t, seed, dir, 0, 1)
		w.net.Set(sim.Options{Seed: seed})
		f := &fleet{world: w, zoneCount: w.rnd.IntN(4), hosts: map[int]*host{}}
		w.nodes = make([]*simulated, 1+(seed*5+10)%maxFleetSize) // any 12 consecutive seeds cover all sizes
		w.parts, w.replicas = []int{1, shares, shares}[w.rnd.IntN(3)], []int{2, 3, 3}[w.rnd.IntN(3)]
		w.policy, w.logBytes, w.databases, w.configure = "allkeys-lru", 1<<20, 1, f.configureNode
		adjust(f)
		// A resync outlasts the shutdown's timeouts. Outlasting dead-after too is expensive to simulate.
		switch {
		case seed%2 == 0 && w.parts == 1 && len(w.nodes) <= 5:
			f.copyTime = 6 * time.Minute
		case w.parts == 1:
			f.copyTime = time.Minute
		default:
			f.copyTime = 2 * time.Minute // several nodes send at once
		}
		t.Logf("%d nodes, %d zones, %d partitions, %d replicas, durable: %v", len(w.nodes), f.zoneCount, w.parts, w.replicas, w.durable)
		for i := range w.nodes {
			f.addHost(i, f.zone(i), 1)
		}
		defer w.end()
		w.start()
		f.settle()
		f.fill(0)
		f.resize()
		defer w.startClients(1, f.writeKeys)()
		test(f)
	})
}

func (f *fleet) dataBytes() int { return int(f.copyTime.Seconds()) * slowFillRate }

func (f *fleet) zone(i int) string {
	if f.zoneCount == 0 {
		return ""
	}
	return fmt.Sprint("zone", i%f.zoneCount)
}

// anyZone returns an existing zone, or sometimes a new one.
func (f *fleet) anyZone() string {
	if f.zoneCount > 0 && f.rnd.IntN(2) == 0 {
		f.zoneCount++
		return f.zone(f.zoneCount - 1)
	}
	return f.zone(f.rnd.IntN(maxFleetSize))
}

func (f *fleet) addHost(i int, zone string, clusterSize int) {
	f.hosts[i] = &host{zone: zone}
	f.hosts[i].memory.Store(f.memoryFor(clusterSize))
}

// memoryFor returns a maxmemory with which the data fits on so many nodes.
func (f *fleet) memoryFor(nodes int) int64 {
	partitions := min(f.parts, f.parts*f.replicas/nodes+2)
	return withHeadroom(int64(f.dataBytes() * partitions / f.parts))
}

func withHeadroom(data int64) int64 { return data + data/3 + fleetOverhead }

func (f *fleet) setMemory(i int, limit int64) {
	f.hosts[i].memory.Store(limit)
	f.node(i).ks.SetMaxMemory(limit)
}

func (f *fleet) configureNode(i int, n *simulated, o *cluster.Options) {
	h := f.hosts[i]
	n.ks.SetMaxMemory(h.memory.Load())
	o.Machine, o.Zone, o.FillRate = bufferedRestore{n.log}, h.zone, slowFillRate
	o.DeadAfter, o.DrainTimeout = 0, 0 // the defaults
	o.UsableMemory = func() int64 { return h.memory.Load() - fleetOverhead }
	o.Size = func(p int) (int64, int64) { return n.ks.PartitionBytes(p), int64(n.ks.PartitionKeys(p)) }
}

// bufferedRestore receives a whole snapshot before it loads it. Loading holds locks, and virtual time
// cannot pass while a goroutine waits for a lock.
type bufferedRestore struct{ *shard.Log }

func (b bufferedRestore) Restore(p int, r io.Reader) error {
	snapshot, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	return b.Log.Restore(p, bytes.NewReader(snapshot))
}

func (f *fleet) logf(format string, args ...any) {
	f.t.Helper()
	f.t.Logf("%s: %s", f.notes.now().Round(time.Second), fmt.Sprintf(format, args...))
}

func (f *fleet) shuffled() []int {
	all := f.running()
	f.rnd.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

const (
	opJoin = iota
	opRemove
	opReplace
	opRelabel
	opResize
	opRestart
	opCrash
	operationKinds
)

// operate performs an operation on random nodes. It returns false if the manual does not allow it for this cluster.
func (f *fleet) operate(op int) bool {
	all := f.shuffled()
	mayRestart := len(all) > 1 || f.durable
	switch {
	case op == opJoin && len(all) < maxFleetSize:
		for range min(1+f.rnd.IntN(3), maxFleetSize-len(all)) {
			f.join(f.anyZone())
		}
	case op == opRemove && len(all) > 1:
		f.remove(all[0])
	case op == opReplace && len(all) < maxFleetSize:
		f.join(f.hosts[all[0]].zone)
		f.remove(all[0])
	case op == opRelabel && mayRestart && f.zoneCount > 0:
		f.hosts[all[0]].zone = f.anyZone()
		f.restart(all[0])
	case op == opResize:
		f.resize()
	case op == opRestart && mayRestart:
		for _, i := range all[:min(len(all), 4)] {
			f.restart(i)
		}
	case op == opCrash && f.status().Tolerance.Failures > 0:
		f.logf("crash %s", name(all[0]))
		f.crash(all[0])
		f.checkAvailable(all[1])
		f.open(all[0])
	default:
		return false
	}
	return true
}

func (f *fleet) join(zone string) {
	i := f.place()
	f.logf("join %s in zone %q", name(i), zone)
	f.addHost(i, zone, len(f.running()))
	f.open(i)
	f.await("the node joins", time.Minute, func() bool { return f.node(i).node.Meta().Nodes[name(i)] != nil })
}

// resize gives each node a new maxmemory that suffices for its current replicas and for an even share.
func (f *fleet) resize() {
	var limits []int64
	for _, i := range f.running() {
		limit := max(f.memoryFor(len(f.running())), withHeadroom(f.node(i).ks.Memory().Dataset))
		limit += limit * int64(f.rnd.IntN(3)/2)
		f.setMemory(i, limit)
		limits = append(limits, limit>>20)
	}
	f.logf("resize to %v MiB", limits)
}

// makeRoom raises maxmemory so that the data fits after some nodes have left.
func (f *fleet) makeRoom(leaving int) {
	for _, i := range f.running() {
		f.setMemory(i, max(f.hosts[i].memory.Load(), f.memoryFor(len(f.running())-leaving)))
	}
}

func (f *fleet) remove(i int) {
	f.logf("remove %s", name(i))
	f.makeRoom(1)
	other := slices.DeleteFunc(f.running(), func(j int) bool { return j == i })[0]
	f.await("the removal is accepted", time.Minute, func() bool { return f.commits(other, meta.Command{Kind: meta.Remove, ID: name(i)}) })
	f.await("the node is removed", f.settleTimeout(), func() bool {
		return f.node(other).node.Meta().Nodes[name(i)] == nil && !slices.Contains(f.statusOn(other).Meta.Voters, name(i))
	})
	f.terminate(i)
}

// terminate stops a node as SIGTERM does.
func (f *fleet) terminate(i int) {
	if err := f.node(i).node.Drain(f.t.Context()); err != nil {
		f.t.Errorf("%s: %s gave up waiting: %v", f.notes.now(), name(i), err)
	}
	f.close(i)
}

// restart does not wait for the node to become ready.
func (f *fleet) restart(i int) {
	f.logf("restart %s in zone %q", name(i), f.hosts[i].zone)
	f.terminate(i)
	f.open(i)
	time.Sleep(time.Duration(f.rnd.IntN(2000)) * time.Millisecond)
}
