package host

import (
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/alarm"
)

// activeTicks is how long clients count as active after a request.
const activeTicks = 10

// Activity records whether this node has recently worked for a client, whichever node the client
// is connected to. Requests write to it only once per tick, so they do not contend for it.
type Activity struct {
	ticksLeft atomic.Int32
}

// Note records a request.
func (a *Activity) Note() {
	if a.ticksLeft.Load() != activeTicks {
		a.ticksLeft.Store(activeTicks)
	}
}

func (a *Activity) tick() {
	if left := a.ticksLeft.Load(); left > 0 {
		a.ticksLeft.CompareAndSwap(left, left-1)
	}
}

// ClientsActive reports whether this node has served a request or applied a write within the last second.
// A resync yields to clients only then.
func (h *Host) ClientsActive() bool { return h.Activity.ticksLeft.Load() > 0 }

// EveryTick calls f with 1, 2 and so on, once per TickInterval, until the host is closed.
func (h *Host) EveryTick(f func(n int)) {
	t := time.NewTimer(alarm.UntilNext(TickInterval))
	defer t.Stop()
	for n := 1; ; n++ {
		select {
		case <-h.Quit:
			return
		case <-t.C:
		}
		t.Reset(alarm.UntilNext(TickInterval))
		if h.Clock.Jumped(time.Now()) {
			h.Clock.RequestUpdate()
		}
		h.Activity.tick()
		f(n)
	}
}
