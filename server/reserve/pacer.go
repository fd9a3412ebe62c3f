package reserve

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// recheckInterval limits one call of Pacer.Wait, because memory can also become free without the reader.
const recheckInterval = 100 * time.Millisecond

// Pacer makes eviction keep pace with the readers of snapshots.
//
// Evicting a key that a snapshot has not read yet only turns the key into a copy. Eviction is faster
// than the reader, so it would take the data down to its floor without freeing memory. Eviction therefore pauses
// while a reader has too many copies. A reader that delays eviction for too long is dropped.
//
// The zero value is ready to use, and it is safe for concurrent use.
type Pacer struct {
	active  atomic.Bool // len(readers) > 0
	waiting atomic.Bool // resumed != nil

	mu      sync.Mutex // a leaf lock
	readers []*Reader
	resumed chan struct{} // closed when the pause ends

	held      int64 // see Stalled
	heldSince time.Time
}

// Reader describes the reader of a snapshot. Its functions must not block or take locks.
type Reader struct {
	Copies  func() int64  // returns the bytes that are kept for the reader
	Limit   func() int64  // returns the copies above which eviction pauses; nil: it never does
	Timeout time.Duration // the longest delay
	Abort   func()        // called after the timeout; may be nil

	// Progress, if set, restarts the timeout whenever its result changes.
	Progress func() int64

	Internal bool // the node reads for its own replication or persistence

	progress              int64     // the last result of Progress; guarded by Pacer.mu
	firstDelay, lastDelay time.Time // of the current pause; guarded by Pacer.mu
}

// behind reports whether the reader pauses eviction. If it does not, its timeout restarts.
func (r *Reader) behind() bool {
	if r.Limit != nil && r.Copies() > r.Limit() {
		return true
	}
	r.lastDelay = time.Time{}
	return false
}

// advanced reports whether the reader has made progress since the last call.
func (r *Reader) advanced() bool {
	before := r.progress
	if r.Progress != nil {
		r.progress = r.Progress()
	}
	return r.progress != before
}

// Add paces eviction by r until remove is called or r times out.
func (p *Pacer) Add(r Reader) (remove func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.readers = append(p.readers, &r)
	p.active.Store(true)
	return func() { p.drop(func(other *Reader) bool { return other == &r }) }
}

// Active reports whether the pacer has a reader.
func (p *Pacer) Active() bool { return p.active.Load() }

// ServesClients reports whether the pacer has a reader that is not internal and can pause eviction.
func (p *Pacer) ServesClients() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(p.readers, func(r *Reader) bool { return !r.Internal && r.Limit != nil })
}

// State returns the copies of all readers, and whether eviction is paused. It starts no timeout.
func (p *Pacer) State() (copies int64, paused bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, r := range p.readers {
		copies += r.Copies()
	}
	return copies, p.update()
}

// Delay reports whether an eviction that is needed now must wait. The time between consecutive
// delays counts towards the timeouts of the readers that cause them.
func (p *Pacer) Delay(now time.Time) bool {
	return p.Active() && p.drop(func(r *Reader) bool {
		if !r.behind() {
			return false
		}
		if idle := now.Sub(r.lastDelay) > r.Timeout; r.advanced() || idle { // idle: no eviction was waiting
			r.firstDelay = now
		}
		r.lastDelay = now
		timedOut := now.Sub(r.firstDelay) > r.Timeout
		if timedOut && r.Abort != nil {
			r.Abort()
		}
		return timedOut
	})
}

// Wait is the blocking form of Delay. It may return before the pause ends, so call it in a loop that
// checks whether eviction is still needed. The caller must hold no lock that a reader needs.
func (p *Pacer) Wait() {
	p.mu.Lock()
	if p.resumed == nil {
		p.resumed = make(chan struct{})
		p.waiting.Store(true) // before Delay reads the copies, so that no release is missed
	}
	resumed := p.resumed
	p.mu.Unlock()
	if p.Delay(time.Now()) {
		select {
		case <-resumed:
		case <-time.After(recheckInterval):
		}
	}
}

// Stalled records the bytes of flushed keys that snapshots hold, and reports whether they have not changed for timeout.
func (p *Pacer) Stalled(held int64, timeout time.Duration) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if held != p.held {
		p.held, p.heldSince = held, time.Now()
	}
	return time.Since(p.heldSince) > timeout
}

// Released must be called after the copies of a reader have shrunk.
func (p *Pacer) Released() {
	if p.waiting.Load() {
		p.State()
	}
}

// drop removes the matching readers and reports whether eviction is still paused.
func (p *Pacer) drop(match func(*Reader) bool) (paused bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.readers = slices.DeleteFunc(p.readers, match)
	p.active.Store(len(p.readers) > 0)
	return p.update()
}

// update reports whether eviction is paused, and wakes the waiters if it is not. p.mu must be held.
func (p *Pacer) update() (paused bool) {
	paused = slices.ContainsFunc(p.readers, (*Reader).behind)
	if !paused && p.resumed != nil {
		close(p.resumed)
		p.resumed = nil
		p.waiting.Store(false)
	}
	return paused
}
