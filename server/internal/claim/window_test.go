package claim

import "testing"

func TestWindowFollowsTheSizeOfReplies(t *testing.T) {
	const maxMemory = 1 << 30 // a window of 1 MiB
	var w window
	for _, step := range []struct{ reads, bytes, want int }{
		{0, 0, firstWindow},
		{8, 8 << 10, 1024},
		{4, 1 << 20, 4},
		{4, 20, 8}, // misses
		{1, 5 << 20, 1},
	} {
		w.observe(step.reads, step.bytes)
		if w.full(step.want-1, maxMemory) || !w.full(step.want, maxMemory) {
			t.Errorf("after %d bytes in %d replies the window is not %d reads", step.bytes, step.reads, step.want)
		}
	}
	if w.full(1000, 0) {
		t.Error("the window is limited without maxmemory")
	}
}
