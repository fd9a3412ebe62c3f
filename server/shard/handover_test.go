package shard_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/protocol"
)

// What waits for a leader is sent as soon as there is one, in virtual time: at that very
// moment, not when it is time to look again.
func TestWaitingCallsGoToANewLeaderAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t, 3, 0)
		p := int(protocol.Slot([]byte("k"))) * parts / 16384
		c := f.client(0)
		f.orphan(p)
		answered := make(chan time.Time, 1)
		go func() {
			if got := c.do("SET k v"); got != "+OK" {
				t.Errorf("SET: %q", got)
			}
			answered <- time.Now()
		}()
		time.Sleep(33 * time.Millisecond)
		f.move(p, 1)
		there := time.Now()
		if waited := (<-answered).Sub(there); waited > time.Millisecond {
			t.Errorf("answered %s after there was a leader", waited)
		}
	})
}
