package host

import "sync/atomic"

// activeTicks is how long clients count as active after a request.
const activeTicks = 10

// Activity records whether this node has recently worked for a client, whichever node the client
// is connected to. Requests write to it only once per tick, so they do not contend for it.
type Activity struct {
	ticksLeft atomic.Int32
}

func (a *Activity) Note() {
	if a.ticksLeft.Load() != activeTicks {
		a.ticksLeft.Store(activeTicks)
	}
}

func (a *Activity) Tick() {
	if left := a.ticksLeft.Load(); left > 0 {
		a.ticksLeft.CompareAndSwap(left, left-1)
	}
}

// ClientsActive reports whether this node has served a request or applied a write within the last second.
// A resync yields to clients only then.
func (h *Host) ClientsActive() bool { return h.Activity.ticksLeft.Load() > 0 }
