package chaos

import (
	"math/rand/v2"
	"time"

	"github.com/cachedserver/cached/protocol"
)

// chooseReadMode puts two seeds in seven in read-mostly mode. No other choice depends on that
// remainder, so the mode combines with all of them. It must be called before start.
func (w *world) chooseReadMode() {
	if w.replicas != 1 && useReadMostly(w.seed%7 == 1 || w.seed%7 == 3) {
		w.readMostly = w.newReadMostly()
	}
}

func (w *world) newReadMostly() *readMostly {
	return &readMostly{seed: w.seed, nodes: len(w.nodes), pause: 10 * time.Millisecond, leaseReads: w.leaseReads,
		pipeline: func(node int, commands [][]string) {
			w.at(node, func(n *simulated, out *protocol.Writer) {
				var calls [][][]byte
				for _, words := range commands {
					calls = append(calls, toArgs(words))
				}
				n.pipeline(new(protocol.Writer), calls)
				out.OK()
			})
		},
		newClient: func(id int) func(int) stage {
			rnd := rand.New(rand.NewPCG(w.seed, uint64(id)+700))
			return func(node int) stage {
				if !w.admitsClients(node) {
					return nil
				}
				return &visit{w: w, node: node, rnd: rnd}
			}
		}}
}

// admitsClients stands for the server's admission. Before it, a node may not know that the cluster can
// check an MGET against transactions.
func (w *world) admitsClients(i int) bool {
	n := w.node(i)
	if n == nil {
		return false
	}
	self := n.node.Meta().Nodes[name(i)]
	return self != nil && self.Incarnation == n.node.Incarnation()
}

func (w *world) leaseReads() (sum int64) {
	for _, i := range w.running() {
		served := w.node(i).log.LeaseReads()
		sum += served
	}
	return sum
}

// withClients runs faults while clients work. In read-mostly mode, that mode's clients replace
// two thirds of them.
func (w *world) withClients(clients int, work func(id int, stop chan struct{}), faults func()) {
	if w.readMostly == nil || clients == 0 {
		defer w.startClients(clients, work)()
		faults()
		return
	}
	defer w.startClients((clients+2)/3, work)()
	defer w.startClients(1, w.driftClocks)()
	for _, violation := range w.readMostly.during(faults) {
		w.t.Error(violation)
	}
}

// driftClocks changes the rates of the nodes' lease clocks until stop is closed.
func (w *world) driftClocks(_ int, stop chan struct{}) {
	rnd := rand.New(rand.NewPCG(w.seed, 8))
	for running := true; running; {
		for _, i := range w.running() {
			w.net.SetClockRate(name(i), clockRate(rnd))
		}
		running = sleepUnlessStopped(time.Duration(rnd.IntN(4000))*time.Millisecond, stop)
	}
}
