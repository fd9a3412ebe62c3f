package claim

import "testing"

func TestWindowFollowsTheSizeOfReplies(t *testing.T) {
	const maxMemory = 1 << 30 // a window of 1 MiB
	var w Window
	for _, step := range []struct{ reads, bytes, want int }{
		{0, 0, firstWindow},
		{8, 8 << 10, 1024},
		{4, 1 << 20, 4},
		{4, 20, 8}, // misses
		{1, 5 << 20, 1},
	} {
		w.Observe(step.reads, step.bytes)
		if w.Full(step.want-1, maxMemory) || !w.Full(step.want, maxMemory) {
			t.Errorf("after %d bytes in %d replies the window is not %d reads", step.bytes, step.reads, step.want)
		}
	}
	if w.Full(1000, 0) {
		t.Error("the window is limited without maxmemory")
	}
}
