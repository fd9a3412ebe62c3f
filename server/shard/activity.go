package shard

import "sync/atomic"

// activeTicks is how long clients count as active after a request.
const activeTicks = 10

// clientActivity records whether this node has recently worked for a client, whichever node the client
// is connected to. Requests write to it only once per tick, so they do not contend for it.
type clientActivity struct {
	ticksLeft atomic.Int32
}

func (a *clientActivity) note() {
	if a.ticksLeft.Load() != activeTicks {
		a.ticksLeft.Store(activeTicks)
	}
}

func (a *clientActivity) tick() {
	if left := a.ticksLeft.Load(); left > 0 {
		a.ticksLeft.CompareAndSwap(left, left-1)
	}
}

// ClientsActive reports whether this node has served a request or applied a write within the last second.
// A resync yields to clients only then.
func (l *Log) ClientsActive() bool { return l.activity.ticksLeft.Load() > 0 }
