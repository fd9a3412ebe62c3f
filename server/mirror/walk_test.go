package mirror

import (
	"testing"

	"github.com/cachedserver/cached/server/shard/marks"
	"github.com/cachedserver/cached/server/store"
)

// firstPartition is a Source that leads only partition 0.
type firstPartition struct{ Source }

func (firstPartition) LookAtKey(_ *store.DB, p int, _ []byte, _ func()) bool { return p == 0 }

// A key that has moved to another node since the split must not be taken for invalidated.
func TestRecheckSkipsKeysOfOtherLeaders(t *testing.T) {
	ks, err := store.Open(store.Options{Partitions: 16})
	if err != nil {
		t.Fatal(err)
	}
	defer ks.Close()
	m, l := New(Options{Source: firstPartition{}, Keyspace: ks}), new(link)
	m.tagged = []sentValue{{key: "a"}} // in partition 15
	if m.recheck(l); l.size() > 0 {
		t.Error("the mirror deleted the target's copy")
	}
}

// readable is a Source of cluster 1 whose partitions can always be read.
type readable struct{ fixedState }

func (readable) ClusterNumber() uint64 { return 1 }

func (readable) Look(_ *store.DB, _ int, look func()) bool {
	look()
	return true
}

// A leader announces a change before it counts it. A mirror that connects in between has not heard of the change,
// and its cursor equals the count.
func TestChangeAnnouncedJustBeforeAReconnectIsSent(t *testing.T) {
	const life, confirmed = 77, 4
	for order, wantSent := range map[uint64]bool{confirmed: false, confirmed + 1: true} {
		ks, err := store.Open(store.Options{Partitions: 1})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { ks.Close() })
		state := marks.MirrorState{Term: 1, Known: true, Current: true, Changes: confirmed, Time: 5,
			Cursor: marks.Cursor{Order: confirmed, Time: 5, Peer: peerOf(life, 0)}}
		m := New(Options{Target: Target{Names: true, Prefixes: []string{"s:"}}, Keyspace: ks, Source: readable{fixedState{state: state}}})

		db, key, mark := ks.View(), []byte("s:1"), store.Mark{Stamp: 5, Writer: 1, Order: order, Wrong: order}
		db.LockKey(key)
		db.Begin(5, true)
		db.SetMark(key, mark, 0)
		m.Marked(0, 0, key, mark)
		db.Unlock()

		l := &link{life: life, pending: map[int]*pipeline{}}
		m.gather(&m.parts[0], l)
		if sent := l.size() > 0; sent != wantSent {
			t.Errorf("change %d with cursor %d: sent is %v, want %v", order, confirmed, sent, wantSent)
		}
	}
}
