package shard_test

import (
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
)

// The leader commits a pop, and is replaced before its reply reaches the client's node.
func TestAPoppedJobSurvivesTheLossOfItsReply(t *testing.T) {
	job := strings.Repeat("j", 2000)
	for _, queued := range []bool{true, false} {
		suite.Virtual(t, func(t *testing.T) {
			f := newFakeOf(t, 3, 1, 0, 0)
			f.nodes[0].mute.Store(true)
			if queued {
				f.client(0).do("RPUSH", "l", job)
			}
			reply := f.pop(2, "l", "0")
			if !queued {
				f.client(0).do("RPUSH", "l", job)
			}
			time.Sleep(100 * time.Millisecond)
			waits(t, reply)
			f.move(0, 1)
			if got := <-reply; got != "*2 $1 l $2000 "+job {
				t.Errorf("job queued before the call: %t; BLPOP returned %.60s", queued, got)
			}
		})
	}
}
