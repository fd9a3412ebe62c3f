package invalidations

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/server/command"
)

// Change is what makes copies wrong.
type Change struct {
	Kind Kind
	DB   int
	Name []byte // of the key or tag
}

// Kind is what a change concerns.
type Kind uint8

// The kinds of changes.
const (
	Key Kind = iota
	Tag
	All // databases were emptied or exchanged: nothing may be kept
)

var kindNames = [...]string{"key", "tag", "flush"}

// Of tells which change an event of a call is; false: it leaves copies right. Those of
// what expired end by themselves, and one of what was evicted is still right.
func Of(c *command.Call, ev *command.Event) (Change, bool) {
	switch {
	case ev.Key == nil:
		return Change{Kind: All, DB: ev.DB}, true
	case ev.Class&command.NotifyTag != 0:
		return Change{Tag, ev.DB, ev.Key}, true
	case c == nil, ev.Class&command.NotifyAside != 0, ev.Name == command.Filled, ev.Name == command.LeaseEnd:
		return Change{}, false
	}
	return Change{Key, ev.DB, ev.Key}, true
}

// Options are fixed for the life of a ring.
type Options struct {
	Epoch  uint64            // that no other ring has
	Charge func(delta int64) // is told how the ring's memory changes
	Heed   func(delta int)   // is told 1 when changes are to be recorded from now on, and -1
}

// Ring is the stream.
type Ring struct {
	o     Options
	armed atomic.Bool

	mu     sync.Mutex // a leaf: taken under stripe locks
	epoch  uint64     // of the present life of the ring
	last   uint64     // number of the last entry
	ring   []Change
	bytes  int64         // of names
	first  int           // index in ring of the oldest
	n      int           // how many there are
	wake   chan struct{} // closed at the next entry, if anybody waits
	idle   *time.Timer   // disarms
	closed bool

	flushed map[int]uint64 // by database, or -1 for all, the number of its last flush
}

const (
	ringEntries = 1 << 16
	ringBytes   = 8 << 20 // of names
	ringIdle    = time.Minute
	entryBytes  = 40 // of an entry, besides its name
)

// New returns a ring that nobody reads.
func New(o Options) *Ring { return &Ring{o: o, epoch: o.Epoch, flushed: map[int]uint64{}} }

// Close sends the readers home.
func (r *Ring) Close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
	r.disarm()
	r.alert()
}

// arm begins to listen, or goes on. Called with mu held.
func (r *Ring) arm() {
	if r.closed {
		return
	}
	if r.idle != nil {
		r.idle.Reset(ringIdle)
	}
	if r.armed.Load() {
		return
	}
	r.ring = make([]Change, ringEntries)
	r.o.Charge(r.held())
	r.armed.Store(true)
	r.o.Heed(1)
	r.idle = time.AfterFunc(ringIdle, r.rest)
}

// Armed tells whether somebody has read lately.
func (r *Ring) Armed() bool { return r.armed.Load() }

// Arm begins to listen, if nobody has read yet.
func (r *Ring) Arm() (began bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	began = !r.armed.Load()
	r.arm()
	return began
}

func (r *Ring) held() int64 { return int64(len(r.ring)) * entryBytes }

// rest is what the idle timer does.
func (r *Ring) rest() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.disarm()
}

// disarm stops listening: cursors of now have a gap when they come back. Called with
// mu held.
func (r *Ring) disarm() {
	if !r.armed.Load() {
		return
	}
	r.idle.Stop()
	r.armed.Store(false)
	r.o.Heed(-1)
	r.o.Charge(-r.held() - r.bytes)
	r.ring, r.first, r.n, r.bytes, r.idle = nil, 0, 0, 0, nil
	r.epoch++
}

// Doubt says that changes may have been missed: every cursor has a gap.
func (r *Ring) Doubt() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.epoch++
	r.alert()
}

// Add adds a change, whose name is copied. Stripes may be locked.
func (r *Ring) Add(ch Change) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ring == nil {
		return
	}
	ch.Name = append([]byte(nil), ch.Name...)
	size := int64(len(ch.Name))
	for r.n == len(r.ring) || r.n > 0 && r.bytes+size > ringBytes {
		r.forget()
	}
	r.ring[(r.first+r.n)%len(r.ring)] = ch
	r.n++
	r.last++
	if ch.Kind == All {
		r.flushed[ch.DB] = r.last
	}
	r.bytes += size
	r.o.Charge(size)
	r.alert()
}

// forget drops the oldest entry.
func (r *Ring) forget() {
	old := &r.ring[r.first]
	r.bytes -= int64(len(old.Name))
	r.o.Charge(-int64(len(old.Name)))
	*old = Change{}
	r.first = (r.first + 1) % len(r.ring)
	r.n--
}

// alert wakes those who wait. Called with mu held.
func (r *Ring) alert() {
	if r.wake != nil {
		close(r.wake)
		r.wake = nil
	}
}
