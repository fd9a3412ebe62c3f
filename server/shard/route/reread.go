package route

import (
	"slices"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/replica"
	"github.com/cachedserver/cached/server/shard/wire"
)

// reread repeats the split reads until none can have seen part of a transaction, and then completes f.
//
// Attempts without and with locks alternate. The former wait for elections and long transactions
// without blocking anyone. The latter succeed even if transactions change the keys continuously.
func (f *inflight) reread() {
	rt, list := f.router, f.detachReads()
	started := rt.host.Go(func() {
		defer f.notify()
		if f.leasedParts && !f.strict { // the versions of those parts are outdated, which must not be a reason to take locks
			if rt.readUnlocked(list, f.strict); !f.mayBeTorn() {
				return
			}
		}
		for range maxRereads {
			if rt.readUnlocked(list, f.strict); !f.mayBeTorn() || f.lockFree || rt.readLocked(list) {
				return
			}
		}
		refuseAll(list, host.ErrLocked)
	})
	if !started {
		refuseAll(list, host.ErrDown)
		f.notify()
	}
}

// NewPoll is NewInflight for reads that must never lock partitions. Once they are answered, and until Complete,
// torn reports whether they may have seen part of a transaction.
func (rt *Router) NewPoll() (reads engine.Inflight, torn func() bool) {
	f := rt.inflights.Get().(*inflight)
	f.lockFree = true
	return f, f.mayBeTorn
}

func refuseAll(list []*batch, err protocol.Error) {
	for _, b := range list {
		b.SetAnswer(wire.Refuse(b.Count, err))
	}
}

// detachReads moves the repeatable calls into new batches, and returns these in partition order.
func (f *inflight) detachReads() (list []*batch) {
	type cursor struct {
		to       *batch
		commands pack.Reader
		next     int
	}
	cursors := map[*batch]*cursor{}
	var args [][]byte
	move := func(from *batch, i int) (*batch, int) {
		c := cursors[from]
		if c == nil {
			c = &cursor{to: newBatch(), commands: pack.Reader{Rest: from.Body}}
			c.to.Partition, c.to.DB, c.to.Client = from.Partition, from.DB, from.Client
			c.to.Flags = from.Flags & (wire.FlagRESP3 | wire.FlagNoTouch | wire.FlagNoLease)
			cursors[from], list = c, append(list, c.to)
		}
		for ; c.next <= i; c.next++ {
			args = wire.ReadArgs(&c.commands, args)
		}
		if c.to.Add(args); c.to.Count == from.Count {
			from.SetAnswer(nil)
		}
		return c.to, c.to.Count - 1
	}
	for i := range f.slots {
		switch s := &f.slots[i]; {
		case !s.repeatable:
		case s.gather == nil:
			s.b, s.i = move(s.b, s.i)
		default:
			for j := range s.gather.Parts {
				p := &s.gather.Parts[j]
				p.Source, p.Index = move(batchOf(*p), p.Index)
			}
		}
	}
	slices.SortFunc(list, func(a, b *batch) int { return a.Partition - b.Partition })
	f.batches = append(f.batches, list...)
	return list
}

// readUnlocked submits read-only batches and waits for their answers.
func (rt *Router) readUnlocked(list []*batch, strict bool) {
	f, done := &inflight{router: rt, batches: list, strict: strict}, make(chan struct{})
	for _, b := range list {
		b.sending, b.Reread = sending{inflight: f}, true
		rt.beginCheck(b, checkRepeat)
	}
	f.Submit(func() { close(done) })
	<-done
}

// maxRereads limits the pairs of attempts of reread.
const maxRereads = 8

// readLocked answers batches in a read-only transaction, and reports whether it succeeded.
func (rt *Router) readLocked(list []*batch) bool {
	var requests []*replica.Request
	for _, b := range list {
		if b.check.checked { // the others keep their errors
			requests = append(requests, &b.Request)
		}
	}
	return rt.txns.ReadLocked(requests)
}
