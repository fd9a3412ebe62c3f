package marks_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/internal/test/shardtest"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/shard/marks"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/store"
)

// setMirror gives a state the mirror "m" of the keys {b}*.
func setMirror(n *shardtest.Node, version uint64) {
	apply(n, n.Replicas[0].Marks.MirrorsUpdate(&[]marks.Mirror{{Name: "m", Version: version, Prefixes: []string{"{b}"}}}))
}

// apply applies an update to partition 0.
func apply(n *shardtest.Node, update []byte) {
	db := n.Host.Keyspace.View()
	db.RestrictTo(0)
	n.Replicas[0].Marks.Apply(db, &wire.Entry{Now: n.Host.Clock.Millis(), Version: protocol.LatestEntryVersion}, &pack.Reader{Rest: update})
}

func TestReplicasMarkCommittedChangesOfMirroredKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := shardtest.New(t, shardtest.A), shardtest.New(t, shardtest.B)
		var marked [2]string
		for i, n := range []*shardtest.Node{a, b} {
			setMirror(n, 1)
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
	synctest.Test(t, func(t *testing.T) {
		a := shardtest.New(t, shardtest.A)
		s, cursor := a.Replicas[0].Marks, marks.Cursor{Order: 1, Time: 2, Peer: 3}
		setMirror(a, 1)
		a.Write("SET {b}k v")
		apply(a, marks.CursorUpdate("m", cursor))
		encoded := s.Append(nil)
		shardtest.Equal(t, s.Decode(&pack.Reader{Rest: encoded[:len(encoded)-1]}), wire.ErrMalformed)
		s.Reset()
		shardtest.Equal(t, len(s.Append(nil)), 0)

		shardtest.Equal(t, s.Decode(&pack.Reader{Rest: encoded}), nil)
		restored := s.Progress("m", 1, 1, 0)
		shardtest.Equal(t, restored.Cursor, cursor)
		shardtest.Equal(t, restored.Changes, 1)
		setMirror(a, 2)
		changed := s.Progress("m", 2, 1, 0)
		shardtest.Equal(t, changed.Known, true)
		shardtest.Equal(t, changed.Cursor, marks.Cursor{})
	})
}

func TestTombstoneLastsUntilItIsConfirmed(t *testing.T) {
	for _, restored := range []bool{false, true} { // a restored replica has to scan for its held marks
		synctest.Test(t, func(t *testing.T) {
			a := shardtest.New(t, shardtest.A)
			s := a.Replicas[0].Marks
			setMirror(a, 1)
			apply(a, marks.CurrentUpdate("m"))
			a.Write("DEL {b}1")
			a.Write("DEL {b}2")
			if restored {
				encoded := s.Append(nil)
				s.Reset()
				shardtest.Equal(t, s.Decode(&pack.Reader{Rest: encoded}), nil)
			}
			marked := func() (keys string) {
				for _, key := range []string{"{b}1", "{b}2"} {
					if a.Host.Keyspace.Inspect(0, []byte(key), a.Host.Clock.Millis()).Mark.Stamp != 0 {
						keys += key
					}
				}
				return keys
			}

			time.Sleep(3 * time.Hour)
			shardtest.Equal(t, marked(), "{b}1{b}2")
			for i, left := range []string{"{b}2", ""} {
				before := marked()
				apply(a, marks.CursorUpdate("m", marks.Cursor{Order: uint64(i + 1), Time: 1}))
				shardtest.Equal(t, marked(), before)
				time.Sleep(6 * time.Minute)
				shardtest.Equal(t, marked(), left)
			}
		})
	}
}
