package placement

import (
	"slices"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
)

// fiveOf makes a partition on the nodes a to e, of which some are given up.
func fiveOf(t *testing.T, version uint32, givenUp ...NodeID) *meta.State {
	t.Helper()
	ids := []NodeID{"a", "b", "c", "d", "e"}
	commands := []meta.Command{{Kind: meta.Born, Birth: &meta.Birth{ClusterID: "c", Partitions: 1, Replicas: 5}}}
	for _, id := range ids {
		commands = append(commands, meta.Command{Kind: meta.Join, Node: &meta.Node{ID: id, Incarnation: 1, Lineage: 1, Version: version}})
	}
	commands = append(commands, meta.Command{Kind: meta.CreatePartitions, Table: [][]NodeID{ids}})
	for _, id := range givenUp {
		commands = append(commands, meta.Command{Kind: meta.GiveUp, ID: id})
	}
	s, err := meta.Apply(meta.New(), meta.Command{Kind: meta.Many, Batch: commands})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// TestAPartitionGoesOnFromTheMostCompleteCopy has three of five replicas dead for good.
func TestAPartitionGoesOnFromTheMostCompleteCopy(t *testing.T) {
	voters := []uint64{1, 2, 3, 4, 5}
	d := meta.LogEnd{Node: "d", Generation: 4, Voters: voters, Term: 2, Index: 70}
	e := meta.LogEnd{Node: "e", Generation: 5, Voters: voters, Term: 3, Index: 60}
	for _, x := range []struct {
		name       string
		givenUp    string
		witnesses  []meta.LogEnd
		leaderless time.Duration
		from       NodeID // "": empty; "-": it waits
	}{
		{name: "of two, the one with the later term", givenUp: "abc", witnesses: []meta.LogEnd{d, e}, from: "e"},
		{name: "the other has not spoken", givenUp: "abc", witnesses: []meta.LogEnd{d}, from: "-"},
		{name: "the other has not spoken for long", givenUp: "abc", witnesses: []meta.LogEnd{d}, leaderless: time.Minute, from: "d"},
		{name: "nobody has spoken, however long", givenUp: "abc", leaderless: time.Hour, from: "-"},
		{name: "all are given up", givenUp: "abcd", witnesses: []meta.LogEnd{e}, from: "e"},
		{name: "who lives has nothing", givenUp: "abcd", witnesses: []meta.LogEnd{{Node: "e", Generation: 5}}, from: ""},
	} {
		s := fiveOf(t, meta.OldestProtocol)
		for _, id := range x.givenUp {
			s, _ = meta.Apply(s, meta.Command{Kind: meta.GiveUp, ID: string(id)})
		}
		seen := &Observations{Nodes: map[NodeID]Health{}, Told: map[NodeID]bool{"d": true, "e": true}, DeadAfter: time.Minute,
			Partitions: []Group{{Epoch: 1, Leaderless: max(x.leaderless, 3*time.Second), LogEnds: x.witnesses}}}
		steps := Plan(s, seen)
		i := slices.IndexFunc(steps, func(s Step) bool { return s.Command.Kind == meta.Recreate })
		if i < 0 {
			if x.from != "-" {
				t.Errorf("%s: it waits", x.name)
			}
			continue
		}
		next, err := meta.Apply(s, steps[i].Command)
		if err != nil || steps[i].Command.ID != x.from || next.Lost[0].From != x.from {
			t.Errorf("%s: from %q, want %q; %v", x.name, steps[i].Command.ID, x.from, err)
		}
	}
}

// TestAnUnreadableCopyBlocksEmptyRecreation: a partition whose only copy is damaged is not begun empty.
func TestAnUnreadableCopyBlocksEmptyRecreation(t *testing.T) {
	s := fiveOf(t, meta.OldestProtocol, "a", "b", "c", "d")
	s, err := meta.Apply(s, meta.Command{Kind: meta.Join, Node: &meta.Node{ID: "e", Incarnation: 2, Lineage: 2, Version: meta.OldestProtocol}})
	if err != nil {
		t.Fatal(err)
	}
	for _, unread := range []bool{true, false} {
		seen := &Observations{Nodes: map[NodeID]Health{}, Told: map[NodeID]bool{"e": true}, RecoverableLogs: map[int][]meta.LogEnd{}, Partitions: []Group{{Epoch: 1, Leaderless: time.Hour}}}
		if unread {
			seen.RecoverableLogs[0] = []meta.LogEnd{{Node: "e", Generation: 5}}
		}
		if waits := len(Plan(s, seen)) == 0; waits != unread {
			t.Errorf("a copy cannot be read: %v, the partition waits: %v", unread, waits)
		}
	}
}
