package budget

import "testing"

func TestRoomFollowsEachNodesOwnSavings(t *testing.T) {
	const mb, size = 1 << 20, 90 << 20 // of each of the two partitions
	both := func(size, saved int64) []ReplicaSaving { return []ReplicaSaving{{0, size, saved}, {1, size, saved}} }
	for name, tc := range map[string]struct {
		savings Savings
		used    int64 // by each partition
	}{
		"same ratio":                 {Savings{true, both(size, 60*mb)}, 30 * mb},
		"worse ratio":                {Savings{true, both(size, 40*mb)}, 50 * mb},
		"turned off":                 {Savings{false, both(size, 60*mb)}, 30 * mb},
		"restarted":                  {Savings{Enabled: true}, 30 * mb},
		"restarted and turned off":   {Savings{}, size},
		"half loaded, worse ratio":   {Savings{true, both(size/2, 20*mb)}, 40 * mb},
		"behind on new writes":       {Savings{true, both(size-9*mb, 60*mb)}, 30 * mb},
		"reported before a deletion": {Savings{true, both(2*size, 120*mb)}, 30 * mb},
	} {
		c := newPair(size)
		c.savings = [2]Savings{{true, both(size, 60*mb)}, tc.savings}
		c.exchange()
		for i, pl := range c.planners {
			if got, want := pl.limits[1].room(), testMemory-2*tc.used; got != want {
				t.Errorf("%s: planner %d sees %d MiB of room, want %d", name, i, got/mb, want/mb)
			}
		}
	}
}

func TestLostSavingsAreReportedImmediately(t *testing.T) {
	c := newPair(testMemory / 2)
	c.savings[0] = Savings{true, []ReplicaSaving{{0, testMemory / 2, testMemory / 4}}}
	c.exchange()
	c.savings[0] = Savings{true, []ReplicaSaving{{0, testMemory / 2, testMemory / 8}}}
	if c.update(0); len(c.planners[0].Reports(false)) == 0 {
		t.Error("no report is due")
	}
}
