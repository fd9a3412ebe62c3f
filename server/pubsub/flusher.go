package pubsub

import "sync"

// Flusher lets clients wait until one call of Report has delivered the current subscriber counts.
type Flusher struct {
	urgent chan struct{} // ends the pause between updates
	active chan struct{} // closed after the update in flight; belongs to Report

	mu      sync.Mutex
	pending chan struct{} // guarded by mu; closed after the next update
}

// NewFlusher returns a Flusher for one call of Report.
func NewFlusher() *Flusher { return &Flusher{urgent: make(chan struct{}, 1)} }

// Flush returns a channel that is closed once the other node has all changes that preceded the call.
func (f *Flusher) Flush() <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.pending == nil {
		f.pending = make(chan struct{})
		signal(f.urgent)
	}
	return f.pending
}

// begin must be called before the counts of an update are read. After a failed update, it keeps the same waiters.
func (f *Flusher) begin() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.active == nil {
		f.active, f.pending = f.pending, nil
	}
}

// complete must be called after the update was accepted.
func (f *Flusher) complete() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.active != nil {
		close(f.active)
		f.active = nil
	}
	select {
	case <-f.urgent:
	default:
	}
	if f.pending != nil {
		signal(f.urgent)
	}
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
