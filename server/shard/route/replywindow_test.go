package route

import "testing"

func TestPausedRepeatsDelayNoOtherBatch(t *testing.T) {
	const limit = 100
	var w replyWindow
	first, second, other := new(batch), new(batch), new(batch)
	first.repeated, second.repeated = limit, limit
	w.limit = limit
	if len(w.repeat(first)) != 1 || len(w.repeat(second)) != 0 || w.admit(other, limit) || len(w.settle(first, limit, limit)) != 0 {
		t.Fatal("one repeat does not fill the window")
	}
	covered, _ := w.beginReceipt(false)
	if size, again := w.pauseRepeats(), w.pauseRepeats(); size != limit || again != 0 {
		t.Fatalf("the pauses return %d and %d", size, again)
	}
	if next := w.endReceipt(covered, true); len(next) != 1 || next[0] != other {
		t.Fatalf("during the pause, %v continue", next)
	}
	if next := w.resumeRepeats(); len(next) != 1 || next[0] != second {
		t.Fatalf("after the pause, %v continue", next)
	}
}
