package command

import (
	"encoding/binary"
	"math/bits"
	"strconv"

	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/value"
)

// The read-through family: docs/develop/read-through.md tells the states. What a key of it
// holds is a value.Lease with a value behind it; what keys have in common is the
// store.Ledger of their partition.
var leaseCommands = []Command{
	{
		Name: "LEASE", Group: "read-through", Since: "7.2.0", Complexity: "O(1)",
		Syntax:  "key [FOR lease-time] [WAIT wait-time] [TAGS] [BRIEF]",
		Summary: "Returns a key's cached value; on a miss, tells one client to load the value from your database.",
		Flags:   Write | Fast | Blocking | Unmarked | Claims, Keys: key(RW | Access | Update), Run: leaseRead, Quick: leaseQuick,
		Notes: []string{
			"On a miss, one client receives a *lease*: the exclusive right to store the key's value. See [read-through caching](../develop/read-through.md).",
			"With WAIT 0, the command waits without a timeout.",
			"With BRIEF and without TAGS, a cache hit is returned as one string instead of an array if the value is smaller than 32 KiB. The string contains the value, followed by 8 bytes that hold the value's age in milliseconds. A hit of 32 KiB or more can arrive as a string or as an array.",
		},
	},
	{
		Name: "LEASEEXTEND", Group: "read-through", Since: "7.2.0", Complexity: "O(N) where N is the size of the value",
		Syntax:  "key token milliseconds",
		Summary: "Extends a lease obtained with LEASE, so that the client has more time to load the value.",
		Flags:   Write | Fast | Unmarked, Keys: key(RW | Update), Run: leaseExtend,
	},
	{
		Name: "LEASEFILL", Group: "read-through", Since: "7.2.0", Complexity: "O(N+M) where N is the size of the value and M is the number of tags",
		Syntax: "key token <content: VALUE value | NEGATIVE> [expiration: EX seconds | PX milliseconds] [JITTER percent] " +
			"[STALE stale-time] [IFERROR error-time] [EARLY load-time] [BETA hundredths] [TAGS numtags tag [tag ...]]",
		Summary: "Stores a freshly loaded value after a LEASE miss.",
		Flags:   Write | DenyOOM | Fast | Fills, Keys: key(OW | Update), Run: leaseFill,
		Notes: []string{"Pass the `token` that LEASE returned.",
			"The reply is 1 if the value was stored, or 0 if it was rejected.",
			"If you no longer hold the lease, the value is rejected. It is also rejected if the key or one of its tags was invalidated after your LEASE call."},
	},
	{
		Name: "LEASEGIVEUP", Group: "read-through", Since: "7.2.0", Complexity: "O(N) where N is the size of the stored value",
		Syntax:  "key token [RETRY milliseconds]",
		Summary: "Releases a lease obtained with LEASE, so that another client can load the value.",
		Flags:   Write | Fast | Unmarked, Keys: key(RW | Update), Run: leaseGiveUp,
	},
	{
		Name: "LEASEHOLD", Group: "read-through", Since: "7.2.0", Complexity: "O(N) where N is the number of keys given",
		Syntax:  "milliseconds key [key ...]",
		Summary: "Deletes keys and temporarily prevents LEASEFILL from caching them again.",
		Notes:   []string{"The hold lasts for the given number of milliseconds. To end the hold on a key early, call INVALIDATE on that key."},
		Flags:   Write | DenyOOM | Fast, Run: leaseHold,
		Keys: []KeySpec{{Flags: OW | Delete, Index: 2, Last: -1, Step: 1}},
		Tips: []string{"request_policy:multi_shard", "response_policy:agg_sum"},
	},
	{
		Name: "LEASEINFO", Group: "read-through", Since: "7.2.0", Complexity: "O(1)",
		Syntax:  "key",
		Summary: "Returns a key's read-through state, such as whether a client is loading its value.",
		Flags:   Read | Fast, Keys: key(RO | Access), Tips: []string{"nondeterministic_output"}, Run: leaseInfo,
	},
	{
		Name: "LEASERESTORE", Group: "read-through", Since: "7.2.0", Complexity: "O(N) where N is the size of the values",
		Syntax:  "key payload [key payload ...]",
		Summary: "Recreates read-through cache entries from their serialized form.",
		Notes: []string{"Applications do not need this command. The server writes it to the append-only file and the replication stream. `cached restore` also sends it when loading a backup.",
			"Each `payload` holds one key's value and its [read-through caching](../develop/read-through.md) metadata."},
		Flags: Write | DenyOOM | Fills, Keys: pairs(OW | Update), Run: leaseRestore,
	},
	{
		Name: "MLEASE", Group: "read-through", Since: "7.2.0", Complexity: "O(N) where N is the number of keys given",
		Syntax:  "milliseconds key [key ...]",
		Summary: "Works like LEASE for several keys.",
		Notes:   []string{"The reply contains the cached values and tells the client which missing keys to load."},
		Flags:   Write | Rereads | Fast | Unmarked | Claims, Run: leaseMany,
		Keys: []KeySpec{{Flags: RW | Access | Update, Index: 2, Last: -1, Step: 1}},
		Tips: []string{"request_policy:multi_shard"},
	},
}

// Bounds of leases, ms.
const (
	leaseDefault = 5000
	leaseMost    = 3600 * 1000
	retryDefault = 1000
)

// The states that a read answers.
const (
	stateHit      = "hit"
	stateNegative = "negative"
	stateStale    = "stale"
	stateRefresh  = "refresh"
	stateLoad     = "load"
	stateWait     = "wait"
	stateBypass   = "bypass"
)

// leased is a key of the family as a call finds it. If it is absent, or an ordinary
// string, the Lease is zero.
type leased struct {
	key    []byte
	ledger *store.Ledger
	value.Lease
	val     []byte // until the next write
	there   bool   // the key is of the family
	current bool   // it has a value, and none of its tags was invalidated since
	claimed bool   // somebody loads
}

// findLeased looks up a key of the family.
func (c *Call) findLeased(key []byte, touch bool) leased {
	payload, found := c.DB.FindLeased(key, touch)
	return c.parseLeased(key, payload, found)
}

// findLease is findLeased for a caller that does not need the value.
func (c *Call) findLease(key []byte, touch bool) leased {
	header, found := c.DB.FindLease(key, touch)
	return c.parseLeased(key, header, found)
}

func (c *Call) parseLeased(key, payload []byte, found bool) leased {
	l := leased{key: key, ledger: c.DB.LedgerOf(key)}
	if !found {
		return l
	}
	l.Lease, l.val, l.there = value.ReadLease(payload)
	fresh := c.DB.Current(key, payload)
	l.current = l.Form == value.Filled && fresh
	l.claimed = l.Number != 0 && l.Epoch == l.ledger.Epoch() && l.Till > c.Now && (fresh || l.untouched())
	return l
}

// untouched tells whether none of the tags was invalidated since the claim was given.
func (l *leased) untouched() bool {
	for tag := range value.Tags(l.Tags) {
		if l.ledger.Since(tag) > l.Number {
			return false
		}
	}
	return true
}

// answer is what a read is told.
type answer struct {
	state string
	val   []byte
	has   bool // val is an answer, though it may be empty
	token []byte
	ms    int64
	age   int64

	tagged bool   // the caller wants tags
	tags   []byte // of the value
	brief  bool   // the caller reads a short form of hits
}

// tagsOf are the tags of the value that is answered.
func (a *answer) tagsOf(l *leased) []byte {
	if !a.has {
		return nil
	}
	return l.Tags
}

// decide tells what a read finds, and whether that takes a claim.
func (c *Call) decide(l *leased) (a answer, claim bool) {
	a = answer{age: -1}
	if l.Form != value.Unfilled && (l.current || l.Form == value.Negative) {
		a.age = max(c.Now-l.Filled, 0)
	}
	fresh := l.Fresh == 0 || c.Now < l.Fresh
	switch {
	case l.Form == value.Held && fresh:
		a.state, a.ms = stateBypass, l.Fresh-c.Now
	case l.Form == value.Negative && fresh:
		a.state, a.ms = stateNegative, l.Fresh-c.Now
	case l.current && fresh:
		a.state, a.ms, a.val, a.has = stateHit, remaining(l.Fresh, c.Now), l.val, true
		if !l.claimed && l.Delay != 0 && l.Quiet <= c.Now && c.early(l) {
			return a, true
		}
	case l.current && c.Now < max(l.Stale, l.Kept) && (c.Now < l.Quiet || l.claimed && c.Now < l.Stale):
		a.state, a.ms, a.val, a.has = stateStale, max(l.Stale, l.Kept)-c.Now, l.val, true
	case l.claimed:
		a.state, a.ms, a.age = stateWait, l.Till-c.Now, -1
	case l.current && c.Now < max(l.Stale, l.Kept):
		a.val, a.has = l.val, true
		return a, true
	default:
		a.age = -1
		return a, true
	}
	return a, false
}

// left is how long it is until a time; -1 for none.
func remaining(at, now int64) int64 {
	if at == 0 {
		return -1
	}
	return at - now
}

// early throws the die of XFetch: a value that took delta to load is refreshed at the
// time t before its end if -delta * beta * ln(random) >= t. The logarithm is that of
// integers, for it must come out the same everywhere.
func (c *Call) early(l *leased) bool {
	if l.Fresh == 0 {
		return false
	}
	r := c.Rand.Uint64() | 1
	zeros := bits.LeadingZeros64(r)
	fraction := uint64(r<<zeros<<1) >> 48
	halvings := uint64(zeros+1)<<16 - fraction       // -log2 of the random number, in 1/65536
	ln := halvings * 45426 >> 16                     // times ln 2
	ahead := uint64(l.Delay) * uint64(l.Eager) / 100 // at most 2^32 * 2^16 / 100
	return int64(ahead*ln>>16) >= l.Fresh-c.Now
}

// claim gives the lease of a key to the caller.
func (c *Call) claim(l *leased, a *answer, lasts int64) {
	l.current = l.current && (l.Fresh == 0 || c.Now < max(l.Fresh, l.Stale, l.Kept)) // in the millisecond of its end it is still there
	if !l.current {
		l.Lease, l.val = value.Lease{}, nil
	}
	usable := l.current && (l.Fresh == 0 || c.Now < max(l.Fresh, l.Stale))
	l.Epoch, l.Number = l.ledger.Epoch(), l.ledger.Next()
	l.Till, l.Quiet = c.deadlineIn(lasts), 0
	a.state, a.ms = stateLoad, lasts
	if usable {
		a.state = stateRefresh
	}
	a.token = appendToken(nil, l.Epoch, l.Number)
	if a.has { // the store's goes with the write
		a.val = append([]byte(nil), a.val...)
		a.tags = append([]byte(nil), a.tags...)
	}
	c.put(l)
}

// put stores a key of the family as it is now.
func (c *Call) put(l *leased) {
	c.DB.PutLeased(l.key, &l.Lease, l.val)
	c.countChange(l.key)
	c.keep(l.key)
}

// keep has a log keep what a key has come to rather than the call, whose token is
// good for nobody else.
func (c *Call) keep(key []byte) {
	if !c.Kept {
		return
	}
	payload, found := c.DB.FindLeased(key, false)
	if !found {
		return
	}
	if c.Instead == nil {
		c.Instead = [][]byte{[]byte("LEASERESTORE")}
	}
	c.Instead = append(c.Instead, key, append([]byte(nil), payload...))
}

// reply writes an answer.
func (a *answer) reply(c *Call) {
	if a.brief && a.state == stateHit && !a.tagged {
		c.replyBrief(a.val, a.age)
		return
	}
	c.Out.Array(5 + oneIf(a.tagged))
	c.Out.BulkString(a.state)
	if a.has {
		c.Out.Bulk(a.val)
	} else {
		c.Out.Null()
	}
	if a.token != nil {
		c.Out.Bulk(a.token)
	} else {
		c.Out.Null()
	}
	c.Out.Int(a.ms)
	c.Out.Int(a.age)
	a.replyTags(c)
}

// replyBrief answers a hit in one string. The age stands behind the value, so that a
// client has the value where it came.
func (c *Call) replyBrief(val []byte, age int64) {
	var tail [8]byte
	binary.BigEndian.PutUint64(tail[:], uint64(age))
	c.Out.BulkOf(val, tail[:])
}

// replyTags writes the hashes of the tags, if they are wanted.
func (a *answer) replyTags(c *Call) {
	if !a.tagged {
		return
	}
	c.Out.Array(value.CountTags(a.tags))
	for tag := range value.Tags(a.tags) {
		c.Out.Int(int64(tag))
	}
}

// replyPlain answers for a key that is not of the family: an ordinary string is a
// hit. Not done: there is nothing. Not ok: it is of another type.
func (c *Call) replyPlain(key []byte, o leaseOptions) (done, ok bool) {
	v, found := c.DB.Peek(key)
	if !found {
		return false, true
	}
	if v.Kind() != store.String {
		return false, false
	}
	c.DB.Get(key)
	a := answer{ms: remaining(v.ExpireAt(), c.Now), age: -1, tagged: o.tags, brief: o.brief}
	a.replyHit(c, v)
	return true, true
}

// replyHit answers a hit; a large value is sent from where it lies.
func (a *answer) replyHit(c *Call, v store.Value) {
	if a.brief && !a.tagged && v.Len() < store.PinMin {
		c.replyBrief(v.Bytes(), a.age)
		return
	}
	c.Out.Array(5 + oneIf(a.tagged))
	c.Out.BulkString(stateHit)
	c.bulk(v)
	c.Out.Null()
	c.Out.Int(a.ms)
	c.Out.Int(a.age)
	a.replyTags(c)
}

// leaseOptions are the optional words of LEASE.
type leaseOptions struct {
	lasts int64
	waits bool
	till  int64 // end of the wait, 0 never
	tags  bool  // the answer is to have them
	brief bool  // a hit may be answered in its short form
}

func readLeaseOptions(c *Call) (l leaseOptions, ok bool) {
	l.lasts = leaseDefault
	o := c.options(2)
	for o.next() {
		switch {
		case o.is("FOR"):
			l.lasts = o.lease()
		case o.is("WAIT"):
			l.waits = true
			if n := o.natural(ErrTimeoutNegative); n > 0 {
				l.till = c.Now + min(n, value.MaxMs)
			}
		case o.is("TAGS"):
			l.tags = true
		case o.is("BRIEF"):
			l.brief = true
		default:
			o.fail(ErrSyntax)
		}
	}
	return l, !o.failed()
}

// lease takes the time of a lease.
func (o *options) lease() int64 {
	n := o.int()
	if n < 1 || n > leaseMost {
		o.fail(ErrLeaseTime)
	}
	return n
}

// window takes a time that something is kept, ms.
func (o *options) window() int64 { return min(o.nonNegative(), value.MaxMs) }

// replyBriefHit answers the most common call, LEASE key BRIEF of a fresh value, without
// decoding its Lease. False: it is another call, and nothing was done.
func (c *Call) replyBriefHit() bool {
	if c.argc() != 3 || string(c.Args[2]) != "BRIEF" {
		return false
	}
	val, filled, ok := c.DB.GetFresh(c.Args[1], c.Now)
	if ok {
		c.replyBrief(val, max(c.Now-filled, 0))
	}
	return ok
}

func leaseRead(c *Call) {
	if c.replyBriefHit() {
		return
	}
	o, ok := readLeaseOptions(c)
	if !ok {
		return
	}
	if till, waits := c.readLeased(c.Args[1], o); waits {
		c.Block(Wait{Keys: c.Args[1:2], Kind: store.String, Gone: true, Till: o.till, Again: till})
	}
}

// readLeased answers a read of one key. waits: nothing was answered, since another
// loads, and its lease ends at till.
func (c *Call) readLeased(key []byte, o leaseOptions) (till int64, waits bool) {
	l := c.findLeased(key, true)
	if !l.there {
		done, ok := c.replyPlain(key, o)
		if !ok {
			c.replyWrongType()
		}
		if done || !ok {
			return 0, false
		}
	}
	a, claim := c.decide(&l)
	a.tagged, a.tags, a.brief = o.tags, a.tagsOf(&l), o.brief
	if !claim && a.state == stateWait && o.waits && !c.NoWait {
		return l.Till, true
	}
	c.DB.CountRead(key, a.has || a.state == stateNegative)
	if claim && !l.there && c.Budget.exhausted() { // LEASEFILL would be refused too
		a.state, a.ms = stateBypass, retryDefault
	} else if claim {
		c.claim(&l, &a, o.lasts)
	}
	if a.state == stateHit && len(a.val) >= store.PinMin {
		if v, found := c.DB.Peek(key); found {
			a.replyHit(c, v)
			return 0, false
		}
	}
	a.reply(c)
	return 0, false
}

func (c *Call) replyWrongType() {
	if c.Cmd.Is(Blocking) {
		c.Out.Error(ErrWrongType)
		return
	}
	a := answer{state: "wrongtype", age: -1}
	a.reply(c)
}

// leaseQuick answers LEASE if that takes no change: it is told to leave all as it is,
// and says false where the whole command has to run.
func leaseQuick(c *Call) bool {
	if c.replyBriefHit() {
		return true
	}
	o, ok := readLeaseOptions(c)
	if !ok {
		return true // the error is replied
	}
	l := c.findLeased(c.Args[1], true)
	if !l.there {
		done, ok := c.replyPlain(c.Args[1], o)
		if !ok {
			c.replyWrongType()
		}
		return done || !ok
	}
	a, claim := c.decide(&l)
	mayOwnLease := c.MayBeRetry && l.claimed // only the reply cache knows
	if claim || mayOwnLease || a.state == stateWait && o.waits {
		return false
	}
	a.tagged, a.tags, a.brief = o.tags, a.tagsOf(&l), o.brief
	c.DB.CountRead(c.Args[1], a.has || a.state == stateNegative)
	a.reply(c)
	return true
}

func leaseMany(c *Call) {
	lasts, ok := c.int(1)
	if !ok {
		return
	}
	if lasts < 1 || lasts > leaseMost {
		c.Out.Error(ErrLeaseTime)
		return
	}
	c.Out.Array(c.argc() - 2)
	for key := range c.eachKey(2) {
		c.readLeased(key, leaseOptions{lasts: lasts})
	}
}

func leaseInfo(c *Call) {
	l := c.findLease(c.Args[1], false)
	if !l.there {
		c.Out.Null()
		return
	}
	c.Out.Map(11)
	c.Out.BulkString("form")
	c.Out.BulkString([...]string{"unfilled", "filled", "negative", "held"}[l.Form])
	c.infoInt("current", int64(oneIf(l.current)))
	c.infoInt("loading", int64(oneIf(l.claimed)))
	for _, f := range []struct {
		name string
		at   int64
	}{
		{"filled-at", l.Filled}, {"fresh-until", l.Fresh}, {"stale-until", l.Stale},
		{"kept-until", l.Kept}, {"lease-until", l.Till}, {"quiet-until", l.Quiet},
	} {
		c.infoInt(f.name, f.at)
	}
	c.infoInt("number", int64(l.Born))
	c.infoInt("tags", int64(value.CountTags(l.Tags)))
}

func (c *Call) infoInt(name string, n int64) {
	c.Out.BulkString(name)
	c.Out.Int(n)
}

// appendToken writes a token: epoch and number in hex.
func appendToken(b []byte, epoch, number uint64) []byte {
	b = strconv.AppendUint(b, epoch, 16)
	b = append(b, '-')
	return strconv.AppendUint(b, number, 16)
}
