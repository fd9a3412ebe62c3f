package chaos

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// trial is one split or move under traffic. Its fields need no lock, because the seeded runtime
// does not preempt goroutines.
type trial struct {
	world    *world
	roles    []int            // the node in each role; nil until the split begins
	events   []map[string]int // by role, how often each event has occurred
	due      []splitFault
	active   *splitFault
	down     [roleCount]bool      // by node
	refusal  bool                 // the follower refuses the next seal
	repeated bool                 // the last attempt began after a fault
	begun    chan struct{}        // signals that a fault is active
	stored   [roleCount]time.Time // by node, when it last wrote its metadata

	jobs    *jobRun  // nil unless the job ledger's workload runs
	outages []func() // each ends an outage in that ledger

	restarting sync.Mutex // delays a fault until the victims of the previous one are running
}

// refuses reports whether node i makes the current attempt abort. x may be nil.
func (x *trial) refuses(i int) bool {
	if x == nil || !x.refusal || i != x.roles[followerRole] {
		return false
	}
	x.refusal = false
	return true
}

// play runs a trial, and returns the events up to the deletion of the parent or the end of the move.
func (s splitScenario) play(t *testing.T, seed uint64, faults ...splitFault) (events []map[string]int) {
	faults = slices.Concat(s.after, faults)
	x := &trial{due: faults, events: []map[string]int{{}, {}, {}, {}}}
	dir, promise := shm(t), s.promise(faults)
	var d *diary
	synctest.Test(t, func(t *testing.T) {
		w := newWorldOf(t, seed, dir, 0, 3)
		w.nodes, w.auto, w.trial, w.databases, x.world = make([]*simulated, 3), true, x, databases, w
		w.durable, w.everySecond = s.appendfsync != "", s.appendfsync == "everysec"
		for i := range w.nodes {
			w.machine(i).onDiskOp = func(op, path string) error { return x.reachFile(i, op, path) }
		}
		x.begun = make(chan struct{}, len(faults)+1)
		d = &diary{notes: w.notes, apart: true}
		defer w.end()
		if s.move.nodes > 0 {
			events = (&moveTrial{trial: x, moveSetup: s.move, failsCopy: s.abortsFirst}).run(d, promise)
		} else {
			x.refusal = s.abortsFirst
			x.start()
			events = x.run(d, promise)
		}
		w.compareReplicas()
		if promise == keepsAllWrites {
			d.finish(&visit{w: w, rnd: w.rnd})
			w.judge()
		} else {
			w.conclude(w.notes.calls)
		}
	})
	if x.world.t = t; promise == keepsAllWrites {
		d.judge(x.world)
	}
	return events
}

// start forms the cluster. The later nodes receive a snapshot, so that the parent's log does not suffice to recover it.
func (x *trial) start() {
	w := x.world
	w.logBytes = 128 << 10
	w.open(0)
	w.notes.fault("begun")
	w.ready(time.Minute)
	w.preload("old")
	for range 10 {
		w.finally("SET", "filler", strings.Repeat("x", 16<<10))
	}
	w.finally("DEL", "filler")
	w.open(1)
	w.open(2)
	w.ready(time.Minute)
	if w.durable && !strings.Contains(w.disk(2).String(), ".snap:") {
		w.t.Fatal("the parent has no snapshot")
	}
	if w.everySecond {
		time.Sleep(1100 * time.Millisecond)
	}
}

func (x *trial) run(d *diary, promise durability) (events []map[string]int) {
	w := x.world
	defer w.startClients(3, func(id int, stop chan struct{}) { x.client(d, id, stop) })()
	time.Sleep(100 * time.Millisecond)
	w.preload("new")
	x.roles = []int{0, 1, 2}
	w.leaderFirst(x.roles)
	x.splitAndSettle()
	events = x.reachedEvents()
	x.checkKeys(promise, !x.repeated) // every replica has fsynced the new keys at the seal
	return events
}

// reachedEvents returns a copy of the events, and fails if a fault is still due.
func (x *trial) reachedEvents() (events []map[string]int) {
	if len(x.due) > 0 {
		x.world.t.Fatalf("the point was not reached: %v", x.due[0])
	}
	for _, counts := range x.events {
		events = append(events, maps.Clone(counts))
	}
	return events
}

// checkKeys checks that the preloaded keys have survived as promised. synced means that the new ones were fsynced.
func (x *trial) checkKeys(promise durability, synced bool) {
	w := x.world
	if !w.everySecond && !slices.ContainsFunc(x.roles, x.inMemory) { // the disks must now hold the new layout
		x.due = []splitFault{{point{victims: "all"}, powerLoss}}
		x.begin(x.due[0])
		x.repair()
	}
	w.ready(time.Minute)
	if promise >= keepsOldWrites {
		w.checkPreloaded("old")
	}
	if promise == keepsAllWrites || promise == keepsOldWrites && synced {
		w.checkPreloaded("new")
	}
	w.preload("last")
	w.checkPreloaded("last")
}

// splitAndSettle repeats the split until it succeeds and the parent is deleted, and repairs the faults meanwhile.
// Until a fault begins, nothing here may depend on it, or the schedule would differ from the one that listed the points.
func (x *trial) splitAndSettle() {
	const poll = 50 * time.Millisecond
	w, attempting, failed := x.world, false, false
	for end, settled := time.Now().Add(2*time.Minute), time.Duration(0); x.active != nil || settled <= time.Second; {
		switch settled += poll; {
		case x.active != nil:
			x.repair()
			settled, failed = 0, true
		case time.Now().After(end):
			w.t.Fatalf("the split has not settled: %s; %v", w.unready(), w.notes.faults)
		case attempting || w.unready() != "":
			settled = 0
		case w.node(0).node.Meta().CanSplit():
			settled, attempting, x.repeated = 0, true, failed
			go func() {
				w.split(x.roles[coordinatorRole])
				attempting = false
			}()
		case slices.ContainsFunc(x.roles, x.needsParent):
			settled = 0
		case !w.durable || !slices.ContainsFunc(x.events[:len(x.roles)], func(counts map[string]int) bool { return counts["settleSplit remove"] == 0 }):
			return
		}
		select {
		case <-x.begun:
		case <-time.After(poll):
		}
	}
}

func (x *trial) inMemory(i int) bool { return x.world.disk(i).String() == "" }

// needsParent reports whether node i has the parent's snapshot or lacks a child's.
func (x *trial) needsParent(i int) bool {
	w := x.world
	files, parent := w.disk(i).String(), fmt.Sprintf("snapshots-1.%d/", w.node(0).node.Meta().Split.Parent(name(i)))
	return strings.Contains(files, parent) || !x.inMemory(i) && strings.Count(files, ".snap:") < shares
}

// client sends transactions and plain commands. To save CPU time, it slows down unless a node has just been paused.
func (x *trial) client(d *diary, id int, stop chan struct{}) {
	w := x.world
	rnd := rand.New(rand.NewPCG(w.seed, uint64(id)+900))
	for seq, delay := 0, time.Millisecond; sleepUnlessStopped(delay, stop); seq++ {
		i := rnd.IntN(len(w.nodes))
		delay = min(2*delay, 300*time.Millisecond)
		if n := w.node(i); x.roles == nil || n != nil && n.sessions.paused.Load() {
			delay = 4 * time.Millisecond
		}
		switch rnd.IntN(4) {
		case 0:
			w.collect(id, i, seq, rnd)
		case 1:
			w.register(id, i, seq, rnd)
		default:
			d.play(&visit{w: w, node: i, rnd: rnd}, id, rnd, seq)
		}
	}
}

// preloadedKeys returns a key in each of the 16 partitions.
func preloadedKeys(prefix string) (keys []string) {
	for p := range shares {
		keys = append(keys, prefix+":{"+keyIn(p)+"}")
	}
	return keys
}

func (w *world) preload(prefix string) {
	words := []string{"MSET"}
	for _, key := range preloadedKeys(prefix) {
		words = append(words, key, key)
	}
	w.finally(words...)
}

func (w *world) checkPreloaded(prefix string) {
	for _, key := range preloadedKeys(prefix) {
		if r, answered := w.finally("GET", key); !answered || text(r) != key {
			w.t.Fatalf("the key %s was lost: its value is %q", key, text(r))
		}
	}
}
