package placement

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

// backlogFleet is a fleet whose last partition can have a backlog.
type backlogFleet struct {
	*fleet
	watch SurplusWatch
	now   time.Time
}

// hold keeps a backlog for some time, and returns the number of replicas that were assigned meanwhile.
func (f *backlogFleet) hold(backlog int64, d time.Duration) uint64 {
	before := f.state.Generation
	f.seen.Memory.Stored[len(f.state.Partitions)-1] = f.seen.Memory.Stored[0] + backlog
	for end := f.now.Add(d); f.now.Before(end); f.now = f.now.Add(5 * time.Second) {
		for _, s := range f.watch.Steps(f.state, f.seen.Memory, f.now) {
			f.execute(s)
			f.run()
		}
	}
	return f.state.Generation - before
}

// capacity returns the size that each partition can reach beside the backlog.
func (f *backlogFleet) capacity(backlog int64) (least int64) {
	least = 1 << 62
	for id, count := range DataShares(Current(f.state), 0) { // order: a minimum
		memory := f.state.Nodes[id].Memory
		if f.state.Partitions[15].Find(id) != nil {
			memory -= backlog
		}
		least = min(least, memory/int64(count*16))
	}
	return least
}

func TestLastingBacklogDisplacesOtherReplicas(t *testing.T) {
	for _, x := range []struct {
		zones  string
		larger int
		want   int64
	}{{"aaaaaa", 0, 125}, {"abcabc", 0, 125}, {"aaaaa", 1, 150}, {"abcabcabc", 3, 380}, {"aaaa", 0, 50}} {
		f := &backlogFleet{fleet: newFleet(t, 16, 3, x.zones, 2000)}
		for i := range x.larger {
			f.start("", x.zones[i:i+1], 4000)
		}
		f.settle()
		backlog, holders := int64(1400), Current(f.state)[15]
		if f.state.Nodes[holders[0]].Memory+f.state.Nodes[holders[1]].Memory+f.state.Nodes[holders[2]].Memory == 12000 {
			t.Fatalf("%+v: no small node has the backlog", x)
		}
		before := f.capacity(backlog)
		f.hold(backlog, time.Minute)
		f.settle()
		if got := f.capacity(backlog); got < x.want {
			t.Errorf("%+v: a partition can reach %d bytes, and %d before", x, got, before)
		}
		if moved := f.hold(backlog, 3*time.Hour); moved > 0 {
			t.Errorf("%+v: %d more replicas moved", x, moved)
		}
		for _, id := range f.state.NodeIDs() { // a rolling restart
			f.evicts = true // the nodes may already be overfull
			f.start(id, zoneOf(f.state, id), f.state.Nodes[id].Memory)
			f.run()
		}
		if got := f.capacity(backlog); got < x.want {
			t.Errorf("%+v: after restarts, a partition can reach %d bytes", x, got)
		}
	}
}

func TestBacklogMovesNoReplicasBackAndForth(t *testing.T) {
	f := &backlogFleet{fleet: newFleet(t, 16, 3, "aaaaaa", 2000)}
	for range 10 {
		if f.hold(1200, 15*time.Second)+f.hold(0, time.Minute) > 0 {
			t.Fatal("a brief backlog moved replicas")
		}
	}
	if f.hold(600, 2*time.Hour) > 0 {
		t.Fatal("a backlog moved replicas although its nodes have room")
	}
	if f.hold(1200, time.Minute) == 0 {
		t.Fatal("a lasting backlog moved no replicas")
	}
	for range 10 {
		if f.hold(0, 50*time.Minute)+f.hold(1250, time.Minute) > 0 {
			t.Fatal("a recurring backlog moved replicas again")
		}
	}
	f.hold(0, 50*time.Minute)
	f.watch = SurplusWatch{} // another node leads the metadata group
	if f.hold(0, 50*time.Minute) > 0 {
		t.Fatal("a new controller moved replicas")
	}
	f.hold(0, 15*time.Minute)
	if f.settle(); f.state.Surplus != nil || slices.ContainsFunc(f.state.NodeIDs(), func(id NodeID) bool { return f.state.Carries(id) != 8 }) {
		t.Errorf("the placement has not returned to an even one: %v", Current(f.state))
	}
}

func TestBacklogMovesNothingToFullNodes(t *testing.T) {
	f := &backlogFleet{fleet: newFleet(t, 16, 3, "aaaaaa", 1100)}
	if f.hold(900, time.Minute); !f.waiting() { // execute fails if a node gets too much
		t.Error("no move waits for room")
	}
}

func TestEvenPartitionsKeepTheirPlacement(t *testing.T) {
	for _, zones := range []string{"aaaa", "abcabc", "abcabcabcabcabcabcabcabcabcabcabcabcabcabcabcabc"} {
		f := &backlogFleet{fleet: newFleet(t, 16, 3, zones, int64(4800/len(zones)))}
		before := Current(f.state)
		if f.hold(40, 2*time.Hour); f.state.Surplus != nil || !reflect.DeepEqual(Current(f.state), before) {
			t.Errorf("%d nodes: the surplus is %v", len(zones), f.state.Surplus)
		}
	}
}

func TestGrowthIntoSpareMemoryIsNoSurplus(t *testing.T) {
	for nodes := 4; nodes <= 24; nodes++ {
		f := &backlogFleet{fleet: newFleet(t, 16, 3, strings.Repeat("a", nodes), 10000)}
		clear(f.seen.Memory.Stored)
		for range 1000 { // each partition grows until one of its nodes is full
			for p, row := range Current(f.state) {
				if !slices.ContainsFunc(row, func(id NodeID) bool { return f.bytesOn(id) >= 10000 }) {
					f.seen.Memory.Stored[p] += 10
				}
			}
		}
		if f.hold(f.seen.Memory.Stored[15]-f.seen.Memory.Stored[0], time.Minute); f.state.Surplus != nil {
			t.Errorf("%d nodes: the surplus is %v", nodes, f.state.Surplus)
		}
	}
}

func TestRebalancingRespectsPercentageQuotas(t *testing.T) {
	f := &backlogFleet{fleet: newFleet(t, 16, 3, "aaaaaa", 2000)}
	m := &f.seen.Memory
	m.QuotaNeeds = map[int]map[string]int64{}
	for p := range f.state.Partitions {
		m.QuotaNeeds[p] = map[string]int64{"session:": 200}
	}
	setMaxMemory := func(bytes int64) (most int) {
		for id, room := range m.Room {
			room.MaxMemory = bytes
			m.Room[id] = room
		}
		f.hold(1400, time.Minute)
		f.settle()
		for id := range m.Room {
			most = max(most, f.state.Carries(id))
		}
		return most
	}
	if most := setMaxMemory(2200); most != 10 || !f.waiting() {
		t.Errorf("a node has %d replicas, and its quota allows 10", most)
	}
	if most := setMaxMemory(4000); most <= 10 || f.waiting() {
		t.Errorf("with a larger quota, a node has at most %d replicas", most)
	}
}

func TestLoadingPartitionsInTurnIsNoSurplus(t *testing.T) {
	for nodes := 4; nodes <= 24; nodes++ {
		f := &backlogFleet{fleet: newFleet(t, 16, 3, strings.Repeat("a", nodes), 10000)}
		for p := range 16 {
			f.seen.Memory.Stored[p] = 0
		}
		for p := range 15 {
			f.seen.Memory.Stored[p] = int64(10000 / ((48 + nodes - 1) / nodes))
			f.hold(-f.seen.Memory.Stored[0], time.Minute)
		}
		if f.state.Surplus != nil {
			t.Errorf("%d nodes: the surplus is %v", nodes, f.state.Surplus)
		}
	}
}
