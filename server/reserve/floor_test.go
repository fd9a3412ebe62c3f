package reserve

import "testing"

// The manual tells users to set maxmemory to 1.2 times their data, and to at least these sizes.
func TestFloorIsAboveTheSizingRule(t *testing.T) {
	for clustered, smallest := range map[bool]int64{false: 128 * mib, true: 256 * mib} {
		for limit := smallest; limit < 1<<40; limit += limit / 7 {
			if floor := Floor(limit, clustered, mib); floor*12 <= limit*10 || floor >= limit {
				t.Errorf("clustered %t: the floor of %d bytes is %d", clustered, limit, floor)
			}
		}
		if got := Floor(0, clustered); got != 0 {
			t.Errorf("the floor without a limit is %d", got)
		}
	}
}

func TestMemoryGrantedToClientsLowersTheFloor(t *testing.T) {
	if got := Floor(1024*mib, true) - Floor(1024*mib, true, 256*mib); got != 192*mib {
		t.Errorf("the floor falls by %d bytes", got)
	}
}
