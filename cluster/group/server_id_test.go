package group

import "testing"

func TestServerIDNamesItsNode(t *testing.T) {
	for id, want := range map[ServerID]string{"n2#1a.5": "n2", "a#b#1a.5": "a#b", "n2": "n2"} {
		if got := id.node(); got != want {
			t.Errorf("node of %q is %q, want %q", id, got, want)
		}
	}
}
