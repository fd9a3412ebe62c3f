package placement

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/test/suite"
)

// newScrambledLab returns a healthy cluster with random node IDs and random leaders.
func newScrambledLab(t *testing.T, rng *rand.Rand, nodes, partitions, replicas int) *trafficLab {
	l := &trafficLab{T: t, state: meta.New(), seen: Observations{Nodes: map[NodeID]Health{}, DeadAfter: time.Hour}}
	apply := func(c meta.Command) {
		var err error
		if l.state, err = meta.Apply(l.state, c); err != nil {
			t.Fatal(err)
		}
	}
	apply(meta.Command{Kind: meta.Born, Birth: &meta.Birth{ClusterID: "c", Partitions: partitions, Replicas: replicas, Expect: nodes}})
	for range nodes {
		apply(meta.Command{Kind: meta.Join, Node: &meta.Node{ID: fmt.Sprintf("%x", rng.Uint64()), Incarnation: 1, Lineage: 1, Version: meta.OldestProtocol}})
	}
	apply(Plan(l.state, &l.seen)[0].Command)
	for _, part := range l.state.Partitions {
		g := Group{Leader: part.Replicas[rng.IntN(len(part.Replicas))].Node, Epoch: part.Epoch}
		for _, r := range part.Replicas {
			g.Servers = append(g.Servers, Server{r.Node, r.Generation, true, true, true})
		}
		l.seen.Partitions = append(l.seen.Partitions, g)
	}
	return l
}

func (l *trafficLab) led() map[NodeID]int { return (&planner{state: l.state, seen: &l.seen}).led() }

// squares is the sum of the squared leader counts, which is smallest for the most even distribution.
func squares(led map[NodeID]int) (sum int) {
	for n := range maps.Values(led) {
		sum += n * n
	}
	return sum
}

// evenest computes the best distribution from scratch, by bipartite matching with a rising limit per node.
func (l *trafficLab) evenest() map[NodeID]int {
	leader, led := make([]NodeID, len(l.state.Partitions)), map[NodeID]int{}
	for p, a := range l.seen.Affinities {
		if a.Node != "" {
			leader[p] = a.Node
			led[a.Node]++
		}
	}
	pinned := slices.Clone(leader)
	var assign func(p, limit int, tried map[NodeID]bool) bool
	assign = func(p, limit int, tried map[NodeID]bool) bool {
		for _, r := range l.state.Partitions[p].Replicas {
			if tried[r.Node] {
				continue
			}
			tried[r.Node] = true
			free := led[r.Node] < limit
			if free {
				led[r.Node]++
			}
			for q := 0; !free && q < len(leader); q++ {
				free = leader[q] == r.Node && pinned[q] == "" && assign(q, limit, tried)
			}
			if free {
				leader[p] = r.Node
				return true
			}
		}
		return false
	}
	for limit := 1; slices.Contains(leader, ""); limit++ {
		for p := range leader {
			if leader[p] == "" {
				assign(p, limit, map[NodeID]bool{})
			}
		}
	}
	return led
}

// balance executes plans until they are empty, and drops a third of the orders. It fails if the leaders return to an
// earlier assignment, or if a leader leaves the node that its traffic favors.
func (l *trafficLab) balance(rng *rand.Rand) {
	l.Helper()
	visited := map[string]bool{}
	for steps := Plan(l.state, &l.seen); len(steps) > 0; steps = Plan(l.state, &l.seen) {
		moved := false
		for _, s := range steps {
			if s.Action != Transfer || DesiredLeader(l.state, l.seen.Affinities, s.Partition, s.Leader) == s.Leader {
				l.Fatalf("unexpected step %+v", s)
			}
			if rng.IntN(3) > 0 {
				l.seen.Partitions[s.Partition].Leader, moved = s.Replica.Node, true
			}
		}
		if assignment := fmt.Sprint(l.seen.Partitions); moved && visited[assignment] {
			l.Fatalf("the leaders oscillate: %+v", steps)
		} else if moved {
			visited[assignment] = true
		}
	}
}

func TestLeadersBecomeAsEvenAsTheReplicasAllow(t *testing.T) {
	rng := rand.New(rand.NewPCG(suite.Seed(t), 1))
	for nodes := 2; nodes <= 24; nodes++ {
		for _, pins := range []int{0, 5} {
			partitions, replicas := []int{8, 16, 32}[rng.IntN(3)], 2+rng.IntN(2)
			l := newScrambledLab(t, rng, nodes, partitions, replicas)
			l.seen.Affinities = make([]Affinity, partitions)
			for _, p := range rng.Perm(partitions)[:pins] {
				l.seen.Affinities[p].Node = l.state.Partitions[p].Replicas[0].Node
			}
			l.balance(rng)
			if got, want := l.led(), l.evenest(); squares(got) != squares(want) {
				t.Errorf("%d nodes, %d partitions, %d replicas, %d affinities: the nodes lead %v, want %v", nodes, partitions, replicas, pins,
					slices.Sorted(maps.Values(got)), slices.Sorted(maps.Values(want)))
			}
		}
	}
}

func TestChainOfTransfersWaitsForACalmCluster(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	var l *trafficLab
	for range 100 { // until only a chain improves the leaders
		l = newScrambledLab(t, rng, 16, 16, 3)
		for steps := Plan(l.state, &l.seen); len(steps) > 0; steps = Plan(l.state, &l.seen) {
			s, led := steps[0], l.led()
			if led[s.Leader]-led[s.Replica.Node] < 2 {
				wantNoChain(l, s)
				return
			}
			l.seen.Partitions[s.Partition].Leader = s.Replica.Node
		}
	}
	t.Fatal("no cluster needed a chain")
}

func wantNoChain(l *trafficLab, next Step) {
	other := (next.Partition + 1) % len(l.seen.Partitions)
	for name, disturb := range map[string]func(o *Observations){
		"a feed is open":      func(o *Observations) { o.Streaming = true },
		"a leader is unknown": func(o *Observations) { o.Partitions[other].Leader = "" },
		"a node is down":      func(o *Observations) { o.Nodes[next.Replica.Node] = Health{DeadFor: time.Second} },
	} {
		o := l.seen
		o.Nodes, o.Partitions = map[NodeID]Health{}, slices.Clone(o.Partitions)
		disturb(&o)
		if steps := Plan(l.state, &o); len(steps) > 0 {
			l.Errorf("%s: got %+v, want no step", name, steps)
		}
	}
}
