package chaos

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
)

// chooseLayout replaces 16 partitions with partitions auto for half of the seeds. It must be called before start.
// A split sleeps while it holds a mutex, which stops virtual time in the standard runtime.
func (w *world) chooseLayout() {
	w.auto = sim.Seeded && cmp.Or(w.parts, shares) == shares && rand.New(rand.NewPCG(w.seed, 9)).IntN(2) == 0
}

// maybeSplit may start a split, and returns at a random step of it. It always tries in the last round.
func (w *world) maybeSplit(roundsLeft int) {
	if !w.auto || w.rnd.IntN(roundsLeft) > 0 {
		return
	}
	all := w.running()
	go w.split(all[w.rnd.IntN(len(all))])
	time.Sleep(time.Duration(w.rnd.IntN(200)) * time.Millisecond)
}

// split makes one attempt, which node i coordinates.
func (w *world) split(i int) {
	w.ask(i, func(n *simulated, _ *protocol.Writer) {
		w.notes.fault("split by %s: %v", name(i), n.node.Split(context.Background(), layout.Durable))
	})
}

// sessions admits and pauses the clients of a simulated node as a server does. It implements cluster.Splitter.
type sessions struct {
	node     *simulated
	index    int
	admitted atomic.Bool
	paused   atomic.Bool
	busy     atomic.Int32
	pausing  chan struct{} // closed during a pause
}

// run runs a client's command, or writes the error that a server returns instead.
func (s *sessions) run(out *protocol.Writer, command func(*simulated, *protocol.Writer)) {
	n := s.node
	for end := time.Now().Add(cmp.Or(n.world.timeout, writeTimeout)); (n.world.auto || n.world.trial != nil) && !s.ready(); time.Sleep(5 * time.Millisecond) {
		if n.isDead() || time.Now().After(end) {
			out.Error(protocol.Error("CLUSTERDOWN The node is starting or paused"))
			return
		}
	}
	if n.isDead() { // it crashed during the wait, and a closed node would never answer
		return
	}
	s.busy.Add(1) // the seeded runtime does not preempt
	defer s.busy.Add(-1)
	command(n, out)
}

func (s *sessions) ready() bool {
	if n := s.node; n.world.admitsClients(s.index) && len(n.node.Topology().Partitions) == len(n.node.Meta().Partitions) &&
		n.node.Topology().Layout().Durable().Rules().Equal(n.node.Meta().Colocation.Rules) {
		s.admitted.Store(true)
	}
	return s.admitted.Load() && !s.paused.Load()
}

func (s *sessions) step(name string) { s.node.world.trial.reach(s.index, "step "+name) }

func (s *sessions) CheckSplit() error {
	if !s.paused.Load() {
		s.step("check")
		return nil
	}
	s.step("sealed")
	if s.node.world.trial.refuses(s.index) {
		return errors.New("a backup is running")
	}
	return nil
}

func (s *sessions) Pause(ctx context.Context) error {
	s.node.world.trial.reach(s.index, callerPhase("step")+" pause")
	if !s.paused.Swap(true) {
		close(s.pausing)
	}
	for ; s.busy.Load() > 0; time.Sleep(time.Millisecond) {
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	s.step("paused")
	return nil
}

func (s *sessions) Seal(ctx context.Context) error {
	s.step("seal")
	return s.node.log.Seal(ctx)
}

func (s *sessions) SetCache(count int, c meta.Cache) error { return s.node.log.SetCache(count, c) }

func (s *sessions) SetUnsplit(unsplit bool) error {
	s.step("open")
	return s.node.log.SetUnsplit(unsplit)
}

func (s *sessions) Resume() {
	s.step("resume")
	s.node.log.Unseal()
	if s.paused.Swap(false) {
		s.pausing = make(chan struct{})
	}
}

// await submits a call that may block, and writes its reply. A pause ends the call as its timeout would.
func (s *sessions) await(calls engine.Inflight, out *protocol.Writer) {
	answered := make(chan struct{})
	calls.Submit(func() { close(answered) })
	s.node.log.Flush()
	select {
	case <-answered:
	case <-s.pausing:
		calls.Abandon()
		<-answered
	}
	calls.Complete(out, func(int, *protocol.Writer, int) {})
}
