package bus

import (
	"errors"
	"log/slog"
	"time"

	"github.com/cachedserver/cached/cluster/alarm"
)

// How a peer is found to be unreachable, and found again.
//
// A network that is cut, one way or both, resets no connection: what was sent is
// simply not answered. So while something is sent to a peer, or waits for its answer,
// it is looked every lookEvery whether anything came back on the connections that this
// node dialled; what the peer itself asks proves nothing, since it may be that only our
// messages are lost. When nothing came, the peer is pinged. After Options.Silence the
// connections are given up, so that whoever waits learns it, and the peer is lost: calls
// to it go by a relay (relay.go) or fail at once, until a ping is answered again.
//
// Looks are counted, not time: a process that was stopped itself has missed one look.

const (
	lookEvery   = 100 * time.Millisecond
	regainSoon  = dialPause              // between attempts while calls want the peer
	regainLater = 250 * time.Millisecond // while none does
)

var errSilent = errors.New("the peer is not responding")

// watch has the peer looked at as long as something is sent.
func (p *peer) watch() {
	if !p.used.Load() {
		p.used.Store(true)
	}
	if p.node == "" || p.node == p.bus.opts.Self || p.bus.opts.Silence < 0 || p.lost.Load() != nil || p.looks.Load() || !p.looks.CompareAndSwap(false, true) {
		return
	}
	p.timer.Reset(untilLook())
}

// untilLook is the time to the next look: about lookEvery, and at a moment when the node wakes anyway.
func untilLook() time.Duration {
	wait := alarm.UntilNext(lookEvery)
	if wait < lookEvery/2 {
		wait += lookEvery
	}
	return wait
}

// check is called every lookEvery while looks is true.
func (p *peer) check() {
	used, heard := p.used.Swap(false), p.heard()
	if p.misses++; heard > p.last {
		p.last, p.misses = heard, 0
	}
	switch {
	case p.bus.stopped():
		return
	case time.Duration(p.misses)*lookEvery >= p.bus.opts.Silence:
		p.misses = 0
		p.looks.Store(false)
		p.giveUp(errSilent)
		return
	case !used && !p.awaited():
		p.misses = 0
		if p.looks.Store(false); p.used.Load() { // posted just now
			p.watch()
		}
		return
	case p.misses > 0:
		p.ping(p.bus.opts.Silence+lookEvery, func(error) {})
	}
	p.timer.Reset(untilLook())
}

// heard is when something came last on the connections that this node dialled.
func (p *peer) heard() (at int64) {
	for slot := range p.conns {
		if c := p.conns[slot].Load(); c != nil {
			at = max(at, c.heard.Load())
		}
	}
	return at
}

// awaited reports whether an answer of the peer is waited for.
func (p *peer) awaited() bool {
	for slot := range p.conns {
		if c := p.conns[slot].Load(); c != nil && c.waits() {
			return true
		}
	}
	return false
}

func (c *conn) waits() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.pending) > 0
}

// ping asks for a sign of life, where nothing long is in its way. A refusal is one, too.
func (p *peer) ping(timeout time.Duration, done func(error)) {
	m := message{op: opCall, class: CallRequest, kind: kindPing, lane: laneCalls, timeout: timeout,
		waiter: asyncWaiter(func(_ []byte, err error) { done(err) })}
	if err := p.send(slotUrgent, &m); err != nil {
		done(err)
	}
}

// giveUp ends the connections to a peer that does not answer. The peer is lost before: who
// learns the end of a call may make another at once, which must not wait in a new connection.
func (p *peer) giveUp(why error) {
	lost := p.setUnreachable(why)
	for slot := range p.conns {
		if c := p.conns[slot].Load(); c != nil {
			c.abort(why)
		}
	}
	if lost {
		p.follow(why)
	}
}

// abort is fail for a connection whose bytes under way must not arrive any more: who
// called will try again by another way.
func (c *conn) abort(why error) {
	c.mu.Lock()
	if c.nc != nil && c.err == nil {
		discard(c.nc)
	}
	c.mu.Unlock()
	c.fail(why)
}

// unreachable notes that a peer cannot be reached directly, and has it tried until it can.
func (p *peer) unreachable(why error) {
	if p.setUnreachable(why) {
		p.follow(why)
	}
}

// setUnreachable notes that a peer is lost; false: it was, or cannot be. Then follow is called.
func (p *peer) setUnreachable(why error) bool {
	return p.node != "" && p.node != p.bus.opts.Self && p.bus.opts.Silence >= 0 && !errors.Is(why, ErrClosed) && p.lost.CompareAndSwap(nil, &why)
}

// follow looks for a relay, and for the peer itself.
func (p *peer) follow(why error) {
	p.bus.stats.lost.Add(1)
	p.bus.opts.Log.Info("cluster bus: cannot reach a peer directly; looking for another node to relay requests", slog.String("peer", p.node), slog.String("why", readable(why).Error()))
	p.findRelay()
	if !p.bus.spawn(p.pingUntilReached) {
		p.lost.Store(nil)
	}
}

// hangs reports whether it takes long to find out that a peer is not reached.
func hangs(why error) bool {
	var slow interface{ Timeout() bool }
	return errors.Is(why, errSilent) || errors.Is(why, errTimeout) || errors.As(why, &slow) && slow.Timeout()
}

// pingUntilReached pings a peer that cannot be reached until it answers.
func (p *peer) pingUntilReached() {
	back := false
	defer func() { p.reached(back) }()
	for {
		heard, answer := p.heard(), make(chan error, 1)
		p.ping(p.bus.opts.DialTimeout, func(err error) { answer <- err })
		var err error
		select {
		case <-p.bus.stop:
			return
		case err = <-answer:
		}
		if back = err == nil || p.heard() > heard; back || errors.Is(err, errNoAddress) { // or no member any more
			return
		}
		p.lost.Store(&err)
		pause := regainLater
		if p.wanted.Swap(false) {
			pause = regainSoon
		}
		select {
		case <-p.bus.stop:
			return
		case <-time.After(pause):
		}
	}
}

// reached has calls go directly again.
func (p *peer) reached(back bool) {
	if hangs(*p.lost.Load()) {
		p.cancelDial()
	}
	p.via.Store(nil)
	p.lost.Store(nil)
	p.bus.stats.lost.Add(-1)
	if back {
		p.bus.opts.Log.Info("cluster bus: a peer is directly reachable again", slog.String("peer", p.node))
	}
}

// cancelDial ends a connection for calls that is not made yet: it may wait long for a handshake
// that was lost.
func (p *peer) cancelDial() {
	if c := p.conns[slotCalls].Load(); c != nil && !c.connected() {
		c.fail(errSilent)
	}
}

func (c *conn) connected() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nc != nil
}

func (b *Bus) stopped() bool {
	select {
	case <-b.stop:
		return true
	default:
		return false
	}
}
