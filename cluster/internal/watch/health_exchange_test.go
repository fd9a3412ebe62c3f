package watch

import (
	"slices"
	"strings"
	"testing"
)

func TestNeighborsAreMutualAndFew(t *testing.T) {
	for size := 1; size <= 9; size++ {
		ring := strings.Split("abcdefghi"[:size], "")
		for _, id := range ring {
			neighbors := neighborsOf(ring, id)
			if len(neighbors) != min(size-1, 2*neighborsPerSide) {
				t.Errorf("%s has the neighbors %v in %v", id, neighbors, ring)
			}
			for _, other := range neighbors {
				if other == id || !slices.Contains(neighborsOf(ring, other), id) {
					t.Errorf("%s probes %s in %v, but is not probed by it", id, other, ring)
				}
			}
		}
	}
}
