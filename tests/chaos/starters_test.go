package chaos

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/command"
)

// soon is what a started node's question takes at most: a connection and the question
// are a few trips of 300 us, and the node's steward gathers news for 2 ms, twice. A
// greeting that waits until others hear by a heartbeat that it is a member takes up to 200 ms,
// and one that is lost is made good by what peers pass on every two seconds.
const soon = 20 * time.Millisecond

// TestAStartedNodeKnowsTheLeaders: who comes back knows who leads, in virtual time, as
// soon as it is a member, since it asks.
func TestAStartedNodeKnowsTheLeaders(t *testing.T) {
	suite.Long(t)
	dir := shm(t)
	synctest.Test(t, func(t *testing.T) {
		table, err := command.NewTable(command.Data())
		if err != nil {
			t.Fatal(err)
		}
		w := &world{t: t, dir: dir, rnd: rand.New(rand.NewPCG(1, 3)), seed: 1, table: table, notes: newNotes(), books: newLedger(),
			net: sim.New(sim.Options{Seed: 1, MinDelay: 50 * time.Microsecond, MaxDelay: 300 * time.Microsecond})}
		w.nodes = make([]*simulated, 3)
		defer w.end()
		for i := range w.nodes {
			w.open(i)
		}
		w.notes.fault("begun")
		w.ready(60 * time.Second)
		w.crash(2)
		time.Sleep(10 * time.Second)
		for round := range 5 {
			w.open(2)
			n := w.node(2).node
			member, told := time.Duration(0), time.Duration(0)
			for began := w.notes.now(); (member == 0 || told == 0) && w.notes.now() < began+time.Minute; time.Sleep(time.Millisecond) {
				top := n.Topology()
				if member == 0 && len(top.Partitions) > 0 && len(n.Meta().Nodes) == 3 && n.Meta().Nodes[n.ID()].Incarnation == n.Incarnation() {
					member = w.notes.now() - began
				}
				if told == 0 && knowsLeaders(n) { // which may be before it is a member
					told = w.notes.now() - began
				}
			}
			t.Logf("round %d: a member after %s, told after %s", round, member, told)
			if member == 0 || told == 0 || told-member > soon {
				t.Errorf("round %d: a member after %s, told after %s", round, member, told)
			}
			w.crash(2)
			time.Sleep(5 * time.Second)
		}
		w.open(2)
		w.ready(60 * time.Second)
	})
}

// knowsLeaders tells whether a node knows a leader of each partition.
func knowsLeaders(n *cluster.Node) bool {
	parts := n.Topology().Partitions
	for _, p := range parts {
		if p.Leader == "" {
			return false
		}
	}
	return len(parts) > 0
}
