package command

import (
	"math"
	"math/bits"

	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/value"
)

// fill is what LEASEFILL was told.
type fill struct {
	l      value.Lease
	val    []byte
	jitter int64
	ttl    expiry
	stale  int64
	kept   int64
}

func leaseFill(c *Call) {
	f, ok := readFill(c)
	if !ok {
		return
	}
	at, err := f.ttl.at(c)
	if err != "" {
		c.Out.Error(err)
		return
	}
	l := c.findLease(c.Args[1], true)
	if string(c.Args[2]) == anyClaim {
		f.settle(c, f.defaults(c, &l, at))
		f.l.Born = l.ledger.Next()
		c.storeFill(&l, &f, "set")
		c.Out.Int(1)
		return
	}
	if !l.holds(c.Args[2]) {
		c.Out.Int(0)
		return
	}
	born := l.Number
	l.Tags = f.l.Tags
	if !l.untouched() {
		l.val = c.findLeased(l.key, false).val // the old value stays
		c.endClaim(&l)
		c.Out.Int(0)
		return
	}
	f.settle(c, f.defaults(c, &l, at))
	f.l.Born = born
	c.storeFill(&l, &f, Filled)
	c.Out.Int(1)
}

// anyClaim has a fill be a write like any other, whoever loads.
const anyClaim = "*"

// storeFill stores what was loaded, as an event.
func (c *Call) storeFill(l *leased, f *fill, event string) {
	l.Lease, l.val = f.l, f.val
	c.creates(l.key)
	c.put(l)
	if f.l.Form == value.Filled {
		c.notifyChanged(NotifyString, event, l.key)
		return
	}
	c.notifyChanged(NotifyLease, "negative", l.key)
}

// notifyChanged is Notify for a change that was counted already.
func (c *Call) notifyChanged(class NotifyClass, event string, key []byte) {
	c.Changes--
	c.Notify(class, event, key)
}

// IsFill tells whether a call stores what was loaded from where all copies come from.
func (c *Command) IsFill(args [][]byte) bool {
	return c.Is(Fills) && string(args[2]) != anyClaim
}

func readFill(c *Call) (f fill, ok bool) {
	o := c.options(3)
	f.l.Form, f.l.Eager = value.Unfilled, 100
	f.stale, f.kept = -1, -1 // not said
	for o.next() {
		switch {
		case f.l.Form == value.Unfilled && o.is("VALUE"):
			f.l.Form, f.val = value.Filled, o.arg()
		case f.l.Form == value.Unfilled && o.is("NEGATIVE"):
			f.l.Form = value.Negative
		case f.ttl.read(&o):
		case o.is("JITTER"):
			if f.jitter = o.int(); f.jitter < 0 || f.jitter > 100 {
				o.fail(ErrJitter)
			}
		case o.is("STALE"):
			f.stale = o.window()
		case o.is("IFERROR"):
			f.kept = o.window()
		case o.is("EARLY"):
			f.l.Delay = uint32(min(o.window(), math.MaxUint32))
		case o.is("BETA"):
			f.l.Eager = uint32(min(o.nonNegative(), math.MaxUint16))
		case o.is("TAGS") && f.l.Tags == nil:
			f.l.Tags = o.tags()
		default:
			o.fail(ErrSyntax)
		}
	}
	if f.l.Form == value.Unfilled || f.ttl.unit == exat || f.ttl.unit == pxat {
		o.fail(ErrSyntax)
	}
	if f.l.Form == value.Negative && !f.ttl.given() {
		o.fail(ErrNegativeTTL)
	}
	return f, !o.failed()
}

// tags takes a counted list of tags: their hashes.
func (o *options) tags() []byte {
	n := o.int()
	if n < 0 || n > value.MaxTags {
		o.fail(ErrTags)
		return nil
	}
	var room [value.MaxTags]value.Tag
	for i := range n {
		room[i] = store.TagHash(o.arg())
	}
	return value.EncodeTags(room[:n])
}

// settle makes times of the durations.
func (f *fill) settle(c *Call, fresh int64) {
	l := &f.l
	l.Filled = c.Now
	if fresh == 0 {
		l.Delay = 0
		return
	}
	start := min(c.deadlineIn(0), fresh)
	ttl := fresh - start
	if f.jitter > 0 {
		share := ttl/100*f.jitter + ttl%100*f.jitter/100 // ttl*jitter may be too large
		cut, _ := bits.Mul64(uint64(share), c.Rand.Uint64())
		ttl -= int64(cut) // less than share
	}
	l.Fresh = min(start+ttl, value.MaxMs)
	if l.Form == value.Negative {
		l.Delay = 0
		return
	}
	if f.stale > 0 {
		l.Stale = min(l.Fresh+f.stale, value.MaxMs)
	}
	if f.kept > 0 {
		l.Kept = min(l.Fresh+f.kept, value.MaxMs)
	}
}

// holds tells whether a token is that of the claim.
func (l *leased) holds(token []byte) bool {
	var room [40]byte
	return l.there && l.claimed && string(appendToken(room[:0], l.Epoch, l.Number)) == string(token)
}

// endClaim takes the claim away: the next in line may load.
func (c *Call) endClaim(l *leased) {
	quiet := l.Quiet
	l.Unclaim()
	l.Quiet = quiet
	if l.current || l.Form == value.Negative && c.Now < l.Fresh {
		c.put(l)
	} else {
		c.drop(l.key)
	}
	c.notifyChanged(NotifyLease, LeaseEnd, l.key)
}

// drop deletes a key of the family.
func (c *Call) drop(key []byte) {
	c.DB.Delete(key)
	c.DB.EachRemovedHidden(func(int, []byte) {}) // known here
	c.countChange(key)
	if c.Kept {
		c.Instead = [][]byte{[]byte("DEL"), key}
	}
}

func leaseGiveUp(c *Call) {
	retry := int64(retryDefault)
	o := c.options(3)
	for o.next() {
		if !o.is("RETRY") {
			o.fail(ErrSyntax)
			break
		}
		retry = o.window()
	}
	if o.failed() {
		return
	}
	l := c.findLeased(c.Args[1], false)
	if !l.holds(c.Args[2]) {
		c.Out.Int(0)
		return
	}
	l.Quiet = 0
	if l.current {
		l.Quiet = c.Now + retry
	}
	c.endClaim(&l)
	c.Out.Int(1)
}

func leaseExtend(c *Call) {
	ms, ok := c.int(3)
	if !ok {
		return
	}
	if ms < 1 || ms > leaseMost {
		c.Out.Error(ErrLeaseTime)
		return
	}
	l := c.findLeased(c.Args[1], false)
	if !l.holds(c.Args[2]) {
		c.Out.Int(0)
		return
	}
	l.Till = c.deadlineIn(ms)
	c.put(&l)
	c.Out.Int(1)
}

func leaseRestore(c *Call) {
	if !c.paired() {
		return
	}
	for i := 2; i < c.argc(); i += 2 {
		// A number near the end of its range would make the partition's counter wrap, for all applications.
		if l, _, ok := value.ReadLease(c.Args[i]); !ok || max(l.Number, l.Born) > math.MaxInt64 {
			c.Out.Error(ErrBadFormat)
			return
		}
	}
	for i := 1; i < c.argc(); i += 2 {
		key, payload := c.Args[i], c.Args[i+1]
		l, _, _ := value.ReadLease(payload)
		c.DB.LedgerOf(key).Raise(max(l.Number, l.Born))
		c.DB.RestoreLeased(key, payload)
		if l.Form == value.Filled {
			c.Notify(NotifyString, Filled, key)
		} else {
			c.Notify(NotifyLease, LeaseEnd, key)
		}
	}
	c.Out.OK()
}
