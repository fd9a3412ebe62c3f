package command

import (
	"math"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/value"
)

// Budget limits the memory of a call: its reply, its temporary data, and the growth of the
// keyspace (growth.go). The zero value imposes no limit.
//
// The limits depend on the free memory of one node, so they must never decide whether a
// committed write takes effect. They may change a reply, because replies are not replicated state.
//
// A handler that exceeds its budget is unwound by a panic, which Execute turns into an error
// reply. That happens only before the handler's first write.
type Budget struct {
	// QuotaAdmitted is set for a call whose transaction the prefix quotas have admitted as a whole.
	QuotaAdmitted bool

	Node      *store.Keyspace // the keyspace whose maxmemory applies; nil means no limit
	Held      int64           // bytes of earlier replies that stay in memory until this one is sent
	Copied    bool            // the reply will be copied, so its pinned values count too
	ToScript  bool            // the reply becomes Lua values, which share its buffer if it is long
	Committed bool            // the call comes from the log, and its write cannot be refused
	Unread    bool            // only a retry receives the replies, so they end at MaxRetriedReply
	Cut       bool            // set if such a reply is incomplete

	Own    Attempt  // of a call that runs by itself
	shared *Attempt // of the transaction or script that the call is part of; nil if there is none

	batch   bool  // the call is one of several that run without evictions in between
	dataset int64 // size of the dataset when the batch began

	grown        int64 // growth of the dataset at the batch's previous write
	largestWrite int64 // largest growth between two writes of the batch

	callUsage
}

// callUsage is the memory of the running call.
type callUsage struct {
	mark      int   // start of the reply
	omitted   int64 // bytes of the reply that were counted and not written
	pinned    int64 // bytes of pinned strings that count
	largest   int64 // longest string of the reply
	temporary int64 // bytes passed to reserve
	limit     int64 // limit of the reply; 0 until it is needed
	direct    int64 // size up to which the reply is built without measuring it; set with limit
	foreseen  int64 // temporary bytes that Command.Growth predicts for the handler
	popped    int64 // see expectPopped

	running   bool // this is the first run inside Execute
	admitting bool // the handler of a write has not started
	readOnly  bool // the call changes nothing, so it can be aborted or repeated
	rereads   bool // this call behaves like a command with the flag Rereads
	measured  bool // this is the second run, and the buffer has room for the reply
	missing   bool // Command.Growth depended on a key that does not exist
	forecast  bool // the call is added to a Forecast, which also sums small results

	fullPrefix string // the prefix whose quota has no room for the growth
}

const (
	// minWork is the working memory that a call may use beyond the free memory.
	minWork = 8 << 20

	// unmetered is how many bytes of replies or temporary data need no check.
	unmetered = 256 << 10
	// shortReply is the size up to which a reply is never refused.
	shortReply = 256
	// bulkFraming is the size of "$0\r\n\r\n".
	bulkFraming = 6
	// A reply above 1/measureShare of its limit is measured before it is built, because a
	// buffer that grows by appending leaves about four times its size as garbage.
	measureShare = 16
)

func (b *Budget) limited() bool { return b.Node != nil && b.Node.MaxMemory() > 0 }

// exhausted reports whether the node is full and cannot evict. It is false for a call from the log,
// which must have the same result on every replica.
func (b *Budget) exhausted() bool {
	return b.limited() && !b.Committed && !b.Node.Evicts() && b.over() > 0
}

// over is Keyspace.Over without the request's own reservation, which is free for the request.
func (b *Budget) over() int64 { return b.Node.Over() - b.Attempt().Reservation.Charged() }

// written returns the growth of the dataset since the batch began.
func (b *Budget) written() int64 {
	if !b.batch {
		return 0
	}
	return max(b.Node.Dataset()+b.Attempt().evicted-b.dataset, 0)
}

// Shrinks reports whether the dataset has become smaller since the batch began, apart from the batch's own evictions.
func (b *Budget) Shrinks() bool {
	return b.batch && b.Node.Dataset()+b.Attempt().evicted < b.dataset-unmetered
}

// Overdraft returns how far a script may take the node above maxmemory when nothing can be evicted. It includes
// the memory that the store leaves for fragmentation.
func (b *Budget) Overdraft() int64 {
	if !b.limited() {
		return 0
	}
	return max(minWork, maxOvershoot+reserve.Fragmentation.Of(b.Node.MaxMemory()))
}

// Free returns how many bytes the node can allocate without evicting.
func (b *Budget) Free() int64 {
	if !b.limited() {
		return math.MaxInt64
	}
	return max(-b.over(), 0)
}

// Limit returns the size limit for data of which the given number of copies exist at once. Evictable bytes
// count as free memory, as far as they are evicted for one request.
func (b *Budget) Limit(copies int64) int64 { return b.limitOf(copies, true) }

func (b *Budget) limitOf(copies int64, evicts bool) int64 {
	if !b.limited() {
		return math.MaxInt64
	}
	free, evictable := b.Free(), b.Node.EvictableEstimate()
	if a := b.Attempt(); a.begun { // the call's own charge and evictions must not move its limit
		free, evictable = max(a.free-b.written(), 0), a.evictable
	}

	room := free + minWork
	if evicts && evictable > 0 { // the limit must not grow with the memory that earlier calls have freed by evictions
		room = max(free, min(free+max(evictable, minWork), b.evictionLimit()))
	}
	return max(reserve.Working.Of(b.Node.MaxMemory()), room/copies)
}

// TransactionLimit is Limit for the Lua values or copies that a transaction or script accumulates.
// It is lower on a full node, because it need not leave room for the largest value.
func (b *Budget) TransactionLimit(copies int64) int64 {
	if !b.limited() {
		return math.MaxInt64
	}
	return max(b.Limit(1), 2*minWork) / copies
}

// WriteLimit is TransactionLimit for the writes of a script. Evictable bytes count only if the script can roll back,
// because it may hold the locks that their eviction needs.
func (b *Budget) WriteLimit(copies int64) int64 {
	if !b.limited() {
		return math.MaxInt64
	}
	return max(b.limitOf(1, b.rollsBack()), 2*minWork) / copies
}

// Freed returns the memory that a batch has freed by deleting keys, and may use for its log records. It is 0 if the
// batch keeps those keys for a rollback.
func (b *Budget) Freed() int64 {
	if !b.limited() || !b.batch || b.rollsBack() {
		return 0
	}
	return min(max(b.dataset-b.Node.Dataset()-b.Attempt().evicted, 0), reserve.AllReservations.Of(b.Node.MaxMemory()))
}

// CopyLimit returns the size of the largest operands of a write for which CoverCopy can reserve every copy.
// It is at least half of the working memory of a full node.
func (b *Budget) CopyLimit() int64 {
	if !b.limited() {
		return math.MaxInt64
	}
	return max(b.evictionLimit()/(reserve.Replicated|reserve.Computed).Copies(), reserve.Working.Of(b.Node.MaxMemory())/2)
}

// ReplyLimit returns the size limit for a reply, including Held. The longest string of a reply
// does not count, so that any stored value can be read.
func (b *Budget) ReplyLimit() int64 {
	copies := int64(2)
	if b.Copied {
		copies = 3
	}
	return b.Limit(copies)
}

// BeginTransaction is BeginBatch for a transaction or a script.
func (b *Budget) BeginTransaction(a *Attempt) {
	b.BeginBatch()
	b.shared = a
}

// Join makes the call part of an attempt, without starting a batch.
func (b *Budget) Join(a *Attempt) { b.shared = a }

// BeginBatch starts a sequence of calls that share one budget.
func (b *Budget) BeginBatch() {
	if b.Held = 0; b.Node != nil {
		b.batch, b.dataset, b.grown, b.largestWrite = true, b.Node.Dataset(), 0, 0
	}
}

// ResumeBatch continues a batch that began when the dataset had the given size.
func (b *Budget) ResumeBatch(dataset int64) { b.batch, b.dataset = true, dataset }

// BeginCall starts a call that has a budget of its own.
func (b *Budget) BeginCall() {
	if b.Held, b.batch, b.shared = 0, false, nil; b.Own.begun || b.Own.deferred > 0 {
		b.Own.history, b.Own.progress = history{}, progress{}
	}
}

// overBudget is the panic value that unwinds a handler.
type overBudget struct{ err protocol.Error }

// Execute runs the call's handler within its budget.
func (c *Call) Execute() {
	if c.followed = 0; c.Budget.rollsBack() && c.deferWrite() {
		return
	}
	if keys := c.Cmd.Keys; len(keys) > 0 && keys[0].Flags&(RW|Access|VariableFlags) == RW|Access {
		c.DB.Consume()
	}
	if c.Cmd.Is(Write) {
		c.DB.ReclaimGarbage()
	}
	b := &c.Budget
	if b.shared == nil && (c.Cmd.Is(Read) || c.Cmd.preview != nil && !c.Cmd.Is(Chooses)) { // SPOP reads its own reply
		c.Out.BeginReply()
		defer c.Out.EndReply()
	}
	if !b.limited() {
		c.Cmd.Run(c)
		return
	}
	b.callUsage = callUsage{mark: c.Out.Mark(), running: true, readOnly: c.Cmd.Is(Read)}
	defer c.endExecute()
	if (c.Cmd.Growth != nil || c.Scripted && c.Cmd.Is(DenyOOM)) && !b.Committed && !c.admitWrite() {
		return
	}
	rand := c.Rand
	free := int64(unmetered)
	if allowance := b.Attempt().Allowance; allowance > 0 && b.readOnly {
		free = min(free, allowance)
	}
	c.Out.SetMeter((*replyMeter)(c), int(max(free-b.Held, shortReply)))
	c.Cmd.Run(c)
	if b.omitted > 0 {
		c.Rand = rand
		c.replaceReply()
	}
	b.Held += int64(c.Out.BuiltSince(b.mark)) + b.pinned
}

// rollsBack reports whether the call can unwind even after a write.
func (b *Budget) rollsBack() bool { return b.shared != nil && b.shared.speculative }

// replaceReply replaces a reply from which strings were omitted. A read fits its budget at this
// point, and runs again with a buffer of the right size.
func (c *Call) replaceReply() {
	b := &c.Budget
	size := c.Out.BuiltSince(b.mark) + int(b.omitted)
	c.Out.Truncate(b.mark)
	if !b.readOnly {
		b.pinned = 0
		c.Out.Error(errReplyDropped(b.limit))
		return
	}
	if b.DeferReply(int64(size) + b.pinned) {
		panic(overBudget{})
	}
	b.coverCall(b.temporary+int64(size), int64(size))
	if c.Out.UsesChunks() && !b.Copied {
		c.Out.BeginReply()
	} else { // one buffer can be passed on without a copy
		c.Out.EndReply()
		c.Out.Grow(size + shortReply)
	}
	b.callUsage = callUsage{mark: b.mark, limit: b.limit, readOnly: true, measured: true}
	c.Events = c.Events[:0]
	defer c.DB.MuteLookups(c.DB.MuteLookups(true))
	c.Cmd.Run(c)
}

func (c *Call) endExecute() {
	c.Out.SetMeter(nil, 0)
	c.Budget.running = false
	if cause := recover(); cause != nil {
		err := budgetError(cause)
		c.Out.Truncate(c.Budget.mark)
		if err != "" {
			c.Out.Error(err)
		} else { // the call will run again
			c.Events = c.Events[:0]
		}
	}
}

// budgetError returns the error of an overBudget panic, and resumes any other panic.
func budgetError(cause any) protocol.Error {
	over, ok := cause.(overBudget)
	if !ok {
		panic(cause)
	}
	return over.err
}

// reserve accounts for n bytes of temporary data that the handler is about to allocate. It does
// not return if they exceed the budget and the call can still be refused.
func (c *Call) reserve(n int) {
	c.countTemporary(n)
	c.Budget.coverCall(c.Budget.temporary, int64(n))
}

// foresee is reserve for a Growth function, which predicts the handler's data without allocating it.
func (c *Call) foresee(n int) {
	c.countTemporary(n)
	c.Budget.foreseen += int64(n)
}

func (c *Call) countTemporary(n int) {
	b := &c.Budget
	b.temporary += int64(n)
	if b.temporary <= minWork || !b.readOnly && (b.Committed || c.DB.Wrote()) {
		return
	}
	if limit := b.Limit(1); b.temporary > limit {
		panic(overBudget{ErrWorkingMemory(limit)})
	}
}

// Approximate temporary bytes per element, in addition to its own. They include the spare capacity
// of growing slices and maps.
const (
	perSliceElement = 64
	perMapElement   = 48
)

// replyMeter is a Call as the protocol.Meter of its reply.
type replyMeter Call

// Admit implements protocol.Meter.
func (m *replyMeter) Admit(n int, pinned bool) bool {
	if pinned && !m.Budget.Copied {
		return true
	}
	return (*Call)(m).countString(n, pinned)
}

// MaxRetriedReply is the size of the longest reply that a cluster keeps for the retry of a write.
const MaxRetriedReply = 2 << 20

// countString adds a string of n bytes to the size of the reply, and reports whether to write it.
func (c *Call) countString(n int, pinned bool) bool {
	b := &c.Budget
	if b.Unread && (b.Cut || c.Out.SizeSince(b.mark)+n > MaxRetriedReply) {
		if b.Cut = true; b.readOnly {
			panic(overBudget{protocol.ErrOOM})
		}
		return false
	}
	if !b.readOnly && !b.rereads && !c.Cmd.Is(Rereads) { // the reply may be the only copy of removed data
		c.growForPopped()
		return true
	}
	if b.limit == 0 {
		if b.limit = b.ReplyLimit(); b.ToScript { // a reply that is long enough to matter is not copied
			b.limit = max(b.limit, min(b.Limit(1), reserve.Eviction.Of(b.Node.MaxMemory())))
		}
		if b.direct = b.limit / measureShare; c.Out.UsesChunks() && !b.Copied { // chunks leave no garbage while the pool can keep them
			b.direct = max(b.direct, min(b.Free()/2, reserve.PooledBuffers.Of(b.Node.MaxMemory())))
		}
	}
	b.largest = max(b.largest, int64(n))
	size := int64(c.Out.BuiltSince(b.mark)+n) + b.omitted + b.pinned - b.largest
	over := b.Held+size > b.limit
	switch {
	case over && b.readOnly:
		panic(overBudget{ErrReplyMemory(b.limit)})
	case over, b.readOnly && !b.measured && b.exceedsAllowance(size+b.largest):
	case pinned:
		b.pinned += int64(n)
		return true
	case !b.readOnly || b.measured || size-b.pinned <= b.direct:
		b.coverCall(b.temporary+int64(c.Out.BuiltSince(b.mark)+n), int64(n))
		c.Out.Grow(n + shortReply)
		return true
	}
	b.omitted += int64(n + bulkFraming)
	for ; n >= 10; n /= 10 {
		b.omitted++
	}
	return false
}

// Approximate bytes in a reply for the framing of an element, and for a score.
const poppedFraming, poppedScore = 16, 24

// expectPopped estimates the reply of a call that is about to remove n of the total elements of a key.
func (c *Call) expectPopped(key []byte, n, total int) {
	const few = 16
	if n < few || !c.Budget.running && c.Budget.limited() {
		return
	}
	each := c.sizeOf(key) / int64(total)
	if c.Cmd.Group == "sorted-set" {
		each = value.MemberLength(each) + poppedScore
	}
	b := &c.Budget
	if b.popped = (each + poppedFraming) * int64(n); b.rollsBack() {
		b.admitting = true
		b.coverCall(b.popped, b.popped)
		b.admitting = false
	}
	if !b.limited() && b.popped > unmetered && !c.Out.UsesChunks() { // there is no meter that calls growForPopped
		c.Out.Grow(int(b.popped))
	}
}

// growForPopped allocates the reply that expectPopped has estimated, once that reply has proved to be long.
func (c *Call) growForPopped() {
	b := &c.Budget
	if size := b.popped; size > unmetered {
		if b.popped = 0; b.Unread {
			size = min(size, MaxRetriedReply)
		}
		// If the elements are logged, their freed memory pays for the journal's record, but not for a replica's backlog.
		// A call that rolls back covers these copies as Effects.
		total := size
		if c.Instead != nil && !b.rollsBack() && b.Node.ChargedTo(reserve.Feeds) > 0 {
			total += size
		}
		if b.coverCall(total, total); !c.Out.UsesChunks() {
			c.Out.Grow(int(size))
		}
	}
}

// CountReply applies the budget to a reply that another partition built and that begins at mark.
// The reply of a read is replaced by an error if earlier replies have used up the budget.
func (c *Call) CountReply(mark int) {
	b := &c.Budget
	if limit := b.ReplyLimit(); b.Held > limit && c.Cmd.Is(Read) && c.Out.SizeSince(mark) > shortReply {
		c.Out.Truncate(mark)
		c.Out.Error(ErrReplyMemory(limit))
	}
	if size := int64(c.Out.SizeSince(mark)); size <= shortReply || !b.DeferReply(size) {
		b.Held += size
	}
}

// checkHeld aborts a read before it builds a string of about size bytes, if earlier replies have used up the
// budget or the string needs a turn.
func (c *Call) checkHeld(size int64) {
	if b := &c.Budget; b.running && b.readOnly && size > shortReply && b.DeferReply(size) {
		panic(overBudget{})
	}
	if b := &c.Budget; b.Held > reserve.Slack && b.Held > b.ReplyLimit() {
		panic(overBudget{ErrReplyMemory(b.ReplyLimit())})
	}
}

// bulkOwned replies with a string that the handler allocated, without copying it.
func (c *Call) bulkOwned(b []byte) {
	if c.Budget.limited() && !c.Budget.Copied { // the meter takes pinned strings for stored values
		c.countString(len(b), true)
	}
	c.Out.BulkPinned(protocol.Private(b))
}
