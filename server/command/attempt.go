package command

import (
	"time"

	"github.com/cachedserver/cached/server/reserve"
)

// Shortage is what a running request does if its reservation cannot grow immediately.
type Shortage uint8

const (
	// Overdraw continues without the memory. It is for work that cannot be repeated.
	Overdraw Shortage = iota
	// Unwind stops the attempt. The caller releases its locks, calls Attempt.Acquire and tries again.
	Unwind
	// Block acquires the memory in place. It is for work that holds no lock.
	Block
)

// Use is a kind of memory that a transaction or script accumulates.
type Use uint8

// The uses of memory.
const (
	LuaValues Use = iota
	Replies
	Effects // the writes that will be logged, and their undo records
	Written // the growth of the keyspace
	numUses
)

// coverStep is the growth after which a running request enlarges its reservation. A smaller one has none.
const coverStep = 1 << 20

// Claim is the owner of a request's temporary memory, on the node to which its client is connected.
type Claim interface {
	// Blocked calls wait, and lets another request run in the meantime.
	Blocked(wait func())
	// ExpectReply returns the allowance of a request that will run later or on another node.
	ExpectReply() (allowance int64)
	// RequestReplyTurn calls wake when the client has a turn, or has disconnected. wake must not block.
	RequestReplyTurn(bytes int64, wake func(granted bool))
	// ReserveReplies waits for the memory of the replies of deferred writes, and returns how much it has reserved.
	// Any goroutine may call release, and more than once.
	ReserveReplies(bytes int64, deadline time.Time) (reserved int64, release func())
	// Dismissed reports whether the client was disconnected or has timed out.
	Dismissed() bool
}

// Attempt keeps a request's reservation as large as the memory that its calls use.
type Attempt struct {
	// Reservation is nil if another node or the partition's leader has reserved the memory.
	Reservation *reserve.Reservation
	Claim       Claim // nil unless the client is on this node
	Allowance   int64 // bytes of copied replies that need no turn; 0 is unlimited
	OnShortage  Shortage
	NoDeferral  bool // the request must not wait for a reply turn, although it has a Claim

	speculative bool
	resource    Resource // nil unless it is locked

	history
	progress
}

// history is the state that a request keeps from one attempt to the next.
type history struct {
	begun     bool  // the following three fields are set
	base      int64 // size of the reservation for the arguments
	free      int64 // free memory before the request ran
	evictable int64 // evictable bytes at that time
	acquired  int64 // bytes beyond base that the request has waited for
}

// progress is the state of one attempt.
type progress struct {
	arguments int64 // their size; the reservation already covers their copies
	uses      [numUses]int64
	covered   int64 // bytes beyond base that the reservation has
	missing   int64 // the part of covered that is not available
	evicted   int64 // bytes by which the attempt has shrunk the dataset

	Moved int64 // bytes of large values moved between partitions, which stay in memory until the attempt ends

	deferred int64 // see Deferred
	needed   int64 // bytes beyond base that the next attempt needs; 0 unless this one has unwound
	reply    int64 // the part of needed that may be sent to the client
	isResult bool  // needed is the size of a value that will be stored
	isCopy   bool  // needed includes a copy between partitions
}

// Begin starts an attempt of a batch whose arguments have the given size.
func (a *Attempt) Begin(arguments int64) { a.progress = progress{arguments: arguments} }

// Unwound reports whether the attempt has stopped for lack of memory. Its reply must be discarded.
func (a *Attempt) Unwound() bool { return a.needed > 0 || a.deferred > 0 }

// Retried reports whether an earlier attempt has unwound.
func (a *Attempt) Retried() bool { return a.acquired > 0 }

// Needed returns the bytes that the next attempt needs, and whether replicas need them too.
func (a *Attempt) Needed() (bytes int64, replicated bool) {
	return a.needed, a.isCopy || a.uses[Effects]+a.uses[Written] >= coverStep
}

// NeededForReply returns the bytes that the client's node needs to receive the reply of the next attempt.
func (a *Attempt) NeededForReply() int64 { return min(a.reply, a.needed) }

// Acquire waits for the memory that made the attempt unwind. The caller must hold no lock.
func (a *Attempt) Acquire(deadline time.Time) { a.acquire(reserve.Need{Deadline: deadline}) }

// Regrow is Acquire for a request that has no timeout. For patient, see reserve.Need.Patient.
func (a *Attempt) Regrow(patient bool) {
	a.acquire(reserve.Need{Deadline: reserve.Deadline(a.needed), Patient: patient})
}

func (a *Attempt) acquire(need reserve.Need) {
	need.Bytes, need.Exact, need.Expedited = a.base+a.needed, a.isResult, a.isResult
	a.Blocked(func() { a.Reservation.Acquire(need) })
	a.acquired, a.needed, a.covered, a.isResult = a.needed, 0, 0, false
}

// Blocked calls wait, and lets another request run in the meantime.
func (a *Attempt) Blocked(wait func()) {
	if a.Claim == nil {
		wait()
		return
	}
	a.Claim.Blocked(wait)
}

func (a *Attempt) used() (bytes int64) {
	for _, n := range a.uses {
		bytes += n
	}
	return bytes
}

// Attempt returns the attempt that the call is part of.
func (b *Budget) Attempt() *Attempt {
	if b.shared != nil {
		return b.shared
	}
	return &b.Own
}

// Cover records that a use has reached size, of which coming bytes are not allocated yet. It returns the bytes
// that the node lacks. The caller must then check whether the attempt has unwound.
func (b *Budget) Cover(use Use, size, coming int64) (missing int64) {
	if !b.limited() {
		return 0
	}
	a := b.Attempt()
	switch use {
	case Effects:
		size -= reserve.Replicated.Copies() * a.arguments
	case LuaValues, Written:
		size -= a.arguments
	}
	a.uses[use] = max(size, 0)
	b.cover(0, coming, a.OnShortage)
	return a.missing
}

// Covered returns the size that Cover has last recorded for a use.
func (b *Budget) Covered(use Use) int64 { return b.Attempt().uses[use] }

// Overdrawn reports whether the attempt lacks memory, and uses more than it may without that memory.
func (b *Budget) Overdrawn() (limit int64, overdrawn bool) {
	a := b.Attempt()
	if a.missing <= reserve.Slack || a.OnShortage != Unwind {
		return 0, false
	}
	limit = max(a.covered-a.missing, b.Overdraft())
	return limit, a.uses[Effects] > b.Overdraft() && a.used() > limit
}

// CoverReplies covers the replies of a transaction, between two of its commands.
func (b *Budget) CoverReplies() {
	coming := int64(coverStep)
	if b.Copied {
		coming += b.Held
	}
	b.Cover(Replies, b.Held+coming, coming)
}

// CoverWritten covers the data that a script has stored, between two of its commands.
func (b *Budget) CoverWritten() {
	if b.limited() {
		b.Cover(Written, b.written(), 0)
	}
}

// CoverCopy covers values of the given size that a call is about to copy between partitions.
func (c *Call) CoverCopy(size int64) {
	b := &c.Budget
	if !b.limited() {
		return
	}
	a, route := b.Attempt(), reserve.Replicated
	if a.isCopy = true; c.Cmd.Is(Write) {
		route |= reserve.Computed
	}
	bytes := min(reserve.Estimate(size, route, b.Node.MaxMemory()), b.evictionLimit())
	if b.cover(bytes, bytes, a.OnShortage); !a.Unwound() && c.Cmd.Is(Write) {
		a.Reservation.Spend(size)
	}
}

// CoverAllocated covers memory that a call holds already, and frees when it ends.
func (b *Budget) CoverAllocated(size int64) {
	if b.limited() {
		b.cover(size, 0, Overdraw)
	}
}

// CoverComing covers memory that a call is about to allocate. The caller must then check whether the attempt has unwound.
func (b *Budget) CoverComing(size int64) { b.cover(size, size, b.Attempt().OnShortage) }

// coverCall covers a handler whose memory is about to reach size by growing coming bytes. It does not return
// if the call must unwind, or if it can be refused and other requests have overdrawn the node.
func (b *Budget) coverCall(size, coming int64) {
	if size < coverStep || !b.running || b.Committed {
		return
	}
	a, onShortage := b.Attempt(), Overdraw
	if a.OnShortage == Unwind && (b.readOnly || b.admitting) {
		onShortage = Unwind
	}
	if !b.cover(size, coming, onShortage) {
		return
	}
	if a.Unwound() && onShortage == Unwind {
		panic(overBudget{})
	}
	if a.missing > reserve.Slack && (b.readOnly || b.admitting) {
		if limit := b.Limit(1); b.Node.Reservations().Stats().Overdraft > max(limit, a.Reservation.Size()+reserve.Slack) {
			panic(overBudget{errSharedMemory(limit)})
		}
	}
}

// coverResult covers the value that a single write is about to store. It returns false if the call must unwind.
func (b *Budget) coverResult(size int64) bool {
	a := &b.Own
	if a.OnShortage != Unwind || b.shared != nil || size < largeWrite {
		return true
	}
	if a.Retried() || size <= b.Free() || !b.Node.Evicts() {
		a.Reservation.Spend(size - b.foreseenWork())
		return true
	}
	b.beginHistory(a)
	a.needed, a.isResult = size, true
	return false
}

// evictionLimit returns the most that is evicted for the working memory of a request.
func (b *Budget) evictionLimit() int64 {
	return max(reserve.Eviction.Of(b.Node.MaxMemory()), 2*minWork)
}

func (b *Budget) beginHistory(a *Attempt) {
	if !a.begun {
		a.history = history{begun: true, base: a.Reservation.Size(), free: max(b.written()-b.over(), 0), evictable: b.Node.EvictableEstimate()}
	}
}

// cover grows the reservation to the attempt's uses plus extra, and reports whether that was necessary.
func (b *Budget) cover(extra, coming int64, onShortage Shortage) (grown bool) {
	a := b.Attempt()
	size := a.used() + extra
	if size < a.covered+coverStep || a.Unwound() {
		return false
	}
	a.covered = size
	if b.beginHistory(a); a.Reservation == nil {
		b.Node.Reservations().Overdraw(coming)
		return true
	}
	// The limit includes the free memory, so each retry of an oversized request would otherwise evict more.
	limit := max(a.free, b.evictionLimit())
	reserved, before, ok := a.base+min(size, limit), b.Node.Dataset(), true
	if onShortage == Overdraw || a.acquired >= min(size, limit) {
		a.missing = a.Reservation.Grow(reserved, a.uses[Written])
	} else {
		a.missing, ok = a.Reservation.TryGrow(reserved, a.uses[Written])
	}
	a.missing += max(size-limit, 0)
	a.evicted += max(before-b.Node.Dataset(), 0)
	switch {
	case ok:
	case onShortage == Block:
		a.needed = min(size, limit)
		a.Regrow(true)
		return b.cover(extra, coming, Overdraw)
	default: // geometric growth bounds the number of attempts
		a.needed, a.missing = min(max(size, 2*(size-coming), a.acquired*3/2), limit), 0
		if a.reply = a.uses[Replies]; !b.ToScript {
			a.reply += extra
		}
	}
	return true
}
