package budget

import (
	"math"
	"reflect"
	"testing"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/store"
)

const testMemory = 64 << 20

// pair is two nodes that store two partitions and lead one each.
type pair struct {
	planners [2]*Planner
	usage    [2]Usage
	savings  [2]Savings
	now      int64
	role     meta.Role // of all replicas
}

func newPair(stored int64) *pair {
	c := &pair{planners: [2]*Planner{New("a", 1, 2), New("b", 2, 2)}, now: 1000, role: meta.Voter}
	for i := range c.usage {
		c.usage[i] = Usage{Stored: stored, Evictable: stored, Coldness: uint64(1 + i)}
	}
	c.exchange()
	return c
}

func (c *pair) update(i int) {
	replicas := []cluster.Replica{{Node: "a", Role: c.role}, {Node: "b", Role: c.role}}
	c.planners[i].Update(Local{Now: c.now, MaxMemory: testMemory, Capacity: testMemory, Groups: []store.Group{{Evicts: true}},
		Led: []Partition{{i, []Usage{c.usage[i]}}}, Savings: c.savings[i],
		Topology: &cluster.Topology{Nodes: []cluster.NodeInfo{{ID: "a"}, {ID: "b"}},
			Partitions: []cluster.Partition{{Leader: "a", Replicas: replicas}, {Leader: "b", Replicas: replicas}}}})
}

func (c *pair) report(from int) []byte {
	c.update(from)
	return c.planners[from].Reports(true)[0].Body
}

func (c *pair) deliver(from int, body []byte) {
	if _, err := c.planners[1-from].Receive(c.planners[from].self.id, body, c.now); err != nil {
		panic(err)
	}
	c.update(1 - from)
}

func (c *pair) exchange() {
	for _, from := range []int{0, 1, 0} {
		c.deliver(from, c.report(from))
	}
}

func TestOnlyTheColdestLeaderEvictsUntilItTimesOut(t *testing.T) {
	c := newPair(testMemory / 2)
	for i, want := range []bool{false, true} {
		if _, ours := c.planners[i].NextEviction(); ours != want {
			t.Errorf("node %d evicts: %v, want %v", i, ours, want)
		}
	}
	c.now += peerTimeout + 1
	c.update(0)
	if x, ours := c.planners[0].NextEviction(); !ours || x.Partition != 0 {
		t.Errorf("after the timeout: %+v, %v", x, ours)
	}
}

func TestFastLeaderKeepsItsShareWhileASlowOneMakesRoomForAResync(t *testing.T) {
	for role, want := range map[meta.Role]int64{meta.Learner: testMemory / 2, meta.Voter: 0} {
		c := newPair(testMemory)
		c.role = role
		c.planners[0].NextEviction()
		c.now += peerTimeout + 1
		for u := &c.usage[0]; ; {
			c.update(0)
			x, ours := c.planners[0].NextEviction()
			if !ours {
				break
			}
			u.Stored = max(u.Stored-x.Bytes, 0)
			u.Evictable = u.Stored
		}
		if got := c.usage[0].Stored; got != want {
			t.Errorf("%v: the fast leader keeps %d bytes, want %d", role, got, want)
		}
	}
}

func TestTwoLargeWritesDoNotShareTheSameRoom(t *testing.T) {
	c := newPair(testMemory/2 - 4<<20)
	for i, pl := range c.planners {
		w := Write{Partition: i, Bytes: 6 << 20}
		if pl.Admit(w) {
			t.Fatal("admitted without an announcement")
		}
		if pl.Announce(w, c.now-int64(i)); pl.AdmitAnnounced() {
			t.Fatal("admitted without an acknowledgement")
		}
	}
	c.exchange()
	if newer, older := c.planners[0].AdmitAnnounced(), c.planners[1].AdmitAnnounced(); newer || !older {
		t.Errorf("admitted: the newer write %v, the older one %v", newer, older)
	}
}

func TestLeadersWithoutNewReportsStayWithinTheLimit(t *testing.T) {
	c := newPair(testMemory / 4)
	for i, pl := range c.planners {
		for pl.Admit(Write{Partition: i, Bytes: 100_000}) {
			c.usage[i].Stored += 100_000
			c.update(i)
		}
	}
	if total := c.usage[0].Stored + c.usage[1].Stored; total > testMemory || total < testMemory-400_000 {
		t.Errorf("%d bytes were admitted under a limit of %d", total, testMemory)
	}
}

func TestUnreachableNodeStopsLimitingWrites(t *testing.T) {
	c := newPair(0)
	for _, want := range []int{2, 1} {
		c.now += reportLifetime
		if c.update(0); c.planners[0].Limits() != want {
			t.Errorf("at %d ms: %d limits, want %d", c.now, c.planners[0].Limits(), want)
		}
	}
}

func TestReorderedReportIsIgnored(t *testing.T) {
	c := newPair(testMemory / 2)
	old := c.report(1)
	c.usage[1] = Usage{}
	c.deliver(1, c.report(1))
	if c.deliver(1, old); c.planners[0].Short() {
		t.Error("the older report has replaced the newer one")
	}
}

func FuzzReport(f *testing.F) {
	seed := report{1, 2, 3, 4, 5, 6, -7, 8, Write{1, 9, []PrefixBytes{{"p:", 10}}, false}, []Partition{{1, []Usage{{"p:", 11, -12, 13, math.MaxUint64}}}},
		Savings{true, []ReplicaSaving{{1, 14, 15}}}, 16, true, 9, 10, true, Disk{17, true},
		[]Records{{1, 18, []store.RecordUse{{DB: 2, Values: 19, Records: 20, Parked: 21, Growing: 22, OldestValue: math.MaxInt64, OldestRecord: 23, Wanted: 24, Enforced: 25}}}}}
	if got, err := decodeReport(seed.encode(), 2); err != nil || !reflect.DeepEqual(got, seed) {
		f.Fatalf("decoded %+v, %v; want %+v", got, err, seed)
	}
	f.Add(seed.encode())
	f.Fuzz(func(t *testing.T, body []byte) {
		r, err := decodeReport(body, 2)
		if err != nil {
			return
		}
		if again, err := decodeReport(r.encode(), 2); err != nil || !reflect.DeepEqual(again, r) {
			t.Errorf("%+v became %+v, %v", r, again, err)
		}
		c := newPair(0)
		c.deliver(1, body)
		c.planners[0].NextEviction()
	})
}

func TestOnlyPartitionEvictsItsShortfallInOneStep(t *testing.T) {
	pl, usage := New("a", 1, 1), []Usage{{Stored: testMemory, Evictable: testMemory, Coldness: 1}}
	local := Local{Now: 1000, MaxMemory: testMemory, Capacity: testMemory, Groups: []store.Group{{Evicts: true}}, Led: []Partition{{0, usage}},
		Topology: &cluster.Topology{Nodes: []cluster.NodeInfo{{ID: "a"}}, Partitions: []cluster.Partition{{Leader: "a", Replicas: []cluster.Replica{{Node: "a"}}}}}}
	pl.Update(local)
	x, _ := pl.NextEviction()
	usage[0].Stored -= x.Bytes
	if pl.Update(local); pl.Short() {
		t.Errorf("memory is still short after an eviction of %d bytes", x.Bytes)
	}
}
