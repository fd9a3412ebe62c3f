package replicas

import (
	"context"
	"time"

	"github.com/cachedserver/cached/server/replicate"
)

// Ends are places in the feeds: what is before them was sent to replicas that are up to date.
type Ends [languages]int64

// Progress is what a replica acknowledges about a write.
type Progress int

// The kinds of Progress.
const (
	Received Progress = iota // for WAIT
	Synced                   // to its append-only file, for WAITAOF
)

// Ends are the present ends of the feeds.
func (d *Set) Ends() (at Ends) {
	for i := range d.feeds {
		if f := d.feeds[i].Load(); f != nil {
			at[i] = f.Position().Offset
		}
	}
	return at
}

// Having is how many replicas have acknowledged all up to some ends.
func (d *Set) Having(ends Ends, kind Progress) (n int64) {
	for _, r := range d.List() {
		offset := r.acked.Load()
		if kind == Synced {
			offset = r.syncedEnd.Load() - 1
		}
		if r.online.Load() && offset >= ends[r.language()] {
			n++
		}
	}
	return n
}

// Await waits until n replicas have acknowledged all up to some ends, and returns how many
// have; it gives up when gone says that nobody waits for the answer.
func (d *Set) Await(ctx context.Context, n int64, ends Ends, kind Progress, gone func() bool) int64 {
	look := time.NewTicker(time.Second)
	defer look.Stop()
	for {
		next := d.next()
		have := d.Having(ends, kind)
		if have >= n || gone() {
			return have
		}
		select {
		case <-next:
		case <-look.C:
			if kind == Synced { // a cached replica reports it only on request, and may have just connected
				d.AskAll(kind)
			}
		case <-d.o.Closing:
			return have
		case <-ctx.Done():
			return have
		}
	}
}

// AskAll has replicas acknowledge at once what they have.
func (d *Set) AskAll(kind Progress) {
	argument := "*"
	if kind == Synced {
		argument = replicate.AckAfterFsync
	}
	d.Tell([]byte("REPLCONF"), []byte("GETACK"), []byte(argument))
}

// acknowledged tells those who wait that a replica has come further.
func (d *Set) acknowledged() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.changed != nil {
		close(d.changed)
		d.changed = nil
	}
}

// next is closed at the next acknowledgement.
func (d *Set) next() <-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.changed == nil {
		d.changed = make(chan struct{})
	}
	return d.changed
}
