package chaos

import (
	"context"
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/tests/internal/jobledger"
)

// moveTrial is a trial whose faults hit a move.
type moveTrial struct {
	*trial
	moveSetup
	failsCopy  bool // the next attempt aborts after all keys were copied
	attempting bool
}

func (x *moveTrial) run(d *diary, promise durability) (events []map[string]int) {
	w := x.world
	x.start()
	defer w.startClients(3, func(id int, stop chan struct{}) { x.client(d, id, stop) })()
	time.Sleep(100 * time.Millisecond)
	w.preload("new")
	x.assignRoles()
	if x.withJobs {
		x.attemptUnderJobs()
		defer x.jobs.Abort()
	}
	version := uint64(1)
	if x.from != "" {
		version++
	}
	x.moveAndSettle(x.change, version)
	events = x.reachedEvents()
	for _, end := range x.outages {
		end()
	}
	if w.auto {
		x.splitAndSettle()
	}
	x.moveAndSettle("a0 list:1 !s0 !a1 bag:1", version+1) // a leaked pass would prevent this
	if x.withJobs && promise == keepsAllWrites {
		w.t.Log(x.jobs.check())
	}
	x.checkKeys(promise, false)
	x.checkNoStrayKeys()
	return events
}

func (x *moveTrial) start() {
	w := x.world
	w.nodes, w.auto, w.leaderMode, w.logBytes = make([]*simulated, x.nodes), x.nodes == 3, ignoreTraffic, 128<<10
	if x.withJobs {
		w.logBytes, w.timeout = 0, 10*time.Second
	}
	w.configure = func(i int, n *simulated, o *cluster.Options) {
		o.Colocate, _ = layout.ParseRules(x.from) // a constant
		o.Machine = tracedMachine{n.log, x, n.sessions, map[string]int{}}
		w.machine(i).onDiskOp = func(op, path string) error { return x.reachFile(i, op, path) }
	}
	w.start()
	w.preload("old")
	// The keys become durable while the replicas and leaders spread.
	for last, tries := uint64(0), 0; last != w.node(0).node.Topology().Version && tries < 30; tries++ {
		last = w.node(0).node.Topology().Version
		time.Sleep(2 * time.Second)
	}
}

func (x *moveTrial) assignRoles() {
	w := x.world
	top := w.node(0).node.Topology()
	last := top.Partition(top.Layout().Durable().Last())
	rank := func(i int) int {
		switch {
		case name(i) == last.Leader:
			return leaderRole
		case slices.ContainsFunc(last.Replicas, func(r cluster.Replica) bool { return r.Node == name(i) }):
			return followerRole
		}
		return sourceRole
	}
	x.roles = slices.SortedStableFunc(slices.Values(w.running()), func(a, b int) int { return rank(a) - rank(b) })
	if !w.auto && w.partitionsLedBy(x.roles[sourceRole]) == 0 {
		w.t.Fatal("the source leads no partition")
	}
}

// attemptUnderJobs starts the first attempt while jobs are flowing, and returns when it has ended or met its fault.
func (x *moveTrial) attemptUnderJobs() {
	w, ledger := x.world, jobledger.New(1500*time.Millisecond)
	x.jobs = &jobRun{jobledger.Start(ledger, x.nodes, w.seed, w.dialJobs), w.t, ledger, x.nodes}
	x.jobs.Busy(func() {
		for x.attempt(x.change); x.attempting && x.active == nil; {
			time.Sleep(time.Millisecond)
		}
	})
}

func (x *moveTrial) attempt(rules string) {
	x.attempting = true
	go func() {
		x.world.ask(x.roles[coordinatorRole], func(n *simulated, _ *protocol.Writer) {
			_, err := n.node.Colocate(context.Background(), rules)
			x.world.notes.fault("colocate %s: %v", rules, err)
		})
		x.attempting = false
	}()
}

// moveAndSettle is splitAndSettle for the move that leads to a version of the rules.
func (x *moveTrial) moveAndSettle(rules string, version uint64) {
	w := x.world
	for end := time.Now().Add(time.Minute); ; {
		select {
		case <-x.begun:
		case <-time.After(100 * time.Millisecond):
		}
		switch {
		case x.active != nil:
			x.repair()
		case time.Now().After(end):
			w.t.Fatalf("the move has not settled: %s; %v", w.unready(), w.notes.faults[max(len(w.notes.faults)-5, 0):])
		case !x.attempting && w.unready() == "" && x.settled():
			if x.checkNoStrayKeys(); w.node(0).node.Meta().Colocation.Version == version {
				return
			}
			x.attempt(rules)
		}
	}
}

// settled reports whether all nodes and replicas have applied the outcome of every attempt.
func (x *moveTrial) settled() bool {
	w := x.world
	for i, n := range w.nodes {
		s := n.node.Meta()
		if s.Colocating() || !n.sessions.ready() || s.Version != w.node(0).node.Meta().Version || n.log.Colocation().Decided != s.Colocation.Decided {
			return false
		}
		if !n.node.Topology().Layout().Durable().Rules().Equal(s.Colocation.Rules) {
			return false
		}
		for p, part := range n.node.Topology().Partitions {
			if !n.log.Settled(p) && slices.ContainsFunc(part.Replicas, func(r cluster.Replica) bool { return r.Node == name(i) }) {
				return false
			}
		}
	}
	return true
}

// checkNoStrayKeys fails if a settled replica holds a key of another partition.
func (x *moveTrial) checkNoStrayKeys() {
	for i, n := range x.world.nodes {
		l, db := n.ks.Layout().Durable(), n.ks.View()
		for p := range l.Count() {
			if db.RestrictTo(p); !n.log.Settled(p) {
				continue
			}
			for batch := range db.Entries(func(key []byte) bool { return l.Of(key) != p }) {
				if len(batch) > 0 {
					x.world.t.Fatalf("partition %d on %s holds the stray key %q", p, name(i), batch[0].Key)
				}
			}
		}
	}
}
