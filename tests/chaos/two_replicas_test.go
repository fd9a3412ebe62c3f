package chaos

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/test/suite"
)

// takeoverLimit is the longest interruption of writes that one failure may cause with two replicas.
const takeoverLimit = 3 * time.Second

func withTwoReplicas(w *world) { w.replicas = 2 }

func TestTwoReplicasKeepTransactionsSerializable(t *testing.T) {
	first, seeds := played(1)
	for seed := first; seed < first+seeds; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			w, d := combined(t, uint64(seed), 4, false, func(w *world, d *diary) {
				w.storm(2, 4, func(id int, stop chan struct{}) { w.combine(d, id, stop) })
				w.expectNoLoss()
			}, withTwoReplicas, (*world).chooseReadMode)
			d.judge(w)
		})
	}
}

func (w *world) expectNoLoss() {
	if lost := w.node(w.running()[0]).node.Meta().Lost; len(lost) > 0 {
		w.t.Errorf("partitions were recreated: %+v", lost)
	}
}

// expectTakeover runs clients on all nodes during a fault, and checks the interruption that they see.
// It ignores the interruption on the failed node.
func (w *world) expectTakeover(failed int, fault func()) {
	g := &gaps{last: map[[2]int]time.Time{}, longest: map[[2]int]time.Duration{}}
	stop := make(chan struct{})
	var clients sync.WaitGroup
	for i := range w.nodes {
		clients.Go(func() { w.visitor(i+1, stop) })
		for p := 0; p < shares; p += shares / w.parts {
			clients.Go(func() { w.insist(i, p, g, stop) })
		}
	}
	time.Sleep(time.Duration(200+w.rnd.IntN(500)) * time.Millisecond)
	fault()
	time.Sleep(takeoverLimit + time.Second)
	gap, node, _ := g.worst(failed)
	w.t.Logf("longest interruption: %s", gap)
	if gap > takeoverLimit {
		w.t.Errorf("a client of %s could not write for %s", name(node), gap)
	}
	w.net.HealAll()
	time.Sleep(time.Second)
	close(stop)
	clients.Wait()
	w.ready(time.Minute) // every partition has two replicas again, long before dead-after
	w.compareReplicas()
	w.expectNoLoss()
}

func TestTwoReplicasResumeWritesAfterOneFailure(t *testing.T) {
	faults := []struct {
		name   string
		failed int // n0 leads the metadata group
		inject func(*world)
	}{
		{"hang", 0, func(w *world) { w.net.Pause("n0") }},
		{"crash", 0, func(w *world) { w.crash(0) }},
		{"link", -1, func(w *world) { w.net.Cut("n1", "n2"); w.net.Cut("n2", "n1") }},
		{"one direction", -1, func(w *world) { w.net.Cut("n0", "n1") }},
		{"isolation", 2, func(w *world) { w.net.Partition([]string{"n2"}, []string{"n0", "n1"}) }},
	}
	first, seeds := played(suite.Rounds(2, len(faults)))
	for seed := first; seed < first+seeds; seed++ {
		f := faults[seed%len(faults)]
		t.Run(fmt.Sprint("seed ", seed, " ", f.name), func(t *testing.T) {
			inCalm(t, uint64(seed), time.Hour, func(w *world) {
				time.Sleep(5 * time.Second) // placement settles
				w.expectTakeover(f.failed, func() { f.inject(w) })
			}, withTwoReplicas, func(w *world) { w.parts, w.durable = 4, seed%2 == 0 })
		})
	}
}

func TestTwoReplicasSurviveAFailureDuringAMove(t *testing.T) {
	suite.Long(t)
	first, seeds := played(6)
	for seed := first; seed < first+seeds; seed++ {
		role, failed := []meta.Role{meta.Promoting, meta.Expelling}[seed%2], seed%3
		t.Run(fmt.Sprint("seed ", seed, " ", role), func(t *testing.T) {
			inCalm(t, uint64(seed), time.Hour, func(w *world) {
				time.Sleep(5 * time.Second) // placement settles
				w.expectTakeover(failed, func() {
					w.moveReplicaUntil(role)
					time.Sleep(time.Duration(seed/6%16) * time.Millisecond)
					w.net.Pause(name(failed))
				})
			}, withTwoReplicas, func(w *world) { w.parts = 1 })
		})
	}
}

// moveReplicaUntil drains a node of partition 0, and returns when a replica has the given role.
func (w *world) moveReplicaUntil(role meta.Role) {
	n := w.node(0).node
	n.ProposeMeta(meta.Command{Kind: meta.Drain, ID: n.Meta().Partitions[0].Replicas[w.rnd.IntN(2)].Node}, func(error) {})
	for range 10_000 {
		if slices.ContainsFunc(n.Meta().Partitions[0].Replicas, func(r meta.Replica) bool { return r.Role == role }) {
			return
		}
		time.Sleep(time.Millisecond)
	}
	w.t.Errorf("no replica became %s", role)
}
