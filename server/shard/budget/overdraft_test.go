package budget

import (
	"testing"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/store"
)

func TestWritesContinueWhileEvictionsMakeRoomForANewReplica(t *testing.T)  { testOverdraft(t, false) }
func TestWritesContinueWhileEvictionsMakeRoomForAReservation(t *testing.T) { testOverdraft(t, true) }

func testOverdraft(t *testing.T, reservation bool) {
	const incoming, evicted, write = testMemory / 4, 64 << 10, 1 << 10
	pl, stored := New("a", 1, 2), testMemory-reserve.EvictAhead.Of(testMemory)
	topology := &cluster.Topology{Partitions: []cluster.Partition{{Leader: "a", Replicas: []cluster.Replica{{Node: "a", Role: meta.Voter}}}, {}}}
	var reserving int64
	update := func() {
		pl.Update(Local{MaxMemory: testMemory, Capacity: testMemory - reserving, Reserving: reserving, Groups: []store.Group{{Evicts: true}}, Topology: topology,
			Led: []Partition{{0, []Usage{{Stored: stored, Evictable: stored}}}, {1, []Usage{{Stored: incoming}}}}})
	}
	update()
	if reservation {
		reserving = incoming
	} else {
		topology.Partitions[1].Replicas = []cluster.Replica{{Node: "a", Role: meta.Learner}}
	}
	update()
	for round := range 3 * incoming / evicted { // clients take all the room that they get
		before := stored
		for pl.Admit(Write{Bytes: write}) {
			stored += write
		}
		if stored == before || stored > testMemory {
			t.Fatalf("round %d: writes took the usage from %d to %d bytes", round, before, stored)
		}
		update()
		stored -= evicted
		update()
	}
	if stored+incoming > testMemory {
		t.Errorf("%d bytes are still missing", stored+incoming-testMemory)
	}
}
