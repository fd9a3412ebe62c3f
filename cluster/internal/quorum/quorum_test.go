package quorum

import (
	"testing"
	"time"
)

func TestASilentFollowerHasNoContactInThisTerm(t *testing.T) {
	const heartbeat = 500 * time.Millisecond
	for since, want := range map[time.Duration]bool{-1: false, 0: true, heartbeat: true, 2 * heartbeat: false} {
		if HeardLately(since, heartbeat) != want {
			t.Errorf("%v since the last answer: heard is %v", since, !want)
		}
	}
}
