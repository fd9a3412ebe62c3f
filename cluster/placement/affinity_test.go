package placement

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
)

// trafficLab runs FollowTraffic and Plan once per second on a healthy cluster, and carries out the transfers.
type trafficLab struct {
	*testing.T
	state *meta.State
	seen  Observations
}

func newTrafficLab(t *testing.T, nodes, partitions int) *trafficLab {
	l := &trafficLab{T: t, state: meta.New(), seen: Observations{Nodes: map[NodeID]Health{}, DeadAfter: time.Hour}}
	apply := func(c meta.Command) {
		var err error
		if l.state, err = meta.Apply(l.state, c); err != nil {
			t.Fatal(err)
		}
	}
	apply(meta.Command{Kind: meta.Born, Birth: &meta.Birth{ClusterID: "c", Partitions: partitions, Replicas: 3, Expect: nodes}})
	for i := range nodes {
		apply(meta.Command{Kind: meta.Join, Node: &meta.Node{ID: fmt.Sprint("n", i), Incarnation: 1, Lineage: 1, Version: meta.OldestProtocol}})
	}
	apply(Plan(l.state, &l.seen)[0].Command)
	for _, part := range l.state.Partitions {
		g := Group{Leader: part.Replicas[0].Node, Epoch: part.Epoch}
		for _, r := range part.Replicas {
			g.Servers = append(g.Servers, Server{r.Node, r.Generation, true, true, true})
		}
		l.seen.Partitions = append(l.seen.Partitions, g)
	}
	l.run(10, nil)
	return l
}

func (l *trafficLab) run(seconds int, traffic map[NodeID]*meta.Traffic) (transfers int) {
	l.seen.Traffic = traffic
	for range seconds {
		l.seen.Affinities = FollowTraffic(l.state, &l.seen, time.Second, 10*time.Second)
		for _, s := range Plan(l.state, &l.seen) {
			if s.Action == Transfer {
				l.seen.Partitions[s.Partition].Leader = s.Replica.Node
				transfers++
			}
		}
	}
	return transfers
}

// plain returns traffic in which node i receives rates[i] requests for each partition.
func (l *trafficLab) plain(rates ...int64) map[NodeID]*meta.Traffic {
	traffic := map[NodeID]*meta.Traffic{}
	for i, rate := range rates {
		t := &meta.Traffic{Seconds: 1}
		for p := range l.state.Partitions {
			t.Loads = append(t.Loads, meta.Load{Partition: p, Plain: rate})
		}
		traffic[fmt.Sprint("n", i)] = t
	}
	return traffic
}

func withTransactions(traffic map[NodeID]*meta.Traffic, rate int64, partitions ...int) map[NodeID]*meta.Traffic {
	t := traffic["n0"]
	for i, p := range partitions {
		t.Loads[p].Spanning += rate
		if i > 0 {
			t.Links = append(t.Links, meta.Link{Home: partitions[0], Other: p, Count: rate})
		}
	}
	return traffic
}

func (l *trafficLab) wantLeads(node NodeID, least, most int) {
	l.Helper()
	if led := (&planner{state: l.state, seen: &l.seen}).led(); led[node] < least || led[node] > most {
		l.Fatalf("leaders per node are %v, want %d to %d on %s", led, least, most, node)
	}
}

func (l *trafficLab) wantStable(seconds int, traffic map[NodeID]*meta.Traffic) {
	l.Helper()
	if n := l.run(seconds, traffic); n > 0 {
		l.Fatalf("%d leaders moved, want none", n)
	}
}

func TestLeadersFollowSustainedTraffic(t *testing.T) {
	l := newTrafficLab(t, 3, 16)
	l.wantStable(9, l.plain(700, 200, 100))
	l.run(6, l.plain(700, 200, 100))
	l.wantLeads("n0", 16, 16)
	l.wantStable(100, l.plain(560, 440)) // these two would not attract a leader
	l.wantStable(100, l.plain(30))
	l.wantStable(50, nil)
	l.wantStable(9, l.plain(0, 1000))
	l.run(6, l.plain(0, 1000))
	l.wantLeads("n1", 16, 16)
	l.seen.Affinities = nil // a new controller
	l.wantStable(30, l.plain(0, 1000))
}

func TestLeadersStaySpread(t *testing.T) {
	l := newTrafficLab(t, 3, 16)
	routed := l.plain(100)
	for p := range routed["n0"].Loads {
		routed["n0"].Loads[p].Routed = 1000
	}
	sampled := l.plain(100, 0)
	sampled["n0"].Weight, sampled["n1"].Loads[0].Routed = 100, 1e6
	for name, phases := range map[string][2]map[NodeID]*meta.Traffic{
		"light use":         {l.plain(30), l.plain(30)},
		"single samples":    {sampled, sampled},
		"even traffic":      {l.plain(900, 900, 900), l.plain(900, 900, 900)},
		"narrow majority":   {l.plain(560, 440), l.plain(560, 440)},
		"alternating nodes": {l.plain(1000), l.plain(0, 1000)},
		"cluster clients":   {routed, routed},
		"rare transactions": {withTransactions(l.plain(900, 900), 20, 0, 1, 2, 3, 4, 5, 6), nil},
	} {
		t.Run(name, func(t *testing.T) {
			l := newTrafficLab(t, 3, 16)
			for i := range 10 {
				l.wantStable(8, phases[i%2])
			}
		})
	}
}

func TestLeadersSpreadAgain(t *testing.T) {
	for name, change := range map[string]func(*trafficLab){
		"even traffic": func(l *trafficLab) { l.run(15, l.plain(500, 500)) },
		"no traffic":   func(l *trafficLab) { l.run(65, nil) },
		"setting":      func(l *trafficLab) { l.seen.IgnoreTraffic = true; l.run(4, l.plain(1000)) },
	} {
		t.Run(name, func(t *testing.T) {
			l := newTrafficLab(t, 3, 16)
			l.run(15, l.plain(1000))
			l.wantLeads("n0", 16, 16)
			change(l)
			l.wantLeads("n0", 5, 6)
		})
	}
}

func TestBalancingWaitsWhileStreaming(t *testing.T) {
	l := newTrafficLab(t, 3, 16)
	for p := range l.seen.Partitions {
		l.seen.Partitions[p].Leader = "n0"
	}
	l.seen.Streaming = true
	l.wantStable(20, nil)
	l.seen.Streaming = false
	l.run(20, nil)
	l.wantLeads("n0", 5, 6)
}

func TestTrafficDoesNotMoveLeadersWhileStreaming(t *testing.T) {
	l := newTrafficLab(t, 3, 16)
	l.seen.Streaming = true
	l.wantStable(100, l.plain(1000))
	l.seen.Streaming = false
	l.run(15, l.plain(1000))
	l.wantLeads("n0", 16, 16)
	l.seen.Streaming = true
	l.wantStable(100, nil)
	l.seen.Affinities = nil // a new controller
	l.wantStable(1, l.plain(1000))
	l.wantStable(100, l.plain(0, 1000))
	l.seen.Nodes["n0"] = Health{Alive: true} // it is shutting down
	l.run(5, l.plain(1000))
	l.wantLeads("n0", 0, 0)
}

func TestTrafficIsIgnored(t *testing.T) {
	for name, prepare := range map[string]func(l *trafficLab, node NodeID){
		"with Sentinel":      func(l *trafficLab, _ NodeID) { l.state.Designated.Node = "n1" },
		"at a draining node": func(l *trafficLab, node NodeID) { l.state.Nodes[node].State = meta.Draining },
		"at a stopping node": func(l *trafficLab, node NodeID) { l.seen.Nodes[node] = Health{Alive: true} },
		"at a learner":       func(l *trafficLab, node NodeID) { l.state.Partitions[0].Find(node).Role = meta.Learner },
	} {
		t.Run(name, func(t *testing.T) {
			l := newTrafficLab(t, 3, 1)
			l.seen.Partitions[0].Leader = "n1"
			prepare(l, "n0")
			l.wantStable(30, l.plain(1000))
		})
	}
}

func TestLinkedPartitionsGetOneLeader(t *testing.T) {
	for seed := range uint64(60) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		l := newTrafficLab(t, 3+rnd.IntN(4), 16)
		set := rnd.Perm(16)[:2+rnd.IntN(1+rnd.IntN(15))]
		traffic := withTransactions(l.plain(100+900*rnd.Int64N(2), 100, 100), 200, set...)
		l.run(20, traffic)
		l.wantStable(30, traffic)
		holdsAll := func(node NodeID) bool {
			return !slices.ContainsFunc(set, func(p int) bool { return l.state.Partitions[p].Find(node) == nil })
		}
		split := slices.ContainsFunc(set, func(p int) bool { return l.seen.Partitions[p].Leader != l.seen.Partitions[set[0]].Leader })
		if split && slices.ContainsFunc(l.state.NodeIDs(), holdsAll) {
			t.Errorf("seed %d: partitions %v have several leaders", seed, set)
		}
	}
}

// spreadTransactions returns traffic in which each of three nodes receives 1,000 requests per partition, of
// which its followers serve leased. All partitions take part in transactions at the given rate.
func (l *trafficLab) spreadTransactions(rate, leased int64) map[NodeID]*meta.Traffic {
	traffic := l.plain(1000, 1000, 1000)
	var all []int
	for p := range l.state.Partitions {
		all = append(all, p)
		for node, t := range traffic { // order: each node has its own counts
			if node != l.seen.Partitions[p].Leader {
				t.Loads[p].Leased = leased
			}
		}
	}
	return withTransactions(traffic, rate, all...)
}

// wantOneLeader returns the node that leads all partitions.
func (l *trafficLab) wantOneLeader() NodeID {
	l.Helper()
	node := l.seen.Partitions[0].Leader
	l.wantLeads(node, len(l.state.Partitions), len(l.state.Partitions))
	return node
}

func TestTransactionsGatherLeadersUnderSpreadTraffic(t *testing.T) {
	l := newTrafficLab(t, 3, 16)
	l.run(15, l.spreadTransactions(200, 0))
	first := l.wantOneLeader()
	l.wantStable(100, l.spreadTransactions(100, 0)) // this rate would not gather them

	l.seen.Nodes[first] = Health{Alive: true, MayLead: true, Unhealthy: true}
	l.run(20, l.spreadTransactions(200, 0))
	if l.wantOneLeader() == first {
		t.Fatalf("the slow node %s still leads", first)
	}
	delete(l.seen.Nodes, first)
	l.wantStable(100, l.spreadTransactions(200, 0))

	l.run(20, l.spreadTransactions(0, 0))
	l.wantLeads(first, 5, 6)
}

func TestLeasedReadsDoNotOutweighTransactions(t *testing.T) {
	l := newTrafficLab(t, 3, 16)
	l.wantStable(30, l.spreadTransactions(80, 0))
	l.run(15, l.spreadTransactions(80, 900))
	node := l.wantOneLeader()
	l.wantStable(100, l.spreadTransactions(80, 900))
	l.wantStable(100, l.spreadTransactions(80, 0)) // the followers have lost their leases
	l.run(20, l.spreadTransactions(0, 900))
	l.wantLeads(node, 5, 6)
}

func TestRandomTransactionsNearTheThresholdCauseFewTransfers(t *testing.T) {
	for _, perSecond := range []int{64, 80, 96, 160} { // minSpanning corresponds to about 85
		l, rnd, transfers := newTrafficLab(t, 3, 16), rand.New(rand.NewPCG(1, 1)), 0
		for range 150 {
			traffic := l.plain(30, 30, 30)
			traffic["n0"].Seconds, traffic["n0"].Weight = 2, 64
			for range 2 * perSecond {
				if pair := []int{rnd.IntN(16), rnd.IntN(16)}; pair[0] != pair[1] {
					withTransactions(traffic, 1, pair...)
				}
			}
			transfers += l.run(2, traffic)
		}
		if transfers > 2*16 {
			t.Errorf("%d transactions per second: %d leaders moved in five minutes", perSecond, transfers)
		}
		if perSecond >= 96 {
			l.wantOneLeader()
		}
	}
}

func TestLightlyUsedPartitionsFollowABusyQueue(t *testing.T) {
	l := newTrafficLab(t, 3, 16)
	traffic := withTransactions(l.plain(0), 30, 0, 1, 2)
	for p := range 3 {
		traffic["n0"].Loads[p].Plain = 30
	}
	for p := 3; p < 15; p++ { // the script builds the names of its job keys
		withTransactions(traffic, 2, 0, p)
	}
	l.run(15, traffic)
	l.wantLeads("n0", 15, 15)
}

func TestOnlyVotersAttractLeaders(t *testing.T) {
	l := newTrafficLab(t, 6, 16)
	l.run(20, l.plain(1000))
	l.wantLeads("n0", 8, 8)
	l.wantStable(100, l.plain(1000))
}
