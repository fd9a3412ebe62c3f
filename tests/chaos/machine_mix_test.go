package chaos

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster/bus/sim"
)

// setup is the configuration of a cluster whose machines fail.
type setup struct {
	nodes, replicas int
	appendfsync     string // "" for a memory-only cluster
	resets          bool   // partition-loss-policy reset
	fullMemory      bool
}

// setupOf chooses the settings independently, so that the seeds cover all combinations.
func setupOf(seed uint64) setup {
	rnd := rand.New(rand.NewPCG(seed, 5))
	return setup{
		nodes:       []int{3, 3, 3, 5}[rnd.IntN(4)],
		replicas:    1 + rnd.IntN(3),
		appendfsync: []string{"", "always", "everysec"}[rnd.IntN(3)],
		resets:      rnd.IntN(2) == 0,
		fullMemory:  useFullMemory(rnd.IntN(4) == 0),
	}
}

// keepsData reports whether the cluster promises to keep all keys during a fault.
func (s setup) keepsData(f *machineFault, nodes []int) bool {
	if f.scope == allNodes { // the clients of a full cluster use absolute expiry times
		return !s.fullMemory
	}
	return f.scope == oneNode || s.appendfsync != "" || len(nodes) == 1 && s.replicas > 1
}

// chooseFault returns a random machine fault that keeps the data, and its victims.
func (s setup) chooseFault(running []int, rnd *rand.Rand) (*machineFault, []int) {
	for {
		f := &machineFaults[rnd.IntN(len(machineFaults))]
		if nodes := f.victims(slices.Clone(running), rnd); s.keepsData(f, nodes) {
			return f, nodes
		}
	}
}

func (s setup) apply(w *world) {
	w.nodes, w.parts, w.replicas, w.resets = make([]*simulated, s.nodes), 4, s.replicas, s.resets
	w.durable, w.everySecond = s.appendfsync != "", s.appendfsync == "everysec"
	if s.fullMemory {
		w.fillMemory()
	}
}

// failMachine injects a short machine fault, as part of the random mix.
func (w *world) failMachine(d time.Duration) {
	s := setup{replicas: cmp.Or(w.replicas, 3), fullMemory: w.pressure != nil}
	if w.durable {
		s.appendfsync = "always"
	}
	f, nodes := s.chooseFault(w.running(), w.rnd)
	if err := w.auditor.strike(f, nodes, d, w.rnd); err != nil {
		w.t.Error(err)
	}
}

// audited runs faults under both status checks.
func (w *world) audited(faults func()) {
	stall := simulatedStall
	if w.lossy { // messages vanish from live connections, which TCP never does, so only errors are symptoms
		stall = never
	}
	w.auditor = newAuditor(w, w.notes, cmp.Or(w.parts, shares), stall)
	stop := w.auditor.watch()
	defer stop()
	faults()
	stop()
	if !w.t.Failed() {
		if err := w.auditor.awaitTolerance(w.rnd); err != nil {
			w.t.Error(err)
		}
		if !w.brief {
			w.ready(time.Minute)
		}
	}
	for _, violation := range w.auditor.violations {
		w.t.Error(violation)
	}
}

// needSeededRuntime skips a test that suspends simulated processes or blocks their disks.
func needSeededRuntime(t *testing.T) {
	if !sim.Seeded {
		t.Skip("needs the runtime that tests/internal/seeded builds: make seeds runs it")
	}
}

// TestMachineFaults injects one long machine fault per seed into a cluster with random settings.
// Consecutive seeds use different faults.
func TestMachineFaults(t *testing.T) {
	needSeededRuntime(t)
	first, seeds := played(len(machineFaults))
	for seed := uint64(first); seed < uint64(first+seeds); seed++ {
		f := &machineFaults[seed%uint64(len(machineFaults))]
		t.Run(fmt.Sprint("seed ", seed, " ", f.name), func(t *testing.T) {
			dir := shm(t)
			synctest.Test(t, func(t *testing.T) { newWorldOf(t, seed, dir, 0, 3).playMachineFault(f, setupOf(seed)) })
		})
	}
}

func (w *world) playMachineFault(f *machineFault, s setup) {
	nodes := f.victims(w.rnd.Perm(s.nodes), w.rnd)
	s.fullMemory = s.fullMemory && s.keepsData(f, nodes)
	w.t.Logf("%s on %v with %+v", f.name, nodes, s)
	s.apply(w)
	w.chooseLeaderMode()
	w.chooseReadMode()
	defer w.end()
	w.start()
	clients := 3
	if !s.keepsData(f, nodes) { // only the status can be checked
		clients = 0
	}
	w.audited(func() {
		w.underPressure(func() {
			w.withClients(clients, w.visitor, func() {
				time.Sleep(time.Duration(1000+w.rnd.IntN(3000)) * time.Millisecond)
				if err := w.auditor.strike(f, nodes, longFault, w.rnd); err != nil {
					w.t.Error(err)
				}
				time.Sleep(time.Second)
			})
		})
	})
	w.ready(time.Minute)
	w.compareReplicas()
	w.judge()
}
