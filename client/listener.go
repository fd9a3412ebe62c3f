package client

import (
	"context"
	"sync"
	"time"

	"github.com/redis/rueidis"
)

// listener hears when leases end for which somebody here waits. It has a
// connection of its own from the first wait on, until the client is closed or
// nobody has waited for a while. When that connection breaks, all who wait are
// woken to look for themselves.
type listener struct {
	c *Client

	mu      sync.Mutex
	waiters map[string]map[chan struct{}]struct{} // by key
	ear     *ear                                  // nil: not connected, nor about to be
}

// ear is one connection's subscription.
type ear struct {
	ready chan struct{} // closed once it listens, or failed with err
	err   error
}

// earIdle is how long a subscription is kept though nobody waits.
const earIdle = 30 * time.Second

func newListener(c *Client) *listener {
	return &listener{c: c, waiters: map[string]map[chan struct{}]struct{}{}}
}

// listen returns a channel that gets something whenever the key's lease may have
// ended. When it returns, nothing from now on is missed. done gives it back.
func (l *listener) listen(ctx context.Context, key string) (woken <-chan struct{}, done func(), err error) {
	ch := make(chan struct{}, 1)
	l.mu.Lock()
	if l.waiters[key] == nil {
		l.waiters[key] = map[chan struct{}]struct{}{}
	}
	l.waiters[key][ch] = struct{}{}
	e := l.open()
	l.mu.Unlock()
	done = func() { l.forget(key, ch) }
	select {
	case <-e.ready:
		err = e.err
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		done()
		return nil, nil, err
	}
	return ch, done, nil
}

func (l *listener) forget(key string, ch chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.waiters[key], ch)
	if len(l.waiters[key]) == 0 {
		delete(l.waiters, key)
	}
}

// open returns the subscription, making one when there is none. mu is held.
func (l *listener) open() *ear {
	if l.ear != nil {
		return l.ear
	}
	e := &ear{ready: make(chan struct{})}
	l.ear = e
	if !l.c.work(func() { l.run(e) }) {
		e.err = &Error{"SUBSCRIBE", ErrClosed, errClosedCall}
		close(e.ready)
	}
	return e
}

// run holds the subscription until it breaks, is idle, or the client is closed.
func (l *listener) run(e *ear) {
	defer l.lost(e)
	conn, err := l.c.dedicate(l.c.life, &request{name: "SUBSCRIBE", route: -1})
	if err != nil {
		e.err = err
		close(e.ready)
		return
	}
	defer conn.release()
	broken := conn.SetPubSubHooks(rueidis.PubSubHooks{OnMessage: func(m rueidis.PubSubMessage) { l.wake(m.Message) }})
	ctx, cancel := context.WithTimeout(l.c.life, l.c.opts.timeout)
	err = conn.Do(ctx, conn.B().Subscribe().Channel(wakeChannel).Build()).Error()
	cancel()
	if err != nil {
		e.err = l.c.judge(ctx, &request{name: "SUBSCRIBE", kind: read}, err).err
		close(e.ready)
		return
	}
	close(e.ready)
	idle := time.NewTicker(earIdle)
	defer idle.Stop()
	for {
		select {
		case <-broken:
			return
		case <-l.c.life.Done():
			return
		case <-idle.C:
			if l.retire(e) {
				return
			}
		}
	}
}

// retire gives the subscription up if nobody needs it.
func (l *listener) retire(e *ear) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.waiters) > 0 {
		return false
	}
	if l.ear == e {
		l.ear = nil
	}
	return true
}

// lost has all who wait look for themselves.
func (l *listener) lost(e *ear) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ear == e {
		l.ear = nil
	}
	for _, set := range l.waiters {
		for ch := range set {
			nudge(ch)
		}
	}
}

func (l *listener) wake(key string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for ch := range l.waiters[key] {
		nudge(ch)
	}
}

func nudge(ch chan struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}
