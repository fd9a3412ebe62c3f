package meta

import "testing"

func TestVolumeIsStoredOnlyIfAllMembersKnowIt(t *testing.T) {
	for feature, want := range map[uint32]string{FeatureRelease11: "", FeatureRelease12: "v"} {
		s, err := Apply(New(), Command{Kind: Many, Batch: []Command{
			{Kind: Born, Birth: &Birth{ClusterID: "c", Partitions: 16, Replicas: 3}},
			{Kind: Join, Node: &Node{ID: "a", Incarnation: 1, Lineage: 1, Version: feature}},
		}})
		if err == nil {
			s.Feature = feature
			s, err = Apply(s, Command{Kind: Join, Node: &Node{ID: "b", Incarnation: 1, Lineage: 1, Version: FeatureRelease12, Volume: "v"}})
		}
		if err != nil {
			t.Fatal(err)
		}
		if got := s.Nodes["b"].Volume; got != want {
			t.Errorf("with protocol %d, the volume is %q, want %q", feature, got, want)
		}
	}
}
