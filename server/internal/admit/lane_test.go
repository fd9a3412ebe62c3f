package admit

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
)

func TestOnlyRepliesOverfillALane(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const capacity = 10
		for _, test := range []struct {
			resource     Resource
			held, weight int64
			want         bool
		}{
			{Read, 0, 50, true},
			{Read, 6, 4, true},
			{Read, 6, 5, false},
			{Reply, 9, 50, true},
			{Reply, 10, 1, false},
		} {
			var l Lane[string]
			l.Init(test.resource, new(sync.Mutex), nil, nil)
			l.Start("first", test.held)

			if got := l.HasRoom(test.weight, capacity); got != test.want {
				t.Errorf("%+v: HasRoom = %t", test, got)
			}
			l.End("first")
		}
	})
}

func TestATurnExpiresUnlessItHasEndedOrRestarted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var (
			mu      sync.Mutex
			l       Lane[string]
			expired []string
		)
		l.Init(Reply, &mu, nil, func(holder string) { expired = append(expired, holder) })
		afterHalfATurn := func(f func()) {
			synctest.Sleep(Reply.Turn / 2)

			mu.Lock()
			defer mu.Unlock()
			f()
		}

		afterHalfATurn(func() {
			l.Start("stalled", 1)
			l.Start("ended", 1)
			l.Start("restarted", 1)
		})
		afterHalfATurn(func() {
			l.End("ended")
			l.Start("restarted", 1)
		})
		afterHalfATurn(func() {
			if !slices.Equal(expired, []string{"stalled"}) || l.Has("stalled") || !l.Has("restarted") {
				t.Errorf("after one turn, %v have expired", expired)
			}
		})
		afterHalfATurn(func() {
			if !slices.Equal(expired, []string{"stalled", "restarted"}) || l.held != 0 {
				t.Errorf("at the end, %v have expired and the lane holds %d", expired, l.held)
			}
		})
	})
}
