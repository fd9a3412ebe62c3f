package node

import (
	"context"
	"runtime"
	"sync/atomic"
	"testing"
	"time"
)

func TestProcessorsFollowTheWork(t *testing.T) {
	p := processors{most: 8, now: 8}
	for _, step := range []struct {
		busy  float64
		looks int
		want  int
	}{
		{0.1, slackLooks - 1, 8},  // not at once
		{0.1, 1, 7},               // one at a time
		{0.1, 10 * slackLooks, 1}, // down to the least
		{0.8, 10, 1},              // it does
		{0.9, 1, 2},               // more at once
		{1.9, 1, 4},               // and twice as many each time
		{8, 5, 8},                 // up to the most
		{5.5, 10 * slackLooks, 8}, // seven would be too busy
		{4.5, slackLooks, 7},      //
		{4.5, 10 * slackLooks, 7}, // six would be
		{0, slackLooks - 2, 7},    //
		{5, 1, 7},                 //
		{0, 1, 6},                 // one busy look does not keep a processor
	} {
		got := 0
		for range step.looks {
			got = p.next(step.busy)
		}
		if got != step.want {
			t.Fatalf("%.1f busy for %d looks: %d processors, want %d", step.busy, step.looks, got, step.want)
		}
	}
}

func TestAnIdleNodeGivesProcessorsBack(t *testing.T) {
	most := runtime.GOMAXPROCS(2)
	defer runtime.GOMAXPROCS(most)
	var told atomic.Int64
	end := keepProcessors(func(n int) { told.Store(int64(n)) })
	for deadline := time.Now().Add(30 * time.Second); runtime.GOMAXPROCS(0) != 1; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("there are still as many processors as at first")
		}
	}
	if got := told.Load(); got != 1 {
		t.Errorf("told of %d processors, there is 1", got)
	}
	if err := end(context.Background()); err != nil {
		t.Error(err)
	}
}
