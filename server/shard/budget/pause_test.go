package budget

import "testing"

func TestLeadersDoNotEvictForAPausedNode(t *testing.T) {
	c := newPair(testMemory / 4)
	full, coldest := c.planners[0], c.planners[1]
	report := func(paused bool) {
		local := full.local
		local.Now, local.Capacity = c.now, testMemory/2
		full.Update(local)
		full.Pause(paused)
		c.deliver(0, full.Reports(false)[0].Body)
	}
	expect := func(when string, want bool) {
		t.Helper()
		if _, evicts := coldest.NextEviction(); evicts != want {
			t.Errorf("%s: evicts = %v, want %v", when, evicts, want)
		}
	}
	report(true)
	expect("during the pause", false)
	if !full.NeedsEviction() || coldest.NeedsEviction() {
		t.Error("only the full node needs evictions")
	}
	report(false)
	expect("after the pause", true)
	report(true)
	c.now += peerTimeout + 1
	c.update(1)
	expect("when the paused node hangs", true)
}
