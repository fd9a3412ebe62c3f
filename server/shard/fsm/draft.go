package fsm

import (
	"slices"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/store"
)

// Draft is an entry that a leader builds by running commands that other replicas could not repeat. Scripts and
// transactions run on their own views of the keyspace, and their caller updates the exported fields.
type Draft struct {
	Entry     wire.Entry // the head
	Effects   []byte
	TTLStart  int64 // see store.DB.SetTTLStart
	SawExpiry bool  // a command may depend on an expiry after the machine's time

	s      *Speculation
	header []byte // precedes the answers in a prepare or decide entry
	locked bool   // see HoldStripes
}

// Draft begins the speculation's next entry, which has the given head and appends to effects. End must follow.
func (s *Speculation) Draft(head wire.Entry, effects []byte, ttlStart int64) Draft {
	s.m.begin(&head)
	return Draft{Entry: head, Effects: effects, TTLStart: ttlStart, s: s}
}

// End drops the references to the draft's commands and effects, whether or not it was sealed.
func (d *Draft) End() {
	d.Effects = nil
	d.s.m.releaseEntry()
}

// HoldStripes locks or unlocks all stripes of the partition, which Run, RunAgain and Evict need. Locking is expensive, so
// consecutive calls share it.
func (d *Draft) HoldStripes(hold bool) {
	if hold && !d.locked {
		d.s.m.db.LockAll()
	} else if !hold && d.locked {
		d.s.m.db.Unlock()
	}
	d.locked = hold
}

// enter prepares the machine's view for a call, until leave.
func (d *Draft) enter() *Machine {
	m := d.s.m
	m.db.SetTTLStart(d.TTLStart)
	m.db.BeginExpiryWatch(m.Time())
	return m
}

func (d *Draft) leave() {
	d.SawExpiry = d.s.m.db.EndExpiryWatch() || d.SawExpiry
	d.s.m.db.SetTTLStart(0)
}

// Run executes a batch and appends its replies to answer. If the batch blocks, it also returns the waiter.
func (d *Draft) Run(b *wire.Batch, client uint64, answer []byte) ([]byte, *engine.Waiter) {
	m, e := d.enter(), &d.Entry
	defer d.leave()
	if b.IsAtomic() { // blocked calls are served after its last command
		m.atomicAnswer, m.atomic = answer, engine.Batch{DB: m.db, Now: e.Now, Body: func(tx *engine.Tx) {
			m.atomicAnswer = m.runAtomic(e, b, client, m.atomicAnswer[:0], tx.RunHere)
		}}
		m.node.Engine.SpeculateBatch(&m.atomic, &d.Effects)
		answer, m.atomicAnswer, m.atomic = m.atomicAnswer, nil, engine.Batch{}
		return answer, nil
	}
	c := &m.call
	m.setClient(b, client)
	c.Popped = command.Popped{}
	for calls := (pack.Reader{Rest: b.Body}); calls.More(); {
		m.args = wire.ReadArgs(&calls, m.args)
		if cmd := m.prepareCall(e, b); cmd != nil {
			m.marks.ExpectMark(cmd, m.args)
			began := m.node.Slow.BeginCall(c)
			m.node.Engine.Speculate(c, &d.Effects)
			m.node.Slow.EndCall(c, began)
			if w, waits := c.Ticket.(*engine.Waiter); waits {
				c.Ticket = nil
				m.out.Reset(nil)
				return answer, w
			}
		}
		answer = Flatten(&m.out, answer)
	}
	return AppendPopped(answer, b, c, true), nil
}

// RunAgain retries a blocked call.
func (d *Draft) RunAgain(w *engine.Waiter) {
	m := d.enter()
	defer d.leave()
	m.node.Engine.SpeculateAgain(m.db, w, d.Entry.Now, &d.Effects)
}

// Evict evicts the given bytes of a prefix, but no more than limit keys. It returns the bytes that it has freed.
func (d *Draft) Evict(prefix string, sweep store.Sweep, bytes int64, limit int, cause store.Cause) int64 {
	m := d.enter()
	defer d.leave()
	m.db.Begin(m.call.Now, true)
	m.db.SetEvictionCause(cause)
	m.db.SetSweep(sweep)
	return m.db.EvictIn(m.p, prefix, bytes, limit, func(n int, key []byte) {
		d.Effects = AppendEvicted(d.Effects, m.db.Version(), n, key, cause)
	})
}

// SetKind makes the draft a prepare or decide entry whose body begins with header, or a plain effects entry again.
func (d *Draft) SetKind(kind uint8, header []byte) { d.Entry.Kind, d.header = kind, header }

// Empty reports whether the entry would change nothing but the time and the reply cache.
func (d *Draft) Empty() bool { return len(d.Effects) == 0 && d.header == nil }

// AddAnswer adds an answer to the entry, and must be followed by Seal. Once the answers exceed limit, those of blocking calls
// are logged as lost.
func (d *Draft) AddAnswer(id wire.BatchID, answer []byte, limit int) {
	switch answers := &d.s.m.logged; {
	case id.Seq&HeldSeq == 0:
		answers.Add(id.Origin, id.Seq, cacheable(id.Seq, &d.Entry, answer))
	case id.Seq&BlockingSeq != 0 && answers.Size() > limit:
		answers.Add(id.Origin, id.Seq, nil)
	default:
		answers.AddShared(id.Origin, id.Seq, withinLimit(answer))
	}
}

// Seal encodes the entry, adds it to the speculation, and returns it. The caller gets a bufpool reference.
func (d *Draft) Seal(proposalID uint64) []byte {
	answers, effects := &d.s.m.logged, d.Effects
	size, large := len(d.header)+64+answers.Size(), len(effects) >= wire.LargeWrite
	if d.Entry.ProposalID = proposalID; !large {
		size += len(effects)
	}
	b := append(d.Entry.AppendHead(bufpool.Get(size)), d.header...)
	if b = answers.Append(b); large { // the entry gets another buffer
		bufpool.Detach(b)
	}
	if large && cap(effects)-len(effects) >= len(b) {
		b = slices.Insert(effects, 0, b...) // in place
	} else {
		b = pack.AppendLong(b, effects)
	}
	e := wire.MustReadEntry(b)
	logged := e.Answers()
	wire.ReadAnswers(&logged, false, func(origin, seq uint64, answer []byte) {
		d.s.replies.keep(wire.BatchID{Origin: origin, Seq: seq}, answer, answerLimit(seq, &e))
	})
	d.s.add(aheadEntry{raw: b})
	return b
}
