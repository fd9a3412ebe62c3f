package group_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/cespare/xxhash/v2"

	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/cluster/group"
)

// The model of one register: set, cas, get. The output of an operation whose
// outcome is unknown is "?".
type call struct{ kind, key, value, expects string }

var registers = porcupine.Model{
	Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
		byKey := map[string][]porcupine.Operation{}
		for _, o := range history {
			k := o.Input.(call).key
			byKey[k] = append(byKey[k], o)
		}
		var parts [][]porcupine.Operation
		for _, p := range byKey {
			parts = append(parts, p)
		}
		return parts
	},
	Init: func() any { return "" },
	Step: func(state, input, output any) (bool, any) {
		s, c, out := state.(string), input.(call), output.(string)
		switch c.kind {
		case "set":
			return true, c.value
		case "get":
			return out == s, s
		}
		hit := s == c.expects
		if out != "?" && (out == "yes") != hit {
			return false, s
		}
		if hit {
			s = c.value
		}
		return true, s
	},
	DescribeOperation: func(input, output any) string { return fmt.Sprint(input, " -> ", output) },
}

// story is one history of clients, nodes and what befalls them.
type story struct {
	*lab
	rnd     *rand.Rand
	seed    uint64
	mu      sync.Mutex
	alive   map[string]*replica
	history []porcupine.Operation
	leases  atomic.Int64              // reads served by a lease
	asked   sync.WaitGroup            // operations, answered or not
	disks   map[string]*simulatedDisk // nil: the group lives in memory
}

func (s *story) members() []*replica {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []*replica
	for _, n := range abc {
		if r := s.alive[n]; r != nil {
			all = append(all, r)
		}
	}
	return all
}

func (s *story) record(client int, c call, out string, begun time.Duration) {
	end := s.now()
	if out == "?" {
		end = time.Hour
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.history = append(s.history, porcupine.Operation{ClientId: client, Input: c, Output: out, Call: int64(begun), Return: int64(end)})
}

// patience is how long a client waits for an answer. Whoever waits as long as it takes
// for a leader that is cut off reads nothing stale from it meanwhile.
const patience = 50 * time.Millisecond

// client sends operations to whoever says that it leads, old leaders too.
func (s *story) client(n int, rnd *rand.Rand, until time.Duration) {
	unanswered := map[visit]chan struct{}{}
	for i := 0; s.now() < until; i++ {
		time.Sleep(time.Duration(rnd.IntN(int(20 * time.Millisecond))))
		all := s.members()
		if len(all) == 0 {
			continue
		}
		r := all[rnd.IntN(len(all))]
		// Keys of their own for each second keep the search for an order short.
		c := call{kind: "get", key: fmt.Sprint(s.now()/time.Second, ".", rnd.IntN(6))}
		strict, writes := rnd.IntN(4) == 0, rnd.IntN(2) == 0
		if writes {
			c.kind, c.value = "set", fmt.Sprint(n, ".", i)
			if rnd.IntN(2) == 0 {
				c.kind, c.expects = "cas", r.machine.get(c.key)
			}
		}
		v := visit{r, writes}
		if last := unanswered[v]; last != nil {
			select {
			case <-last:
			default:
				s.glance(n, r, c.key)
				continue
			}
		}
		ended := make(chan struct{})
		s.asked.Go(func() {
			defer close(ended)
			s.ask(n, r, c, strict)
		})
		select {
		case <-ended:
		case <-time.After(patience):
			unanswered[v] = ended
		}
	}
}

// visit is what a client has not asked for twice before there is an answer.
type visit struct {
	at     *replica
	writes bool
}

// ask does an operation and waits for its outcome.
func (s *story) ask(n int, r *replica, c call, strict bool) {
	begun := s.now()
	if c.kind == "get" {
		if !strict && s.glance(n, r, c.key) {
			return
		}
		if v, err := r.read(c.key, true); err == nil {
			s.record(n, c, v, begun)
		}
		return
	}
	out, err := r.do(op{Kind: c.kind, Key: c.key, Value: c.value, Expects: c.expects})
	switch {
	case err == nil:
		s.record(n, c, out, begun)
	case errors.Is(err, group.ErrUnknown):
		s.record(n, c, "?", begun)
	}
}

// glance reads if a lease allows it.
func (s *story) glance(n int, r *replica, key string) bool {
	begun := s.now()
	v, ok := r.glance(key)
	if ok {
		s.record(n, call{kind: "get", key: key}, v, begun)
		s.leases.Add(1)
	}
	return ok
}

// trouble does one thing to the nodes, and mends it after a while.
func (s *story) trouble(round int) {
	all := s.members()
	r := all[s.rnd.IntN(len(all))]
	for _, lead := range all { // mostly the leader
		if lead.Readable() && s.rnd.IntN(3) > 0 {
			r = lead
		}
	}
	last := time.Duration(100+s.rnd.IntN(1900)) * time.Millisecond
	kinds := 6
	if s.disks != nil {
		kinds += diskTroubles
	}
	switch kind := s.rnd.IntN(kinds); kind {
	case 0:
		s.sim.Pause(r.node)
	case 1:
		s.sim.Partition([]string{r.node}, nodesOf(others(all, r)))
	case 2:
		for _, o := range others(all, r) {
			s.sim.Cut(r.node, o.node)
		}
	case 3:
		for _, o := range others(all, r) {
			s.sim.Cut(o.node, r.node)
		}
	case 4:
		s.handOver(r, others(all, r))
	case 5:
		s.replace(r, round+2)
	default:
		s.diskTrouble(kind-6, r, last)
	}
	time.Sleep(last)
	for _, n := range abc {
		s.sim.Resume(n)
	}
	s.sim.HealAll()
	s.replaceBroken(1000 + round)
}

// handOver has a leader tell another to take over, and half of the time it is cut off while it does.
func (s *story) handOver(from *replica, others []*replica) {
	if len(others) == 0 {
		return
	}
	to := others[s.rnd.IntN(len(others))]
	s.asked.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = from.TransferLeadership(ctx, to.id)
	})
	if s.rnd.IntN(2) == 0 {
		time.Sleep(time.Duration(s.rnd.IntN(int(20 * time.Millisecond))))
		s.sim.Partition([]string{from.node}, nodesOf(others))
	}
}

// replace kills a replica and brings in its next life, empty.
func (s *story) replace(r *replica, life int) {
	r.kill()
	s.mu.Lock()
	delete(s.alive, r.node)
	s.mu.Unlock()
	if old := s.disks[r.node]; old != nil {
		_ = old.log.Close() // it may have failed for good
		s.disks[r.node] = newSimulatedDisk(life)
	}
	next := s.open(r.node, life, nil, patient(r.node, s.seed), s.onDisk(r.node))
	s.mu.Lock()
	s.alive[r.node] = next
	s.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	for done := false; !done && ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		for _, lead := range s.members() {
			if !lead.Readable() {
				continue
			}
			if _, err := lead.Remove(ctx, r.id, 0); err != nil && !errors.Is(err, group.ErrStep) {
				continue
			}
			if _, err := lead.AddLearner(ctx, next.id, 0); err != nil && !errors.Is(err, group.ErrStep) {
				continue
			}
			_, err := lead.Promote(ctx, next.id, 0)
			server, _ := lead.Configuration().Find(next.id)
			done = err == nil || server.Voter
		}
	}
	if ctx.Err() != nil {
		s.explain()
		s.t.Errorf("%s is not a voter after 30 s", next.id)
	}
}

// explain logs how the replicas stand.
func (s *story) explain() {
	for _, m := range s.members() {
		lead, term := m.Leader()
		s.t.Logf("%s: leader %q in %d, leads %d, configuration %v, broken: %v, progress %+v", m.id, lead, term, m.Leads(), m.Configuration(), m.brokenBy(), m.Progress())
	}
}

// answered waits for the answers that clients did not wait for.
func (s *story) answered() {
	all := make(chan struct{})
	go func() {
		defer close(all)
		s.asked.Wait()
	}()
	select {
	case <-all:
	case <-time.After(time.Minute):
		s.explain()
		s.t.Error("operations have no outcome a minute after all is well")
	}
}

// patient gives one node a longer heartbeat timeout in some stories: it goes on
// to think that it leads when the others have elected another long ago, so that
// only the lease stands between it and stale reads.
func patient(node string, seed uint64) func(*group.Options) {
	return func(o *group.Options) {
		if seed%3 == 0 && node == "a" {
			o.Timings = group.Timings{Heartbeat: 1200 * time.Millisecond, Lease: 300 * time.Millisecond, VoteLease: 450 * time.Millisecond}
		}
	}
}

func play(t *testing.T, seed uint64, length time.Duration) (history []porcupine.Operation, leases int64) {
	synctest.Test(t, func(t *testing.T) {
		rnd := rand.New(rand.NewPCG(seed, 1))
		o := sim.Options{Seed: seed, MinDelay: 100 * time.Microsecond, MaxDelay: time.Duration(1+rnd.IntN(20)) * time.Millisecond}
		if seed%2 == 0 {
			o.Loss, o.Duplicate, o.Reorder, o.Hold = 0.01, 0.02, 0.05, 200*time.Millisecond
		}
		s := &story{lab: newLab(t, o), rnd: rnd, seed: seed, alive: map[string]*replica{}}
		s.budget = 16 << 10
		defer s.closeDisks()
		defer s.close()
		if seed%4 == 1 {
			s.disks = map[string]*simulatedDisk{}
		}
		for _, n := range abc {
			if s.disks != nil {
				s.disks[n] = newSimulatedDisk(1)
			}
			s.alive[n] = s.open(n, 1, ids(abc...), patient(n, seed), s.onDisk(n))
		}
		var wg sync.WaitGroup
		for n := range 5 {
			rnd := rand.New(rand.NewPCG(seed, uint64(n)+2))
			wg.Go(func() { s.client(n, rnd, length) })
		}
		for round := 0; s.now() < length-3*time.Second; round++ {
			time.Sleep(time.Duration(s.rnd.IntN(1500)) * time.Millisecond)
			s.trouble(round)
		}
		wg.Wait()
		s.answered()
		for _, r := range s.all {
			r.machine.check(t)
		}
		history, leases = s.history, s.leases.Load()
	})
	return history, leases
}

// try plays a seed and looks at its history.
func try(t *testing.T, seed int, length time.Duration) (operations, leases int) {
	defer func() {
		if t.Failed() {
			t.Logf("GROUP_SEED=%d plays it again; see tests/internal/seeded", seed)
		}
	}()
	history, leased := play(t, uint64(seed), length)
	switch porcupine.CheckOperationsTimeout(registers, history, 20*time.Second) {
	case porcupine.Illegal:
		t.Error("not linearizable")
	case porcupine.Unknown:
		t.Errorf("%d operations could not be judged in time", len(history))
	}
	t.Logf("seed %d: %d operations, print %x", seed, len(history), xxhash.Sum64String(fmt.Sprint(history)))
	return len(history), int(leased)
}

// TestHistoriesUnderFaultsAreLinearizable plays GROUP_SEEDS=n seeds from GROUP_SEED on.
func TestHistoriesUnderFaultsAreLinearizable(t *testing.T) {
	first, seeds := number("GROUP_SEED", 1), number("GROUP_SEEDS", 1)
	operations, leases := 0, 0
	for seed := first; seed < first+seeds; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			o, l := try(t, seed, 20*time.Second)
			operations, leases = operations+o, leases+l
		})
	}
	t.Logf("%d operations, %d reads by lease", operations, leases)
	if leases == 0 || operations < 100*seeds {
		t.Error("too little happened")
	}
}

// TestShortHistories plays many short ones, GROUP_SHORT=n from GROUP_SEED on.
func TestShortHistories(t *testing.T) {
	side := runtime.GOMAXPROCS(0) // so many at a time
	first, seeds := number("GROUP_SEED", 1), number("GROUP_SHORT", 10)
	for i := range side {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			for seed := first + i; seed < first+seeds && !t.Failed(); seed += side {
				try(t, seed, 3500*time.Millisecond)
			}
		})
	}
}

func number(name string, otherwise int) int {
	if n, err := strconv.Atoi(os.Getenv(name)); err == nil {
		return n
	}
	return otherwise
}
