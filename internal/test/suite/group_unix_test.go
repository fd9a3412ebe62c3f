//go:build unix

package suite

import (
	"testing"
	"time"
)

func TestALockIsHeldByOneAtATime(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	unlock := Lock("a")
	second := make(chan struct{})
	go func() {
		defer close(second)
		Lock("a")()
	}()
	select {
	case <-second:
		t.Error("the lock was taken twice")
	case <-time.After(10 * time.Millisecond):
	}
	unlock()
	<-second
}
