package command

import (
	"cmp"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/reserve"
)

// Admission of writes whose result can be much larger than their arguments. Command.Growth
// estimates the result before the handler runs. A write that cannot fit is refused; for one that
// can, the caller evicts first, guided by a Forecast.

const (
	// largeWrite is the growth from which memory is freed before a write instead of after it.
	largeWrite = 256 << 10
	// maxOvershoot is how far one write may exceed maxmemory when nothing can be evicted. As in
	// Redis, the write that crosses the limit succeeds.
	maxOvershoot = 4 << 20
)

// admitWrite reports whether the handler may run. Otherwise it has replied with an error, or has
// unwound because keys must be evicted first.
func (c *Call) admitWrite() bool {
	b := &c.Budget
	growth, err := c.growth()
	if err == "" && (growth > 0 || c.Scripted && c.Cmd.Is(DenyOOM)) && b.batch {
		err = b.checkOverrun(c.Scripted)
	}
	if b.fullPrefix != "" {
		b.Node.Refused(b.fullPrefix)
	}
	if err != "" {
		c.Out.Error(err)
		return false
	}
	if !b.coverResult(growth + b.foreseenWork()) {
		c.touchKeys()
		return false
	}
	b.admitting = true
	b.coverCall(b.foreseen, b.foreseen)
	b.admitting = false
	return true
}

// touchKeys records an access to the call's keys, so that the eviction for its result prefers other keys.
func (c *Call) touchKeys() {
	for _, key := range c.Cmd.KeysOf(c.Args, nil) {
		c.DB.GetForWrite(key)
	}
}

// foreseenWork returns the temporary memory to free before the write runs.
func (b *Budget) foreseenWork() int64 {
	if b.foreseen < coverStep || !b.Node.Evicts() {
		return 0
	}
	return b.foreseen
}

// checkOverrun returns an error if the writes of a batch have taken the node too far above
// maxmemory. The dataset shows that writes are the cause, and not buffers or a lowered limit.
func (b *Budget) checkOverrun(scripted bool) protocol.Error {
	limit, grown := reserve.Working.Of(b.Node.MaxMemory()), b.written()
	b.largestWrite, b.grown = max(b.largestWrite, grown-b.grown), grown
	if scripted { // nothing was evicted in advance
		limit = min(limit, b.WriteLimit(2)+b.largestWrite)
	}
	over := b.over()
	if a := b.Attempt(); scripted && (a.evicted > 0 || a.Retried()) { // evictions must not let a runaway script replace the whole cache
		over = max(over, grown-a.free)
	}
	if over > limit && grown > limit/2 {
		return ErrEffectsMemory(limit)
	}
	return ""
}

// CanDuplicate reports whether the node has room, after evictions, for a second copy of a value.
func (c *Call) CanDuplicate(size int64) bool {
	b := &c.Budget
	return !b.limited() || size <= reserve.Duplicate.Of(b.Node.MaxMemory()) && !b.Node.Bounded() && c.canFree(size-maxOvershoot)
}

// growth returns the bytes that the call would add to the keyspace, or the reason why they cannot
// fit. It leaves no reply and no events.
func (c *Call) growth() (bytes int64, err protocol.Error) {
	if c.Cmd.Growth == nil {
		return 0, ""
	}
	defer c.DB.MuteLookups(c.DB.MuteLookups(true))
	mark, failures, events, changes := c.Out.Mark(), c.Out.Errors(), len(c.Events), c.Changes
	defer func() {
		c.Out.Truncate(mark)
		c.Out.Excuse(failures)
		c.Events, c.Changes, c.Budget.temporary = c.Events[:events], changes, 0
		if cause := recover(); cause != nil {
			bytes, err = 0, budgetError(cause)
		}
	}()
	if bytes = c.Cmd.Growth(c); bytes <= 0 {
		return 0, ""
	}
	ks := c.Budget.Node
	limit := ks.MaxMemory()
	if total := bytes + c.sizeOfKeys(); total > max(limit-reserve.Fragmentation.Of(limit), largeWrite) {
		return 0, errValueMemory(total, limit)
	}
	if !c.canFree(bytes - maxOvershoot) {
		return 0, errNotEvictable(bytes, limit)
	}
	if bytes >= smallValue && ks.Bounded() && !c.Budget.QuotaAdmitted {
		db := c.Cmd.WrittenDB(c.DB.Index(), c.Args)
		c.Cmd.EachWritten(c.Args, func(key []byte) bool {
			c.DB.ReclaimQuota(db, key, bytes)
			c.Budget.fullPrefix = ks.CannotFit(db, key, c.sizeOf(key), bytes)
			return false
		})
	}
	if prefix := c.Budget.fullPrefix; prefix != "" {
		return 0, protocol.PrefixFull(prefix)
	}
	return bytes, ""
}

// canFree reports whether evictions can make the given number of bytes available.
func (c *Call) canFree(bytes int64) bool {
	ks := c.Budget.Node
	if bytes > c.Budget.Free() {
		ks.ExpireUnlocked(c.Now, bytes+maxOvershoot)
	}
	free := c.Budget.Free()
	if bytes <= free {
		return true
	}
	db := c.DB
	if db.Keyspace() != ks { // the call runs on copies from other partitions
		db = ks.View()
	}
	return ks.Evicts() && float64(bytes-free) <= float64(ks.MaxMemory()-free)*(1-db.ProtectedShare())
}

// sizeOfKeys returns the size of the call's keys, which must stay in memory while it runs.
func (c *Call) sizeOfKeys() (size int64) {
	if i := c.Cmd.OneKey(); i != 0 {
		return c.sizeOf(c.Args[i])
	}
	seen := map[string]bool{}
	for _, key := range c.Cmd.KeysOf(c.Args, nil) {
		if !seen[string(key)] {
			seen[string(key)] = true
			size += c.sizeOf(key)
		}
	}
	return size
}

// Forecast sums the growth of a sequence of writes before any of them runs.
type Forecast struct {
	Bytes      int64  // memory to free for the writes that can fit
	Small      int64  // sum of the results that are too small to count in Bytes, or to be refused
	FullPrefix string // a prefix whose quota has no room for one of the writes

	refused   bool             // a write cannot fit
	dependent bool             // a write reads a key that an earlier one may create
	byKey     map[string]int64 // largest growth of each key, because writes to one key overlap
}

// Add adds a call whose stripes are locked. first reports that no command precedes it.
func (f *Forecast) Add(c *Call, first bool) {
	if !c.Budget.limited() {
		return
	}
	c.Budget.callUsage = callUsage{forecast: true}
	bytes, err := c.growth()
	f.refused = f.refused || err != ""
	f.FullPrefix = cmp.Or(f.FullPrefix, c.Budget.fullPrefix)
	f.dependent = f.dependent || c.Budget.missing && !first
	if err == "" {
		bytes += c.Budget.foreseenWork()
	}
	if bytes < tinyValue {
		return
	}
	small := bytes < smallValue
	if !small {
		c.touchKeys()
	}
	if f.byKey == nil {
		f.byKey = map[string]int64{}
	}
	c.Cmd.EachWritten(c.Args, func(key []byte) bool {
		bytes = max(bytes-f.byKey[string(key)], 0)
		f.byKey[string(key)] += bytes
		return false
	})
	if small {
		f.Small += bytes
	} else if f.Bytes == 0 || f.Bytes+bytes <= reserve.LargestValue.Of(c.Budget.Node.MaxMemory()) {
		f.Bytes += bytes
	}
}

// Large reports whether memory should be freed before the writes run.
func (f *Forecast) Large() bool { return f.Bytes >= largeWrite }

// MayRefuse reports whether the budget may refuse one of the writes when it runs.
func (f *Forecast) MayRefuse() bool { return f.refused || f.dependent || f.Large() }
