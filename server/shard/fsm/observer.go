package fsm

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/server/store"
)

// Observer receives a replica's committed changes in log order. Feeds, mirrors and verification are observers.
type Observer interface {
	// Observe is called with the mutex of Observers held, and often while the machine is changing and stripes are locked. It must not block, lock a
	// stripe or call the replica.
	Observe(Change)
}

// ChangeKind is a set of kinds of changes.
type ChangeKind uint8

// The kinds of changes, and the fields of Change that they set.
const (
	Written      ChangeKind = 1 << iota // Record
	Marked                              // DB, Key and Mark; only a leader reports it
	Conflicted                          // DB, Key and Mark, as for store.MarkKeeper.Conflict; only a leader reports it
	Checkpointed                        // Checkpoint; at most one observer may ask for it
	Interrupted                         // Err; the observer is removed
)

// Change is something that a replica has committed. Its slices are valid only during Observe.
type Change struct {
	Kind       ChangeKind
	Partition  int
	Record     []byte // atomic writes, as a record of an engine.Journal
	DB         int
	Key        []byte // a changed key of which another cluster has a copy
	Mark       store.Mark
	Checkpoint *Checkpoint
	Err        error
}

var errLargeValue = errors.New("a value that was renamed or copied to the partition is too large to send as one change")

// maxRecordBuffer is the largest buffer that is kept between records.
const maxRecordBuffer = 64 << 10

// Observers are the observers of one replica. The engine reports each write as it is made, so during a speculation
// the writes are held until all runs have committed. A rollback discards them and replays the committed runs.
type Observers struct {
	p         int
	charge    func(delta int64)
	recording atomic.Bool // an observer wants Written; changes with mu held

	mu      sync.Mutex // guards the fields below; taken with stripes locked
	list    []observation
	holding bool
	holds   uint64 // counts the calls of hold
	held    []byte // its length is charged
}

type observation struct {
	kinds    ChangeKind
	observer Observer
}

// Add registers an observer. For Written, it must be called while the keyspace has only committed writes.
func (o *Observers) Add(kinds ChangeKind, observer Observer) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.setList(append(o.list, observation{kinds, observer}))
}

// Remove unregisters an observer.
func (o *Observers) Remove(observer Observer) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.setList(slices.DeleteFunc(o.list, func(x observation) bool { return x.observer == observer }))
}

// Recording reports whether an observer wants Written.
func (o *Observers) Recording() bool { return o.recording.Load() }

// Record receives a write from the engine. A nil write is too large to report, and ends the subscriptions.
func (o *Observers) Record(write []byte) {
	if !o.Recording() { // the engine reports the writes of all partitions while any of them has a subscriber
		return
	}
	if write == nil {
		o.Interrupt(errLargeValue)
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.holding {
		o.held = append(o.held, write...)
		o.charge(int64(len(write)))
	} else {
		o.deliver(Change{Kind: Written, Record: write})
	}
}

// Notify delivers a change, and reports whether any observer received it.
func (o *Observers) Notify(c Change) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.deliver(c)
}

// Interrupt ends the subscriptions of the observers that asked for Interrupted.
func (o *Observers) Interrupt(why error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.deliver(Change{Kind: Interrupted, Err: why})
	o.setList(slices.DeleteFunc(o.list, func(x observation) bool { return x.kinds&Interrupted != 0 }))
}

// hold collects the following writes into one record. If it returns false, the caller must not release them.
func (o *Observers) hold() (began bool) {
	if !o.Recording() {
		return false
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if began = !o.holding && o.Recording(); began {
		o.holding = true
		o.holds++
	}
	return began
}

// CurrentHold identifies the writes that are being held, or returns 0 if none are.
func (o *Observers) CurrentHold() uint64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.holding {
		return 0
	}
	return o.holds
}

// release ends a hold, and delivers its writes if they have committed.
func (o *Observers) release(committed bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if committed && len(o.held) > 0 {
		o.deliver(Change{Kind: Written, Record: o.held})
	}
	o.endHold()
}

// deliver, setList and endHold must be called with mu held.
func (o *Observers) deliver(c Change) (received bool) {
	c.Partition = o.p
	for _, x := range o.list {
		if x.kinds&c.Kind != 0 {
			x.observer.Observe(c)
			received = true
		}
	}
	return received
}

func (o *Observers) setList(list []observation) {
	o.list = list
	if o.recording.Store(slices.ContainsFunc(list, func(x observation) bool { return x.kinds&Written != 0 })); !o.Recording() {
		o.endHold()
	}
}

func (o *Observers) endHold() {
	if len(o.held) > 0 {
		o.charge(-int64(len(o.held)))
	}
	if o.held, o.holding = o.held[:0], false; cap(o.held) > maxRecordBuffer {
		o.held = nil
	}
}
