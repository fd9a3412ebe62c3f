package mirror

import (
	"testing"

	"github.com/cachedserver/cached/server/shard/marks"
	"github.com/cachedserver/cached/server/store"
)

type fixedState struct {
	Source
	state marks.MirrorState
}

func (f fixedState) MirrorState(int, string, uint64) marks.MirrorState { return f.state }

func TestNewLeaderOfAReceivingPartitionSendsAllKeysAfterAMove(t *testing.T) {
	ks, err := store.Open(store.Options{Partitions: 16, Policy: "allkeys-lru"})
	if err != nil {
		t.Fatal(err)
	}
	defer ks.Close()
	const life = 77
	for _, c := range []struct {
		partition int
		peer      uint64
		released  uint64
		all       bool
	}{
		{15, life, 0, true}, {15, peerOf(life, 1), 0, true}, {15, peerOf(life, 2), 0, false}, {0, life, 0, false}, {0, peerOf(life+1, 2), 0, true},
		{0, life, 1, true}, {0, peerOf(life, 1), 1, false}, {0, peerOf(life, 1), 2, true}, {0, peerOf(life, 2), 2, false},
	} {
		s := marks.MirrorState{Term: 1, Known: true, Current: true, Rules: 2, Released: c.released, Time: 5, Cursor: marks.Cursor{Time: 5, Peer: c.peer}}
		m := New(Options{Target: Target{Names: true}, Keyspace: ks, Source: fixedState{state: s}})
		pt := &m.parts[c.partition]
		m.begin(pt, s, life)
		if all := pt.walk != nil && pt.walk.all; all != c.all || pt.sweep != c.all {
			t.Errorf("%+v: all is %v, and sweep is %v", c, all, pt.sweep)
		}
	}
}
