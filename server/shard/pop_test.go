package shard_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/internal/layout"
)

// TestPopsOfABacklogAreInFlightTogetherAndOneTooManyWaits, at the leader and through other nodes.
func TestPopsOfABacklogAreInFlightTogetherAndOneTooManyWaits(t *testing.T) {
	for _, pop := range []string{"BLPOP {q}none {q} 0", "BLMOVE {q} {q}taken LEFT RIGHT 0", "BLMPOP 0 1 {q} LEFT"} {
		synctest.Test(t, func(t *testing.T) {
			f := newFake(t, 3, roundTrip)
			p := layout.New(parts).Of([]byte("q"))
			f.client(0).do("RPUSH {q} a b")
			popped := make(chan byte, 3)
			for node := range f.nodes {
				go func() {
					got := f.client(node).do(pop)
					popped <- got[len(got)-1]
				}()
				time.Sleep(roundTrip / 4)
			}
			if n := len(f.logs[p]); n != 1 { // the third pop finds nothing, and logs nothing
				t.Errorf("%s: %d entries are in flight behind the first, want 1", pop, n)
			}
			time.Sleep(time.Second)
			if len(popped) != 2 {
				t.Errorf("%s: %d have an answer, want 2", pop, len(popped))
			}
			f.move(p, (p+1)%3) // the next leader has no answer of the third in its reply cache
			time.Sleep(time.Second)
			f.client(0).do("RPUSH {q} c d")
			if got := []byte{<-popped, <-popped, <-popped}; !slices.Equal(got, []byte("abc")) {
				t.Errorf("%s: %q were popped", pop, got)
			}
			if got := f.client(0).do("LRANGE {q} 0 -1"); got != "*1 $1 d" {
				t.Errorf("%s: %s is left", pop, got)
			}
		})
	}
}
