package chaos

import (
	"context"
	"fmt"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/tests/internal/jobledger"
)

// TestSimulatedJobsSurviveNodeFailures uses partitions auto for odd seeds, and 16 partitions for even ones.
func TestSimulatedJobsSurviveNodeFailures(t *testing.T) {
	if !sim.Seeded {
		t.Skip("needs the seeded runtime: make seeds runs it")
	}
	first, seeds := played(2)
	for seed := first; seed < first+seeds; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			dir := shm(t)
			synctest.Test(t, func(t *testing.T) { simulateJobs(t, uint64(seed), dir) })
		})
	}
}

func simulateJobs(t *testing.T, seed uint64, dir string) {
	w := newWorldOf(t, seed, dir, 0, 3)
	w.auto, w.logBytes, w.timeout = seed%2 == 1, 0, 10*time.Second
	defer w.end()
	w.start()
	ledger := jobledger.New(1500 * time.Millisecond)
	run := jobRun{jobledger.Start(ledger, len(w.nodes), seed, w.dialJobs), t, ledger, len(w.nodes)}
	defer run.Abort()
	faults := w.jobFaults()
	for round, f := range w.rnd.Perm(len(faults)) {
		nodes := w.rnd.Perm(len(w.nodes))
		w.leaderFirst(nodes)
		run.inject(faults[f], nodes[round%2])
	}
	report := run.check()
	w.compareReplicas()
	t.Logf("seed %d: %d nodes, %v of virtual time, %v", seed, len(w.nodes), ledger.Now(), report)
}

// jobFaults has no graceful fault, because simulated nodes have no connections to drain.
func (w *world) jobFaults() []jobFault {
	heal := func(int) {
		w.net.HealAll()
		time.Sleep(2 * time.Second) // until then, a node may report the state from before the fault
		w.ready(time.Minute)
	}
	restart := func(i int) {
		w.open(i)
		heal(i)
	}
	return []jobFault{
		{name: "crash", begin: w.crash, end: restart},
		{name: "crash and immediate restart", begin: func(i int) { w.crash(i); w.open(i) }, end: heal},
		{name: "crash during a drain", end: restart, begin: func(i int) {
			go w.node(i).node.Drain(context.Background()) //nolint:errcheck // the crash interrupts it
			time.Sleep(time.Duration(w.rnd.IntN(30)) * time.Millisecond)
			w.crash(i)
		}},
		{name: "isolation", end: heal, begin: func(i int) {
			w.net.Partition(others([]int{i}), others(slices.Delete(w.running(), i, i+1)))
		}},
	}
}

// simulatedJobConn runs commands as a session would. It implements jobledger.Conn.
type simulatedJobConn struct {
	world *world
	node  int
}

func (w *world) dialJobs(node int) (jobledger.Conn, error) {
	if !w.admitsClients(node) {
		return nil, fmt.Errorf("%s is not running", name(node))
	}
	return simulatedJobConn{w, node}, nil
}

func (simulatedJobConn) Close() {}

func (c simulatedJobConn) Do(pipeline [][]string) (protocol.Reply, error) {
	polls := false
	r, o := c.world.at(c.node, func(n *simulated, out *protocol.Writer) {
		transact := func(seed uint64, words ...string) {
			n.transact(&engine.Batch{Out: out}, &transaction{seed: seed, calls: [][][]byte{toArgs(words)}})
		}
		switch words := pipeline[len(pipeline)-1]; {
		case words[0] == "EXEC":
			transact(1, pipeline[1]...)
		case words[0] == "EVAL": // with seed 0, the leader runs it like a script
			transact(0, words[4], words[3])
		case n.spans(words):
			polls = true
			transact(0, words...)
		default:
			call, calls := n.prepare(out, 0, 1, toArgs(words)), n.log.NewInflight()
			call.Inflight = calls
			n.log.Propose(call)
			n.sessions.await(calls, out)
		}
	})
	if o != done && r.Kind != protocol.ErrorKind {
		return r, io.EOF
	}
	if polls && o == done && text(r.Elems[0]) == "" {
		time.Sleep(time.Second) // only sessions can block on several partitions
	}
	return r, nil
}
