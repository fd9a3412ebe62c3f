package meta

import (
	"bytes"
	"reflect"
	"testing"

	"pgregory.net/rapid"
)

// TestApplyIsPure: the same commands give the same bytes, a snapshot gives the
// same state back, and an older state is never changed.
func TestApplyIsPure(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a, b := New(), New()
		for range rapid.IntRange(1, 60).Draw(t, "commands") {
			c := randomCommand(t)
			before := snapshotOf(a)
			next, err := Apply(a, c)
			if !bytes.Equal(before, snapshotOf(a)) {
				t.Fatalf("%+v changed the state it was applied to", c)
			}
			if err != nil && c.Kind != Many && next != a {
				t.Fatalf("%+v was refused and changed the state", c)
			}
			other, _ := Apply(b, c)
			a, b = next, other
			if !bytes.Equal(snapshotOf(a), snapshotOf(b)) {
				t.Fatalf("%+v: two applications differ", c)
			}
			again, err := Read(bytes.NewReader(snapshotOf(a)))
			if err != nil || !reflect.DeepEqual(snapshotOf(again), snapshotOf(a)) {
				t.Fatalf("snapshot does not give the state back: %v", err)
			}
			b = again
		}
	})
}

func snapshotOf(s *State) []byte {
	var buf bytes.Buffer
	if _, err := s.WriteTo(&buf); err != nil {
		panic(err)
	}
	return buf.Bytes()
}

func randomCommand(t *rapid.T) Command {
	ids := rapid.SampledFrom([]NodeID{"", "a", "b", "c"})
	c := Command{
		Kind:       rapid.SampledFrom([]Kind{Born, Join, Join, Join, CreatePartitions, Drain, Undrain, Remove, GiveUp, Assign, SetRole, Unassign, Rebuild, Recreate, Reset, RenewLease, SetReplicas, SetSettings, Many, "new"}).Draw(t, "kind"),
		ID:         ids.Draw(t, "id"),
		Replaces:   ids.Draw(t, "replaces"),
		Partition:  rapid.IntRange(-1, 3).Draw(t, "partition"),
		Epoch:      uint64(rapid.IntRange(0, 2).Draw(t, "epoch")),
		Generation: uint64(rapid.IntRange(0, 8).Draw(t, "generation")),
		Role:       Role(rapid.IntRange(0, 3).Draw(t, "role")),
		Names:      map[string]string{"x": "1"},
		Cache:      rapid.Bool().Draw(t, "cache"),
		Period:     1,
	}
	switch c.Kind {
	case Born:
		c.Birth = &Birth{ClusterID: "c", Partitions: 2, Replicas: 2}
		if c.Cache {
			c.Birth.Partitions, c.Birth.CacheDatabases = 1, []int{1}
		}
	case Join:
		inc := uint64(rapid.IntRange(0, 5).Draw(t, "incarnation"))
		c.Node = &Node{ID: c.ID, Incarnation: inc, Lineage: inc, Version: rapid.SampledFrom([]uint32{0, 1, 2, FeatureRelease12}).Draw(t, "version")}
	case CreatePartitions, Recreate:
		c.Table = [][]NodeID{{ids.Draw(t, "x")}, {ids.Draw(t, "y"), ids.Draw(t, "z")}}[:rapid.IntRange(1, 2).Draw(t, "rows")]
	case Many:
		c.Batch = []Command{{Kind: Drain, ID: "a"}, {Kind: Undrain, ID: "b"}}
	}
	return c
}
