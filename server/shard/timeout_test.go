package shard

import (
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
)

// TestAClusterMayTakeTimeToForm: calls that come meanwhile wait for it, and later ones do not.
func TestAClusterMayTakeTimeToForm(t *testing.T) {
	suite.Virtual(t, func(t *testing.T) {
		l := &Log{o: Options{Timeout: 2 * time.Second, Forming: 10 * time.Second}, lifecycle: lifecycle{started: time.Now()}}
		for after, want := range map[time.Duration]time.Duration{0: 10 * time.Second, 3 * time.Second: 7 * time.Second, time.Minute: 2 * time.Second} {
			l.started = time.Now().Add(-after)
			if got := l.timeout(); got != want {
				t.Errorf("%s after the start a call may take %s, want %s", after, got, want)
			}
		}
		l.started = time.Now()
		l.formed.Store(true)
		if got := l.timeout(); got != 2*time.Second {
			t.Errorf("once there were leaders a call may take %s", got)
		}
	})
}
