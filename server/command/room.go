package command

// A call whose working memory grows stops at every roomStep bytes and has the node make room for it.
// The node measures its heap, so concurrent calls share one charge and nothing needs to be released.

const (
	// roomStep is the growth between two stops. A smaller call never stops.
	roomStep = 1 << 20
	// Nothing is evicted for a call above 1/roomShare of maxmemory. Otherwise each retry of an oversized
	// call would find more free memory, get a higher limit, and evict more.
	roomShare = 4
	// A call stops waiting for evictions after maxStalls failures. One can be caused by another call's locks.
	maxStalls = 3
	// A read relies on only 1/freeMargin of the free memory, because the latest garbage has not been charged yet.
	freeMargin = 4
)

// Room records the memory that was freed for a call, or for all calls of a batch.
type Room struct {
	begun   bool  // MakeRoom was called
	stalls  int   // waits that did not free enough
	free    int64 // free memory before the call's own growth
	evicted int64 // bytes by which MakeRoom has shrunk the dataset
	covered int64 // size of the batch at its last stop

	Moved int64 // bytes of large values moved between partitions, which stay in memory until the batch ends
}

// StopWaiting makes MakeRoom return without waiting, because the caller's own locks prevent evictions.
func (r *Room) StopWaiting() { r.stalls = maxStalls }

// MakeRoom frees memory for the working memory in use, and for coming bytes that the caller is about to
// allocate. It returns the bytes that are still missing, and checks no limit.
//
// A cluster evicts through the log, so it frees memory only if wait is set. A caller that holds a stripe
// of a cluster node must not set it.
func (b *Budget) MakeRoom(coming int64, wait bool) (missing int64) {
	if !b.limited() || b.Committed {
		return 0
	}
	r := &b.Room
	if !r.begun {
		r.begun, r.free = true, max(b.written()-b.Node.Over(), 0)
	}
	before := b.Node.Dataset()
	missing = b.Node.MakeRoom(coming, wait && r.stalls < maxStalls)
	r.evicted += max(before-b.Node.Dataset(), 0)
	if wait && missing > 0 {
		r.stalls++
	}
	return missing
}

// Overdraft returns how far a script may take the node above maxmemory when nothing can be evicted. It includes
// the memory that the store leaves for fragmentation.
func (b *Budget) Overdraft() int64 {
	if !b.limited() {
		return 0
	}
	return max(minWork, maxOvershoot+b.Node.MaxMemory()/unusableShare)
}

// written returns the growth of the dataset since the batch began.
func (b *Budget) written() int64 {
	if !b.batch {
		return 0
	}
	return max(b.Node.Dataset()+b.Room.evicted-b.dataset, 0)
}

// deservesRoom reports whether keys may be evicted for a call of the given size.
func (b *Budget) deservesRoom(size int64) bool {
	return size <= max(b.Node.MaxMemory()/roomShare, minWork)
}

// coverCall makes room inside a handler whose memory is about to reach size by growing coming bytes.
func (b *Budget) coverCall(size, coming int64) {
	if size >= b.covered+roomStep && b.running && b.deservesRoom(size) {
		if b.readOnly && b.Postpone(size) {
			panic(overBudget{})
		}
		b.covered = size
		b.MakeRoom(coming, false)
	}
}

// Postponement lets a read stop without a reply, so that its caller can free memory and run it again.
type Postponement struct {
	Allowed bool
	Freed   int64 // bytes freed after earlier attempts
	Needed  int64 // bytes to free before the next attempt; 0 if the read did not stop
}

// Postpone reports whether a read has stopped, or must stop before its memory reaches size.
func (b *Budget) Postpone(size int64) bool {
	p := &b.Postponement
	if p.Allowed && size > p.Freed+unshared && size > b.Free()/freeMargin && b.Node.Evicts() && b.deservesRoom(size) {
		p.Needed = max(p.Needed, size)
	}
	return p.Allowed && p.Needed > 0
}

// CoverReplies makes room for the replies of a transaction, between two of its commands.
func (b *Budget) CoverReplies() { b.coverBatch(b.Held, b.Copied) }

// CoverWrites makes room for the writes of a script, between two of its commands.
func (b *Budget) CoverWrites(replicated bool) {
	if b.limited() {
		b.coverBatch(b.Held+b.written(), replicated)
	}
}

// coverBatch makes room for a batch's next step, and for the copy that is made when the batch ends.
func (b *Budget) coverBatch(size int64, copied bool) {
	if size < b.Room.covered+roomStep || !b.limited() || !b.deservesRoom(size) {
		return
	}
	b.Room.covered = size
	coming := int64(roomStep)
	if copied {
		coming += min(size, b.TransactionLimit(3))
	}
	b.MakeRoom(coming, true)
}
