package marks_test

import (
	"fmt"
	"testing"

	"github.com/cachedserver/cached/internal/test/shardtest"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/shard/marks"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/store"
)

// setMirror gives a state the mirror "m" of the keys {b}*.
func setMirror(s *marks.State, version uint64) {
	s.Apply(&pack.Reader{Rest: s.MirrorsUpdate(&[]marks.Mirror{{Name: "m", Version: version, Prefixes: []string{"{b}"}}})})
}

func TestReplicasMarkCommittedChangesOfMirroredKeys(t *testing.T) {
	suite.Virtual(t, func(t *testing.T) {
		a, b := shardtest.New(t, shardtest.A), shardtest.New(t, shardtest.B)
		var marked [2]string
		for i, n := range []*shardtest.Node{a, b} {
			setMirror(n.Replicas[0].Marks, 1)
			n.Replicas[0].Marks.OnMark = func(_ int, key []byte, m store.Mark) { marked[i] += fmt.Sprintf("%s=%d ", key, m.Order) }
		}
		a.Write("SET b unmirrored", b)
		a.Enqueue(1, wire.FlagWrites|wire.FlagSpeculate, "SET {b}k v")
		shardtest.Equal(t, marked[0], "")
		a.Commit(0, wire.KindEffects, b)
		a.Write("DEL {b}k", b)
		shardtest.Equal(t, marked[0], "{b}k=1 {b}k=2 ")
		shardtest.Equal(t, marked[1], marked[0])
	})
}

func TestCursorSurvivesSnapshotButNotNewVersion(t *testing.T) {
	suite.Virtual(t, func(t *testing.T) {
		a := shardtest.New(t, shardtest.A)
		s, cursor := a.Replicas[0].Marks, marks.Cursor{Order: 1, Time: 2, Peer: 3}
		setMirror(s, 1)
		a.Write("SET {b}k v")
		s.Apply(&pack.Reader{Rest: marks.CursorUpdate("m", cursor)})
		encoded := s.Append(nil)
		shardtest.Equal(t, s.Decode(&pack.Reader{Rest: encoded[:len(encoded)-1]}), wire.ErrMalformed)
		s.Reset()
		shardtest.Equal(t, len(s.Append(nil)), 0)

		shardtest.Equal(t, s.Decode(&pack.Reader{Rest: encoded}), nil)
		restored := s.Progress("m", 1, 1, 0)
		shardtest.Equal(t, restored.Cursor, cursor)
		shardtest.Equal(t, restored.Changes, 1)
		setMirror(s, 2)
		changed := s.Progress("m", 2, 1, 0)
		shardtest.Equal(t, changed.Known, true)
		shardtest.Equal(t, changed.Cursor, marks.Cursor{})
	})
}
