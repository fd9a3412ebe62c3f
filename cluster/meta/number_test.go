package meta

import "testing"

func TestNodeNumbersAreUniquePerIncarnation(t *testing.T) {
	s := New()
	s.ClusterID = "test"
	join := func(id NodeID, incarnation uint64, version uint32, wantA, wantB int) {
		t.Helper()
		var err error
		if s, err = Apply(s, Command{Kind: Join, Node: &Node{ID: id, Disk: id, Incarnation: incarnation, Lineage: incarnation, Version: version}}); err != nil {
			t.Fatal(err)
		}
		if a, b := s.Nodes["a"].Number, s.Nodes["b"].Number; a != wantA || b != wantB {
			t.Errorf("numbers are %d and %d, want %d and %d", a, b, wantA, wantB)
		}
	}
	s.Nodes["b"] = &Node{ID: "b", Disk: "b", Incarnation: 1, Version: FeatureRelease5}
	join("a", 1, FeatureRelease6, 0, 0) // b would not store the numbers
	join("b", 2, FeatureRelease6, 1, 2)
	join("b", 2, FeatureRelease6, 1, 2) // a retry
	join("b", 3, FeatureRelease6, 1, 3) // a restart
	s.LastNumber = MaxNodeNumber
	join("b", 4, FeatureRelease6, 1, 2) // wraps around and skips a's number
}
