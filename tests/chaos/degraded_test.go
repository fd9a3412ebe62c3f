package chaos

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
)

const (
	hungDiskLimit = 5 * time.Second        // until writes resume
	demotionLimit = 15 * time.Second       // until a degraded node stops delaying the clients of other nodes
	normalGap     = 100 * time.Millisecond // between the writes of a client that nothing delays
)

// TestDegradedNodes checks the recovery times that the manual promises for one bad machine, in virtual
// time. Consecutive seeds play different scenarios, and each round of scenarios has another victim.
func TestDegradedNodes(t *testing.T) {
	needSeededRuntime(t)
	first, seeds := played(len(degradedScenarios))
	for seed := first; seed < first+seeds; seed++ {
		s, victim := degradedScenarios[seed%len(degradedScenarios)], seed/len(degradedScenarios)%3
		t.Run(fmt.Sprint("seed ", seed, " ", s.name), func(t *testing.T) {
			deadAfter := time.Minute
			if s.setup.resets { // the fault outlasts the leases
				deadAfter = 10 * time.Second
			}
			inCalm(t, uint64(seed), deadAfter, func(w *world) {
				time.Sleep(10 * time.Second) // leaders spread
				if w.partitionsLedBy(victim) == 0 {
					w.t.Fatalf("%s leads nothing before the fault", name(victim))
				}
				w.audited(func() { s.play(w, machineFaultNamed(s.fault), victim) })
			}, s.setup.apply, func(w *world) { w.leaderMode = followRealTraffic })
		})
	}
}

var (
	memoryOnly  = setup{nodes: 3, replicas: 3}
	resetting   = setup{nodes: 3, replicas: 3, resets: true}
	durable     = setup{nodes: 3, replicas: 3, appendfsync: "always"}
	everySecond = setup{nodes: 3, replicas: 3, appendfsync: "everysec"}
)

func (s setup) withReplicas(replicas int) setup {
	s.replicas = replicas
	return s
}

var degradedScenarios = []struct {
	name, fault string
	setup       setup
	play        func(w *world, f *machineFault, victim int)
}{
	{"hung disk", "hungDisk", durable, (*world).expectWritesToResume},
	{"hung disk with everysec", "hungDisk", everySecond, (*world).expectWritesToResume},
	{"hung disk in memory-only mode", "hungDisk", resetting, (*world).expectWritesToResume},
	{"full disk with two replicas", "fullDisk", durable.withReplicas(2), (*world).expectDelaysToEnd},
	{"slow disk", "slowDisk", durable, (*world).expectDelaysToEnd},
	{"slow node", "slowNode", memoryOnly, (*world).expectDelaysToEnd},
	{"lossy node", "packetLoss", memoryOnly, (*world).expectDelaysToEnd},
	{"flapping node", "flappingNode", memoryOnly, (*world).expectDelaysToEnd},
	{"all nodes slow", "slowNode", memoryOnly, (*world).expectLeadersToStay},
	{"relapse", "slowNode", memoryOnly, (*world).expectGrowingDelay},
	{"all disks full", "fullDisk", everySecond, (*world).expectReadsToContinue},
	{"all disks full with two replicas", "fullDisk", durable.withReplicas(2), (*world).expectReadsToContinue},
	{"all disks full with one replica", "fullDisk", everySecond.withReplicas(1), (*world).expectReadsToContinue},
	{"all disks hung in memory-only mode", "hungDisk", resetting, (*world).expectReadsToContinue},
	{"all disks full in memory-only mode", "fullDisk", resetting, (*world).expectReadsToContinue},
	{"hung disk with two replicas", "hungDisk", everySecond.withReplicas(2), (*world).expectWritesToResume},
	{"slow node with two replicas", "slowNode", memoryOnly.withReplicas(2), (*world).expectDelaysToEnd},
	{"lossy node with two replicas", "packetLoss", memoryOnly.withReplicas(2), (*world).expectDelaysToEnd},
}

// during runs check while a fault is active and a client of each node writes to each partition.
func (w *world) during(f *machineFault, nodes []int, check func(*gaps)) {
	g := &gaps{last: map[[2]int]time.Time{}, longest: map[[2]int]time.Duration{}}
	defer w.startClients(len(w.nodes)*w.parts, func(id int, stop chan struct{}) {
		w.insist((id-1)/w.parts, id%w.parts*shares/w.parts, g, stop)
	})()
	time.Sleep(500 * time.Millisecond)
	w.notes.fault("%s on %v", f.name, nodes)
	end, err := w.auditor.inject(f, nodes)
	defer end() //nolint:errcheck // simulated faults cannot fail to end
	if err != nil {
		w.t.Fatal(err)
	}
	check(g)
}

// expectGaps checks the writes through the healthy nodes for some time.
func (w *world) expectGaps(g *gaps, victim int, period, limit time.Duration) {
	w.t.Helper()
	g.begin()
	time.Sleep(period)
	gap, node, p := g.worst(victim)
	w.t.Logf("the longest gap between writes is %s", gap)
	if gap > limit {
		w.t.Errorf("a client of %s could not write to %s for %s; the limit is %s", name(node), keyIn(p), gap, limit)
	}
}

func (w *world) expectWritesToResume(f *machineFault, victim int) {
	w.during(f, []int{victim}, func(g *gaps) { w.expectGaps(g, victim, longFault, hungDiskLimit) })
}

func (w *world) expectDelaysToEnd(f *machineFault, victim int) {
	w.during(f, []int{victim}, func(g *gaps) {
		time.Sleep(demotionLimit)
		w.expectGaps(g, victim, 6*time.Second, normalGap)
	})
}

// expectReadsToContinue fails the disks of all nodes. A memory-only cluster must also accept writes.
func (w *world) expectReadsToContinue(f *machineFault, _ int) {
	w.during(f, w.running(), func(g *gaps) {
		for end := time.Now().Add(demotionLimit); time.Now().Before(end); time.Sleep(250 * time.Millisecond) {
			for _, i := range w.running() {
				for _, key := range w.partitionKeys() {
					if r, o := w.do(i, 1, "LLEN", key); o != done || r.Int == 0 {
						w.t.Fatalf("LLEN %s on %s returns %d %q after %s", key, name(i), r.Int, r.Str, demotionLimit-time.Until(end))
					}
				}
			}
		}
		if gap, _, _ := g.worst(-1); !w.durable && gap > gapLimit {
			w.t.Errorf("writes stopped for %s", gap)
		}
	})
	for _, key := range w.partitionKeys() {
		w.finally("SET", "{"+key+"}:after", "1")
	}
}

func (w *world) expectLeadersToStay(f *machineFault, _ int) {
	before := w.terms()
	w.during(f, w.running(), func(*gaps) { time.Sleep(2 * demotionLimit) })
	if after := w.terms(); after != before {
		w.t.Errorf("leaders changed: the terms were %s and are %s", before, after)
	}
}

func (w *world) expectGrowingDelay(f *machineFault, victim int) {
	var delays [2]time.Duration
	for i := range delays {
		w.during(f, []int{victim}, func(*gaps) {
			time.Sleep(demotionLimit)
			if led := w.partitionsLedBy(victim); led > 0 {
				w.t.Fatalf("%s still leads %d partitions after %s", name(victim), led, demotionLimit)
			}
		})
		recovered := time.Now()
		for w.partitionsLedBy(victim) == 0 {
			if time.Sleep(100 * time.Millisecond); time.Since(recovered) > 5*time.Minute {
				w.t.Fatalf("%s leads nothing 5 minutes after it recovered", name(victim))
			}
		}
		delays[i] = time.Since(recovered)
	}
	w.t.Logf("leaderships returned after %s", delays)
	// The margin exceeds the intervals of the reports and of the leader balancer.
	if delays[1] < delays[0]+5*time.Second {
		w.t.Errorf("leaderships returned after %s, and after %s following a relapse", delays[0], delays[1])
	}
}

// partitionsLedBy asks another node, which no fault affects.
func (w *world) partitionsLedBy(i int) int {
	partitions := slices.Clone(w.node((i + 1) % len(w.nodes)).node.Topology().Partitions)
	return len(slices.DeleteFunc(partitions, func(p cluster.Partition) bool { return p.Leader != name(i) }))
}
