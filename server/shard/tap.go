package shard

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/store"
)

// A tap passes the committed changes of a partition to subscribers. The engine reports every change
// as it is made. Outside a speculation, a change is already committed and is passed on immediately.
// During a speculation, the tap holds the changes until all runs are committed. A rollback discards
// them, and the tap sees the committed runs again when they are replayed.
//
//	committed state = snapshot + changes passed on (+ the committed runs among the held changes)

// Subscriber receives the committed changes of a partition. Its methods must not wait or call the Log.
type Subscriber interface {
	// Append receives changes that happened atomically, as a record of an engine.Journal. It must not keep them.
	Append(record []byte)
	// End reports that no more changes will follow.
	End(why error)
}

// Reasons to end a subscription.
var (
	errLeadershipLost = errors.New("this node no longer leads the partition")
	errResynced       = errors.New("this node is resyncing its data")
	errLargeValue     = errors.New("a value that was renamed or copied to the partition is too large to send as one change")
)

const (
	// maxTapBuffer is the largest buffer that a tap keeps between records.
	maxTapBuffer = 64 << 10
	// releasePoll is how often AwaitPublished checks whether held changes have been released.
	releasePoll = time.Millisecond
)

// tap exists while a partition has subscribers. hold, release and discard accept a nil receiver.
type tap struct {
	charge func(delta int64)

	mu          sync.Mutex // guards the fields below; taken with stripes locked
	subscribers []Subscriber
	holding     bool
	holds       uint64 // counts the calls of hold
	held        []byte // its length is charged
}

// Subscribe takes a snapshot of a partition that this node leads, as Mark does, and passes all later
// changes to s. After a success, the caller must close the snapshot and call Unsubscribe.
func (l *Log) Subscribe(ctx context.Context, p int, s Subscriber) (*store.Snapshot, error) {
	pt := &l.parts[p]
	sn, err := l.markWith(ctx, p, func() (*store.Snapshot, error) {
		pt.subscribe(s) // first, because keys keep expiring; a DEL of a key that the snapshot lacks is harmless
		sn, err := l.host.Keyspace.NewSnapshotSet().Add(p)
		if err != nil {
			l.Unsubscribe(p, s)
		}
		return sn, err
	})
	if err == nil && !pt.Leads() {
		pt.endSubscriptions(errLeadershipLost)
	}
	return sn, err
}

// subscribe must be called with applyMu held, and outside a speculation.
func (pt *partition) subscribe(s Subscriber) {
	l := pt.log
	l.tapsMu.Lock()
	defer l.tapsMu.Unlock()
	t := pt.tap.Load()
	if t == nil {
		t = &tap{charge: l.host.Keyspace.Account(reserve.Feeds)}
		pt.tap.Store(t)
		l.host.Engine.Observe(l.observe)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.subscribers = append(t.subscribers, s)
}

// Unsubscribe stops passing changes to s.
func (l *Log) Unsubscribe(p int, s Subscriber) {
	l.parts[p].removeSubscribers(func(other Subscriber) bool { return other == s })
}

// endSubscriptions removes all subscribers and tells them why.
func (pt *partition) endSubscriptions(why error) {
	pt.removeSubscribers(func(s Subscriber) bool {
		s.End(why)
		return true
	})
}

// removeSubscribers closes the tap after its last subscriber, and stops observing after the last tap.
func (pt *partition) removeSubscribers(which func(Subscriber) bool) {
	l := pt.log
	l.tapsMu.Lock()
	defer l.tapsMu.Unlock()
	t := pt.tap.Load()
	if t == nil {
		return
	}
	t.mu.Lock()
	t.subscribers = slices.DeleteFunc(t.subscribers, which)
	unused := len(t.subscribers) == 0
	t.mu.Unlock()
	if !unused {
		return
	}
	t.discard()
	pt.tap.Store(nil)
	for p := range l.parts {
		if l.parts[p].tap.Load() != nil {
			return
		}
	}
	l.host.Engine.Observe(nil)
}

// AwaitPublished returns when the subscribers of a partition that this node leads have received all
// writes that were acknowledged or queued before the call, except those that failed.
func (l *Log) AwaitPublished(ctx context.Context, p int) error {
	if err := l.Drain(ctx, p); err != nil {
		return err
	}
	t := l.parts[p].tap.Load()
	if t == nil {
		return nil
	}
	for first := t.currentHold(); first != 0 && t.currentHold() == first; { // further runs lie on top of the last one
		select {
		case <-time.After(releasePoll):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return l.Drain(ctx, p) // a rollback may still be replaying the committed runs
}

// observe implements engine.Observer.
func (l *Log) observe(p int, change []byte) {
	t := l.parts[p].tap.Load()
	if t == nil {
		return
	}
	if change == nil {
		l.parts[p].endSubscriptions(errLargeValue)
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case len(t.subscribers) == 0:
	case t.holding:
		t.held = append(t.held, change...)
		t.charge(int64(len(change)))
	default:
		t.publish(change)
	}
}

// hold collects the following changes into one record. It returns false if a hold is already in effect, which the
// caller must then not release.
func (t *tap) hold() (began bool) {
	if t == nil {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.holding {
		return false
	}
	t.holding = true
	t.holds++
	return true
}

// currentHold identifies the hold that is in effect, or returns 0 if there is none.
func (t *tap) currentHold() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.holding {
		return 0
	}
	return t.holds
}

// release passes on the held changes.
func (t *tap) release() {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.held) > 0 {
		t.publish(t.held)
	}
	t.reset()
}

// discard drops the held changes.
func (t *tap) discard() {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.reset()
}

// publish and reset must be called with mu held.
func (t *tap) publish(record []byte) {
	for _, s := range t.subscribers {
		s.Append(record)
	}
}

func (t *tap) reset() {
	t.charge(-int64(len(t.held)))
	if t.held, t.holding = t.held[:0], false; cap(t.held) > maxTapBuffer {
		t.held = nil
	}
}

// Streaming implements cluster.TrafficSource.
func (l *Log) Streaming() bool {
	for p := range l.parts {
		if l.parts[p].tap.Load() != nil {
			return true
		}
	}
	return l.host.Keyspace.Pacer().Active() // a cut is open
}
