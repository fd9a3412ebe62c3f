package network

import "testing"

func TestRecentPeakLastsForOneMoreRotation(t *testing.T) {
	var p recentPeak
	p.observe(100)
	for i, want := range []int{100, 100, 7} {
		if p.observe(7); p.load() != want {
			t.Errorf("after %d rotations the peak is %d, want %d", i, p.load(), want)
		}
		p.rotate()
	}
}
