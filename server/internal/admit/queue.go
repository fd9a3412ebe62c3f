package admit

import (
	"container/list"
	"sync"
	"time"
)

// Queue grants tickets for one resource in arrival order. Like sync.Cond, it shares the lock that guards the resource.
// That lock must be held for all its methods, and is held while it calls Fits or wakes a ticket.
type Queue struct {
	Lock sync.Locker
	// Fits reports whether a ticket of this weight can be granted now. The ticket's wake function takes the resource.
	Fits func(weight int64) bool
	// Standing, if not zero, is the wait of the oldest ticket from which every second grant goes to the newest. In
	// arrival order, every client of an overloaded node would be served just before its timeout.
	Standing time.Duration

	waiting, demoted list.List // of *Ticket, oldest first
	tookNewest       bool
}

// Add queues a ticket. Dispatch must follow. wake is called once with its final state, and must not block.
func (q *Queue) Add(weight int64, wake func(State)) *Ticket {
	t := &Ticket{wake: wake, queue: q, weight: weight, since: time.Now(), in: &q.waiting}
	t.place = q.waiting.PushBack(t)
	return t
}

// Cancel is Ticket.Cancel for the holder of the lock. Dispatch must follow.
func (q *Queue) Cancel(t *Ticket) {
	if t != nil {
		t.endLocked(Cancelled)
	}
}

// Demote moves a waiting ticket behind all tickets that are not demoted, including later ones. It returns false if
// limit others are already demoted.
func (q *Queue) Demote(t *Ticket, limit int) bool {
	if !t.Waiting() || t.in == &q.demoted {
		return true
	}
	if q.demoted.Len() >= limit {
		return false
	}
	q.waiting.Remove(t.place)
	t.in, t.place = &q.demoted, q.demoted.PushBack(t)
	return true
}

// Len returns the number of tickets that wait and are not demoted.
func (q *Queue) Len() int { return q.waiting.Len() }

// Dispatch grants tickets until the next one does not fit. The owner calls it whenever the resource may have room.
func (q *Queue) Dispatch() {
	for q.waiting.Len()+q.demoted.Len() > 0 {
		t, newest := q.next()
		if !q.Fits(t.weight) {
			return
		}
		q.tookNewest = newest
		t.endLocked(Granted)
	}
}

func (q *Queue) next() (t *Ticket, newest bool) {
	if q.waiting.Len() == 0 {
		return q.demoted.Front().Value.(*Ticket), false
	}
	oldest := q.waiting.Front().Value.(*Ticket)
	if q.Standing > 0 && !q.tookNewest && time.Since(oldest.since) >= q.Standing {
		return q.waiting.Back().Value.(*Ticket), true
	}
	return oldest, false
}
