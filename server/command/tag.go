package command

import (
	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/value"
)

// What takes values of the read-through family away.
var tagCommands = []Command{
	{
		Name: "INVALIDATE", Group: "read-through", Since: "7.2.0", Complexity: "O(N) where N is the number of keys given",
		Syntax:  "key [key ...]",
		Summary: "Deletes the cached values of the given keys, so that clients load them again.",
		Notes:   []string{"INVALIDATE also cancels any lease on the keys. If a client is still loading a value from your database, its LEASEFILL call is rejected."},
		Flags:   Write | Fast, Keys: keys(RM | Delete), Run: invalidate,
		Tips: []string{"request_policy:multi_shard", "response_policy:agg_sum"},
	},
	{
		Name: "INVALIDATETAG", Group: "read-through", Since: "7.2.0", Complexity: "O(N) where N is the number of tags given; the number of tagged keys does not matter",
		Syntax:  "tag [tag ...]",
		Summary: "Invalidates all cached values that have any of the given tags.",
		Notes:   []string{"The command also applies to values that clients are still loading from your database."},
		Flags:   Write | AllKeys | AllDatabases | AtOnce | Everywhere | DropsTags, Run: invalidateTag,
		Tips: []string{"request_policy:all_shards", "response_policy:all_succeeded"},
	},
}

func invalidate(c *Call) {
	n := 0
	for key := range c.eachKey(1) {
		if c.invalidate(key) {
			n++
		}
	}
	c.Out.Int(int64(n))
}

// invalidate drops a key and all that is known of it, and tells whether it held
// anything. Those who watch the stream are told all the same: a near cache may hold
// what the server has let go.
func (c *Call) invalidate(key []byte) (held bool) {
	payload, held := c.DB.FindLease(key, false)
	if held && !value.LeaseFilled(payload) {
		l := c.findLease(key, false)
		held = l.alive(c.Now)
	}
	if c.DB.Delete(key) {
		c.Notify(NotifyGeneric, "del", key)
		return true
	}
	c.DB.EachRemovedHidden(func(int, []byte) {})
	c.Notify(NotifyLease, "invalidate", key)
	return held
}

// alive tells whether a key of the family has a claim, a hold or a negative answer.
func (l *leased) alive(now int64) bool {
	return l.claimed || l.Form != value.Unfilled && now < l.Fresh
}

// TagsSinceName names the command with which a transaction reads the number of the last invalidation of some
// tags in a key's partition. Package multikey implements it.
const TagsSinceName = "~TAGSSINCE"

// InvalidatedTags returns the tags that the call invalidates.
func (c *Call) InvalidatedTags() [][]byte {
	switch {
	case c.Cmd.Is(DropsTags):
		return c.Args[1:]
	case c.Cmd.Is(Everywhere) && c.Cmd.Is(Unmarked): // the invalidation comes from a mirror
		return c.Args[2:]
	}
	return nil
}

func invalidateTag(c *Call) { c.invalidateTags(c.Args[1:]) }

func (c *Call) invalidateTags(tags [][]byte) {
	c.DB.EachLedger(func(l *store.Ledger) {
		n := l.Next()
		for _, tag := range tags {
			l.Invalidate(store.TagHash(tag), n)
		}
	})
	for _, tag := range tags {
		c.Notify(NotifyTag, "invalidate-tag", tag)
	}
	c.Out.OK()
}

func leaseHold(c *Call) {
	ms, ok := c.int(1)
	if !ok {
		return
	}
	if ms < 1 || ms > leaseMost {
		c.Out.Error(ErrLeaseTime)
		return
	}
	n, end := 0, c.deadlineIn(ms)
	for _, key := range c.Args[2:] {
		if c.invalidate(key) {
			n++
		}
		c.DB.PutLeased(key, &value.Lease{Form: value.Held, Filled: c.Now, Fresh: end}, nil)
		if c.Kept && end != c.Now+ms { // the longer duration may exceed leaseMost
			payload, _ := c.DB.FindLeased(key, false)
			c.Behind = append(c.Behind, [][]byte{[]byte("LEASERESTORE"), key, append([]byte(nil), payload...)})
		}
	}
	c.Out.Int(int64(n))
}
